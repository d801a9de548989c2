// A granted claim, and the error of all calls about locks.
const { currentPart } = require("../shared/context.cjs");
const { marked } = require("../shared/outcomes.cjs");

/** @import { Lock as Declared } from "../index.cjs" */
/** @import { LockSession } from "./lock_session.cjs" */

const EARLY_UNLOCK =
  "a lock ends before the joined work under it commits: pass its token to fence(), or release it in afterCommit()";

class LockError extends Error {
  name = "LockError";

  /** @param {string} code @param {string} reason */
  constructor(code, reason) {
    super(reason);
    this.code = code;
    marked(this, true); // a consumer waits, unless the coordinators' answer says otherwise
  }
}

/** @implements {Declared} */
class Lock {
  #lost = new AbortController();
  signal = this.#lost.signal;
  #isReleasedInTime = false;
  /** Raises the doubt of an early release. @type {(() => Promise<void>) | undefined} */
  #checkRelease;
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

  /** Watches what the running part does under a new lock. @param {Lock} lock */
  static watch(lock) {
    const part = currentPart();
    const hasActed = part?.watchEffects();
    if (!part || !hasActed) return lock;
    lock.#checkRelease = async () => {
      const isFenced = Object.keys(lock.tokens).some((name) => part.fenced.has(name));
      if (!isFenced && (await hasActed())) part.doubts.raise("early-unlock", EARLY_UNLOCK);
    };
    return lock;
  }

  /** The caller has a doubt of its own. @param {Lock} lock */
  static unwatch(lock) {
    lock.#checkRelease = undefined;
  }

  release() {
    this.#isReleasedInTime ||= this.isHeld;
    this.#lost.abort(new LockError("lock-lost", "the lock was released"));
    const [check, release] = [this.#checkRelease, () => this.#session.release(this.#id)];
    this.#checkRelease = undefined;
    return check ? check().finally(release) : release();
  }

  [Symbol.asyncDispose]() {
    return this.release();
  }
}

exports.Lock = Lock;
exports.LockError = LockError;
