// Lets the prepares that wait for a place share one statement and one commit for their records.
const { Unavailable } = require("../shared/errors.cjs");

/** @import { Call } from "./routes.cjs" */

class Entries {
  /** Announced, and in no group yet. @type {Set<Call>} */
  #waiting = new Set();
  /** @type {WeakMap<Call, Promise<Call[]>>} */
  #groups = new WeakMap();
  #enterAll;

  /** @param {(calls: Call[]) => Promise<number[]>} enterAll returns the positions of the calls whose work may begin */
  constructor(enterAll) {
    this.#enterAll = enterAll;
  }

  /** Lets another prepare record this one. Call withdraw() when the call is answered. @param {Call} call */
  announce(call) {
    this.#waiting.add(call);
  }

  /** @param {Call} call */
  withdraw(call) {
    this.#waiting.delete(call);
  }

  /**
   * Records the call together with all that wait. Returns false if it needs a statement of its own.
   * Rejects only with Unavailable.
   * @param {Call} call
   */
  async enter(call) {
    if (this.#waiting.has(call)) {
      const calls = [...this.#waiting];
      this.#waiting.clear();
      if (calls.length === 1) return false;
      const group = this.#enterGroup(calls);
      for (const member of calls) this.#groups.set(member, group);
    }
    return (await this.#groups.get(call))?.includes(call) ?? false;
  }

  /** @param {Call[]} calls */
  async #enterGroup(calls) {
    try {
      const positions = await this.#enterAll(calls);
      return calls.filter((_, position) => positions.includes(position));
    } catch (error) {
      if (error instanceof Unavailable) throw error;
      return []; // the error may be that of a single call
    }
  }
}

exports.Entries = Entries;
