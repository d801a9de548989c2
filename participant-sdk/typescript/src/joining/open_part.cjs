// A part whose database transaction stays open between requests. docs/internals/open-parts.md has the protocol.
const { deferred, ignore } = require("../shared/waiting.cjs");
const { Rejection } = require("./part.cjs");

/** @import { Attempt } from "../participant/attempt.cjs" */
/** @import { Lender } from "../shared/lending/lender.cjs" */
/** @import { PartReader } from "../shared/lending/watch.cjs" */
/** @import { Step } from "./step.cjs" */

/**
 * Why a part takes no more requests. Without `rejection` it is to be prepared.
 * @typedef {{ rejection?: Rejection, failure?: string }} Ending `failure` is reported to the coordinators
 */

const LONGEST_TIMER = 2 ** 31 - 1;
const UNSEEN =
  "a read before the handler would run on a connection of its own, and miss the transaction's earlier writes: " +
  "move it into the handler, or use READ COMMITTED and read before any write or lock. " +
  "If it does not need those writes, use outsideTransaction()";

class OpenPart {
  /** The requests that it has begun. */
  count = 1;
  #ending = deferred();
  /** @type {Ending | undefined} */
  #how;
  /** @type {Promise<void> | undefined} */
  #running;
  /** The reads of code before a handler, which run one at a time. @type {Promise<unknown>} */
  #reads = Promise.resolve();
  #deadline;
  #step;

  /**
   * @param {Step} step
   * @param {Attempt} attempt of the first request. It keeps the connection, the place, and the hooks of all requests
   * @param {number} remaining milliseconds until the transaction's deadline
   * @param {Promise<void>} ended is fulfilled after the rollback or the vote
   */
  constructor(step, attempt, remaining, ended) {
    this.#step = step;
    this.#deadline = performance.now() + remaining;
    this.xid = step.part.xid;
    this.part = step.part;
    this.attempt = attempt;
    this.ended = ended;
  }

  /** Whole milliseconds until the deadline. Never 0, which would switch a limit off. */
  get remaining() {
    return Math.min(Math.max(1, Math.ceil(this.#deadline - performance.now())), LONGEST_TIMER);
  }

  /** How the part has ended its requests, or undefined while it takes them. */
  get ending() {
    return this.#how;
  }

  /** The first ending counts. @param {Ending} how */
  #end(how) {
    this.#how ??= how;
    // The running request may be waiting for a task of an earlier one, and the rollback waits for that request.
    if (this.#how.rejection) this.part.outcome.resolve(false);
    this.#ending.resolve();
  }

  /** Rolls the part back, after the request that is running. @param {string} failure */
  fail(failure) {
    this.#end({ rejection: new Rejection("part-failed", failure), failure });
  }

  /** @param {number} count of the requests that the caller has seen */
  #close(count) {
    if (this.#running) this.fail("the caller has ended its work while a request was running");
    else if (count !== this.count) this.fail(`it has run ${this.count} requests, but the caller has seen ${count}`);
    else this.#end({});
  }

  /** Waits until the part is to be prepared. Rejects with Rejection if it must roll back. No request runs then. */
  async hold() {
    const polling = new AbortController();
    const expire = () => this.#end({ rejection: new Rejection("transaction-closed", "the transaction has timed out") });
    const timer = setTimeout(expire, this.remaining);
    const check = () => void (this.attempt.hasLostConnection && this.fail("its connection to the database is lost"));
    this.#step.awaitCount(polling.signal, check).then(
      (count) => this.#close(count),
      (rejection) =>
        rejection?.problem?.code === "transaction-closed"
          ? this.#end({ rejection })
          : this.fail("the coordinators have rejected its request"),
    );
    await this.#ending.promise;
    clearTimeout(timer);
    if (this.#how?.rejection) polling.abort();
    await this.#reads;
    await this.#running?.catch(ignore);
    if (this.#how?.rejection) throw this.#how.rejection;
  }

  /**
   * Lets a request read before its handler. Its reads stay current, because serve() refuses it if another comes first.
   * @param {number} count of its ticket
   * @returns {PartReader}
   */
  readerFor(count) {
    const lender = /** @type {Lender} */ (this.part.lender);
    const isActive = () => !this.#how && !this.#running && count === this.count;
    return {
      store: /** @type {object} */ (lender.store),
      client: this.attempt.client,
      isActive,
      read: async (send, sql) => {
        if (!isActive() || this.attempt.hasLostConnection) return undefined;
        const read = this.#reads.then(() => lender.latest.readBeforeRequest(send, sql));
        this.#reads = read.catch(ignore);
        return read;
      },
      check: ({ effect }) => {
        if (this.#how || (effect !== "unknown" && effect !== "locks")) return undefined;
        this.fail(`unseen-write: ${UNSEEN}`); // the application may catch the error
        return this.part.doubts.raise("unseen-write", UNSEEN);
      },
    };
  }

  /**
   * Runs a further request if it has the turn. If the request fails, this rejects after the part's rollback.
   * @param {number} count of its ticket
   * @param {() => Promise<void>} request
   */
  async serve(count, request) {
    if (this.#how) throw new Rejection("part-lost", "the part is rolled back or prepared");
    if (this.#running || count !== this.count)
      throw new Rejection("out-of-turn", "another request is running or has used this ticket: call one at a time");
    this.count += 1;
    try {
      await (this.#running = this.#reads.then(request));
    } catch (error) {
      this.fail("a request has failed");
      await this.ended;
      throw error;
    }
    this.#running = undefined;
    const rejection = this.ending?.rejection;
    if (rejection) await this.ended.then(() => Promise.reject(rejection));
  }
}

exports.OpenPart = OpenPart;
