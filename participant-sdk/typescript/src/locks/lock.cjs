// A granted claim, and the error of all calls about locks.

/** @import { Lock as Declared } from "../index.cjs" */
/** @import { LockSession } from "./lock_session.cjs" */

class LockError extends Error {
  name = "LockError";

  /** @param {string} code @param {string} reason */
  constructor(code, reason) {
    super(reason);
    this.code = code;
  }
}

/** @implements {Declared} */
class Lock {
  #lost = new AbortController();
  signal = this.#lost.signal;
  #isReleasedInTime = false;
  #session;
  #id;

  /**
   * Throws if the lease has run out.
   * @param {LockSession} session
   * @param {string} id of the claim
   * @param {{ name: string, token: number, mode: string, slot?: number }[]} granted
   * @param {string | undefined} firstName
   */
  constructor(session, id, granted, firstName) {
    const first = granted.find(({ name }) => name === firstName);
    this.#session = session;
    this.#id = id;
    this.token = first?.token ?? 0;
    this.slot = first?.slot ?? (first?.mode === "exclusive" ? 1 : 0);
    this.tokens = Object.fromEntries(granted.map(({ name, token }) => [name, token]));
    const cancel = () => this.#lost.abort(new LockError("lock-lost", `the lock ${firstName} is lost`));
    if (!session.lease.grant(id, cancel)) throw new LockError("session-ended", "the session was not renewed in time");
  }

  get claim() {
    return `${this.#session.id}/${this.#id}`;
  }

  get timeLeft() {
    return this.signal.aborted ? 0 : this.#session.lease.timeLeft;
  }

  get isHeld() {
    return this.timeLeft > 0;
  }

  /** Tells whether the lock has ended other than by its release. @param {Lock} lock */
  static wasLost(lock) {
    return !lock.isHeld && !lock.#isReleasedInTime;
  }

  release() {
    this.#isReleasedInTime ||= this.isHeld;
    this.#lost.abort(new LockError("lock-lost", "the lock was released"));
    return this.#session.release(this.#id);
  }

  [Symbol.asyncDispose]() {
    return this.release();
  }
}

exports.Lock = Lock;
exports.LockError = LockError;
