// Deletes expired rows in a task of its own, so that a slow batch does not delay recovery.
const { describe } = require("../shared/errors.cjs");
const { allowSlow } = require("../shared/stores/silence.cjs");
const { settlesWithin } = require("../shared/waiting.cjs");

/** @import { Protocol } from "../participant/protocol.cjs" */

const INTERVAL = 3_600_000;
const RETRY_PAUSE = 60_000;
const WARN_AFTER_SECONDS = 3600;
const STOP_WAIT = 250; // lets an ordinary batch end
const FULL_BATCH = 1000;
const KEPT_DAYS = 30;

class CleanUp {
  #protocol;
  #dueAt = 0;
  /** Undefined if the last run has finished. @type {number | undefined} */
  #behindSince;
  #error = "";
  #hasWarned = false;
  #isStopped = false;
  #givenUp = new AbortController();
  /** @type {Promise<void> | undefined} */
  #running;

  /** @param {Protocol} protocol */
  constructor(protocol) {
    this.#protocol = protocol;
  }

  /** Returns the member clean_up of the facts. */
  status() {
    const now = performance.now();
    return { behind_seconds: Math.floor((now - (this.#behindSince ?? now)) / 1000), error: this.#error };
  }

  /** A run cannot warn while its batch hangs. */
  warnIfBehind() {
    if (this.#hasWarned || this.status().behind_seconds <= WARN_AFTER_SECONDS) return;
    this.#hasWarned = true;
    this.#protocol.log.warn("concordat: clean_up_behind: clean-up has not finished for more than an hour");
  }

  startIfDue() {
    if (this.#isStopped || performance.now() < this.#dueAt) return;
    this.#running ??= this.#run().finally(() => (this.#running = undefined));
  }

  /** Gives a slow batch up, because its connection would keep the process alive. */
  async stop() {
    this.#isStopped = true;
    if (this.#running && !(await settlesWithin(this.#running, STOP_WAIT))) this.#givenUp.abort();
  }

  async #run() {
    const { database, log } = this.#protocol;
    this.#behindSince ??= performance.now();
    try {
      for (let deleted = FULL_BATCH; deleted >= FULL_BATCH && !this.#isStopped;) {
        deleted = Number(await allowSlow(() => database.forget(KEPT_DAYS), this.#givenUp.signal));
        this.#error = "";
      }
      this.#behindSince = undefined;
      this.#hasWarned = false;
      this.#dueAt = performance.now() + INTERVAL;
    } catch (error) {
      const text = describe(error);
      if (text !== this.#error && !this.#isStopped) log.warn(`concordat: clean_up_failed: ${text}`);
      this.#error = text;
      this.#dueAt = performance.now() + RETRY_PAUSE;
    }
  }
}

exports.CleanUp = CleanUp;
