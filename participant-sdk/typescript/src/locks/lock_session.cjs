// One session at the coordinators. It renews its lease, and ends on time even while a renewal hangs.
const { outsideBranch } = require("../shared/context.cjs");
const { untraced } = require("../shared/tracing.cjs");

/** @import { Exchange } from "../shared/coordinators/exchange.cjs" */
/** @import { Lease } from "./lease.cjs" */

const LONGEST_TIMER = 250; // timers do not count the time that the machine sleeps
const FAREWELL = 1000;

class LockSession {
  #ended = new AbortController();
  #due;
  /** @type {NodeJS.Timeout | undefined} */
  #timer;
  #exchange;

  /** @param {Exchange} exchange @param {string} id @param {Lease} lease */
  constructor(exchange, id, lease) {
    this.id = id;
    this.lease = lease;
    this.#exchange = exchange;
    /** The time that is left when the next renewal is due. */
    this.#due = lease.timeLeft - lease.pause;
    outsideBranch(() => untraced(this.#watch));
  }

  #watch = () => {
    clearTimeout(this.#timer);
    const left = this.lease.timeLeft;
    if (left === 0) return this.end();
    if (left <= this.#due) this.#renew();
    this.#timer = setTimeout(this.#watch, Math.min(LONGEST_TIMER, left - this.#due));
  };

  async #renew() {
    this.#due = 0;
    const { lease } = this;
    const renewal = lease.renewal();
    const request = { method: "POST", path: `/v1/sessions/${this.id}/renew`, expects: "session" };
    const how = { timeout: lease.attemptTimeout, signal: this.#ended.signal };
    const { ok, body } = await this.#exchange.request({ ...request, ...how }, lease.timeLeft);
    if (body.code === "session-ended") return this.end();
    const claims = Array.isArray(body.claims) ? body.claims.map((one) => one?.claim) : [];
    if (ok) for (const claim of lease.renewed(renewal, claims)) this.#free(claim);
    this.#due = lease.timeLeft - lease.pause;
    this.#watch();
  }

  /** Never rejects: the next renewal repeats a release that is lost. @param {string} claim */
  async release(claim) {
    if (this.lease.release(claim)) await this.#free(claim);
  }

  /** @param {string} claim */
  #free(claim) {
    return this.#delete(`/v1/claims/${claim}?session=${this.id}`, this.lease.attemptTimeout);
  }

  /** @param {string} path @param {number} timeout of one of about three attempts */
  async #delete(path, timeout) {
    for await (const { status } of this.#exchange.attempts(
      { method: "DELETE", path, timeout },
      performance.now() + 3 * timeout,
    ))
      if (status >= 200 && status < 300) return;
  }

  /** Cancels all holders. */
  end() {
    clearTimeout(this.#timer);
    this.#ended.abort();
    this.lease.end();
  }

  /** Also tells the coordinators, unless the lease has run out: its `delay` must then pass. */
  async close() {
    const isAlive = this.lease.timeLeft > 0;
    this.end();
    if (isAlive) await this.#delete(`/v1/sessions/${this.id}`, FAREWELL);
  }
}

exports.LockSession = LockSession;
