// Gives a repeated prepare the answer of the same one that is queued or running.
const { settlesWithin } = require("../shared/waiting.cjs");
const { STILL_PREPARING } = require("./routes.cjs");

/** @import { Reply } from "../index.cjs" */
/** @import { Call } from "./routes.cjs" */

const LONGEST_WAIT = 5000; // the coordinator waits for 10 s

class Repetitions {
  /** @type {Map<string, Promise<Reply>>} */
  #running = new Map();

  /**
   * Calls `work` at once, unless the call is a repetition.
   * @param {Call} call
   * @param {string} payload as JSON, with all digits
   * @param {() => Promise<Reply>} work
   */
  async answer({ xid, branch, body }, payload, work) {
    const key = JSON.stringify([xid, branch, body.epoch, body.capability, body.use, body.participant]) + payload;
    const earlier = this.#running.get(key);
    if (earlier) return (await settlesWithin(earlier, LONGEST_WAIT)) ? earlier : STILL_PREPARING;
    const own = work();
    this.#running.set(key, own);
    try {
      return await own;
    } finally {
      this.#running.delete(key);
    }
  }
}

exports.Repetitions = Repetitions;
