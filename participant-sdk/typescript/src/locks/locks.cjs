// Locks between services. docs/guides/locks.md has their rules.
const { AsyncLocalStorage, randomUUID } = require("../shared/builtins.cjs");
const { currentPart } = require("../shared/context.cjs");
const { Exchange, backOff, duration, isFinal, reasonOf } = require("../shared/coordinators/exchange.cjs");
const { keepingAgents } = require("../shared/http_calls.cjs");
const { checkSpelling } = require("../shared/options.cjs");
const { markedBy } = require("../shared/outcomes.cjs");
const { ignore, unlessAborted } = require("../shared/waiting.cjs");
const { Lease, sleepAwareClock } = require("./lease.cjs");
const { Lock, LockError } = require("./lock.cjs");
const { LockSession } = require("./lock_session.cjs");

/** @import { Request } from "../shared/coordinators/exchange.cjs" */
/** @import { AcquireOptions, Lock as Held, LockOrder, LockState } from "../index.cjs" */
/** @import { Locks as Declared, LocksOptions, Wanted } from "../index.cjs" */

/** @typedef {{ locks: LockOrder[], queue: boolean, end: number, signal: AbortSignal | undefined }} Wish */

const LONGEST_POLL = 5; // seconds, so that a dead node is noticed
const LEAST_PATIENCE = 5000; // an election fits in
const ONCE = "once() would record joined work that can still abort: open the transaction inside once()";
const NAME = /^[A-Za-z0-9._:/-]{1,128}$/;

/** @param {unknown} error @param {string[]} codes */
const hasCode = (error, ...codes) => error instanceof LockError && codes.includes(error.code);

/** @param {string} name */
const pathOf = (name) => `/v1/locks/${encodeURIComponent(name)}`;

/** @param {Wanted} wanted */
const ordersOf = (wanted) => [wanted].flat().map((one) => (typeof one === "string" ? { name: one } : one));

/** @param {LockOrder} order */
const wireOrder = ({ name, shared, slots }) =>
  slots === undefined ? { name, mode: shared ? "shared" : "exclusive" } : { name, slots };

/** @param {Record<string, any>} document @returns {LockState} */
const stateOf = ({ name, token, holders }) => ({
  name,
  token,
  holders: holders.map((/** @type {object} */ holder) => ({ token, metadata: {}, ...holder })),
});

/** @param {Held} lock */
function checkHeld(lock) {
  if (!lock.isHeld) throw new LockError("lock-lost", "the lock was lost, so the work does not count as done");
}

/** @implements {Declared} */
class Locks {
  /** The locks around the running code. @type {import("node:async_hooks").AsyncLocalStorage<Held[]>} */
  #enclosing = new AsyncLocalStorage();
  /** @type {Set<AbortController>} */
  #requests = new Set();
  /** @type {LockSession | undefined} */
  #session;
  /** @type {Promise<LockSession> | undefined} */
  #opening;
  #isClosed = false;
  #now = sleepAwareClock();
  #exchange;
  #options;

  /** @param {Iterable<string>} coordinators @param {LocksOptions} options */
  constructor(coordinators, options) {
    checkSpelling("locks", options);
    const { owner, ttl = 15_000, deadline = 30_000, token, tokenFile, tls } = options ?? {};
    if (typeof owner !== "string" || !NAME.test(owner)) throw new TypeError("owner must match [A-Za-z0-9._:/-]{1,128}");
    if (!(ttl >= 1000 && ttl <= 60_000)) throw new TypeError("ttl must be from 1000 to 60000 milliseconds");
    // Each request has its own limit, and even the last moment of a lease is worth an attempt.
    this.#exchange = new Exchange(coordinators, { token, tokenFile, tls, deadline: 0 }, keepingAgents());
    this.#options = { ...options, ttl, deadline };
  }

  /** @param {Wanted} wanted @param {AcquireOptions} [options] */
  async acquire(wanted, { wait = Infinity, signal } = {}) {
    if (!(wait >= 0)) throw new TypeError("wait must be a number of milliseconds from 0");
    const wish = { locks: ordersOf(wanted), queue: wait > 0, end: performance.now() + wait, signal };
    for (let attempt = 1; ; attempt += 1) {
      const session = await unlessAborted(this.#open(this.#patience(wish)), signal);
      const under = this.#under(wish, session);
      try {
        return await this.#claim(session, wish, under).catch((error) => {
          if (!under || !hasCode(error, "claim-ended", "invalid-request")) throw error;
          return this.#claim(session, wish, undefined); // the enclosing lock is gone
        });
      } catch (error) {
        if (!hasCode(error, "session-ended")) throw error;
        session.end();
        if (attempt > 1) throw error;
      }
    }
  }

  /** @param {Wanted} wanted */
  tryAcquire(wanted) {
    return this.acquire(wanted, { wait: 0 }).catch((error) =>
      hasCode(error, "lock-taken") ? undefined : Promise.reject(error),
    );
  }

  /**
   * @template T
   * @param {Wanted} wanted
   * @param {(lock: Held) => T | PromiseLike<T>} work
   * @param {AcquireOptions} [options]
   */
  async withLock(wanted, work, options) {
    const lock = await this.acquire(wanted, options);
    return this.#hold(lock, async () => {
      const value = await work(lock);
      if (Lock.wasLost(lock)) throw new LockError("lock-lost", "the lock was lost before the work ended");
      return value;
    });
  }

  /** @param {string} name @param {(lock: Held) => unknown} work */
  async lead(name, work) {
    while (!this.#isClosed) {
      const lock = await this.acquire(name).catch((error) => this.#outlast(error));
      if (!lock) continue;
      await this.#hold(lock, async () => {
        try {
          await work(lock);
        } catch (error) {
          if (lock.isHeld) throw error; // work that is cancelled usually throws
        }
      });
    }
  }

  /**
   * @param {string} name
   * @param {string} key
   * @param {(lock: Held) => unknown} work
   * @param {AcquireOptions} [options]
   */
  async once(name, key, work, options) {
    // The query would turn any value into text, and the node would reject the key only after the work.
    if (typeof key !== "string") throw new TypeError(`a key is a string, not ${typeof key}`);
    const path = `${pathOf(name)}/done`;
    const unlessDone = async (/** @type {Held} */ lock) => {
      const { done } = await this.#request({
        method: "GET",
        path: `${path}?name=${encodeURIComponent(key)}`,
        expects: "done",
      });
      if (done) return false;
      checkHeld(lock);
      const part = currentPart();
      const hasActed = part?.watchEffects();
      await work(lock);
      Lock.unwatch(/** @type {Lock} */ (lock));
      if (await hasActed?.()) part?.doubts.raise("once", ONCE);
      checkHeld(lock);
      await this.#request({ method: "POST", path, body: JSON.stringify({ name: key }), expects: "done" });
      return true;
    };
    return this.acquire(name, options).then((lock) => this.#hold(lock, unlessDone));
  }

  /** @param {string} name */
  async state(name) {
    return stateOf(await this.#request({ method: "GET", path: pathOf(name), expects: "holders", wait: 0 }));
  }

  /** @param {string} name @param {Pick<AcquireOptions, "signal">} [options] */
  async *follow(name, { signal } = {}) {
    for (let query = ""; !this.#isClosed;) {
      const poll = {
        method: "GET",
        path: pathOf(name) + query,
        expects: "holders",
        wait: query ? LONGEST_POLL : 0,
        signal,
      };
      const found = await this.#request(poll).catch((error) => this.#outlast(error));
      if (!found) continue;
      const next = `?unless_version=${found.version}`;
      if (next !== query) yield stateOf(found);
      query = next;
    }
  }

  /** @param {Record<string, string>} metadata */
  async setMetadata(metadata) {
    this.#options.metadata = metadata;
    await this.#opening?.catch(ignore);
    if (!this.#session?.lease.timeLeft) return;
    const [path, body] = [`/v1/sessions/${this.#session.id}/metadata`, JSON.stringify({ metadata })];
    await this.#request({ method: "POST", path, body, expects: "owner" }).catch((error) => {
      if (!hasCode(error, "session-ended")) throw error;
    });
  }

  async close() {
    this.#isClosed = true;
    for (const request of this.#requests) request.abort();
    await this.#session?.close();
  }

  [Symbol.asyncDispose]() {
    return this.close();
  }

  /** Pauses after an error that may pass, and throws any other. @param {unknown} error */
  async #outlast(error) {
    if (!hasCode(error, "closed", "unavailable", "session-ended", "claim-ended")) throw error;
    if (!this.#isClosed) await backOff(4, Infinity);
    return undefined;
  }

  /** @template T @param {Held} lock @param {(lock: Held) => T | PromiseLike<T>} work @returns {Promise<T>} */
  async #hold(lock, work) {
    try {
      return await this.#enclosing.run([...(this.#enclosing.getStore() ?? []), lock], work, lock);
    } finally {
      await lock.release();
    }
  }

  /**
   * Returns the claim that is kept during the wait, so that nodes see a deadlock.
   * @param {Wish} wish
   * @param {{ id: string }} session
   */
  #under({ locks, queue }, session) {
    if (!queue) return undefined;
    const kept = (this.#enclosing.getStore() ?? []).filter((lock) => lock.isHeld);
    // A claim would enter the lock that it is under, and tasks that run side by side would all hold it.
    if (kept.some(({ tokens }) => locks.some(({ name }) => Object.hasOwn(tokens, name)))) return undefined;
    return kept.at(-1)?.claim.replace(`${session.id}/`, "") ?? (this.#options.under || undefined);
  }

  /** Returns how long a request is repeated while no node answers. @param {Wish} wish */
  #patience({ queue, end }) {
    return Math.min(this.#options.deadline, queue ? Math.max(end - performance.now(), LEAST_PATIENCE) : Infinity);
  }

  /** Returns the session, or a new one. @param {number} limit */
  async #open(limit) {
    if (this.#session?.lease.timeLeft) return this.#session;
    return (this.#opening ??= this.#openAnother(limit).finally(() => (this.#opening = undefined)));
  }

  /** @param {number} limit */
  async #openAnother(limit) {
    const { owner, ttl, delay, metadata } = this.#options;
    const body = JSON.stringify({ owner, key: randomUUID(), ttl: duration(ttl), delay: duration(delay), metadata });
    const lease = new Lease(ttl, this.#now(), this.#now);
    const { session } = await this.#request({ method: "POST", path: "/v1/sessions", body, expects: "session" }, limit);
    this.#checkOpen();
    return (this.#session = new LockSession(this.#exchange, session, lease));
  }

  /** @param {LockSession} session @param {Wish} wish @param {string | undefined} under */
  async #claim(session, wish, under) {
    const { locks, queue, end, signal } = wish;
    const claim = randomUUID();
    const body = JSON.stringify({ session: session.id, claim, queue, under, locks: locks.map(wireOrder) });
    session.lease.request(claim);
    try {
      do {
        const wait = Math.min(Math.max(Math.ceil((end - performance.now()) / 1000), 0), LONGEST_POLL);
        const request = { method: "POST", path: "/v1/locks", body, expects: "locks", wait, signal };
        const answer = await this.#request(request, this.#patience(wish));
        if (answer.state === "held") return Lock.watch(new Lock(session, claim, answer.locks, locks[0]?.name));
      } while (performance.now() < end);
      throw new LockError("lock-taken", `${locks.map(({ name }) => name).join(", ")} was not free in time`);
    } catch (error) {
      session.release(claim);
      throw error;
    }
  }

  #checkOpen() {
    if (this.#isClosed) throw new LockError("closed", "the locks are closed");
  }

  /**
   * Returns the body of a node's answer. Rejects with LockError, or with the signal's reason.
   * @param {Request} request
   */
  async #request(request, patience = this.#options.deadline) {
    this.#checkOpen();
    const own = new AbortController();
    this.#requests.add(own);
    try {
      const pending = this.#exchange.request({ ...request, signal: own.signal }, patience + 1000 * (request.wait ?? 0));
      const answer = await unlessAborted(pending, request.signal);
      this.#checkOpen();
      if (answer.ok) return answer.body;
      const code = isFinal(answer) ? (answer.body.code ?? "rejected") : "unavailable";
      throw markedBy(answer, new LockError(code, reasonOf(answer)));
    } finally {
      own.abort();
      this.#requests.delete(own);
    }
  }
}

exports.Locks = Locks;
