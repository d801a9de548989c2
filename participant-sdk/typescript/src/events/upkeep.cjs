// The work of an inbox between records, and its fallback for a database that still has the schema of 0.6.0.
const { explain, isPermanent, summarize } = require("../shared/failures.cjs");
const { metricsOf } = require("../shared/metrics.cjs");
const { ignore } = require("../shared/waiting.cjs");
const { warnOnce } = require("../shared/warnings.cjs");

/** @import { Log, Store, Value } from "../index.cjs" */

/** @typedef {(name: string, values: (Value | Buffer)[]) => Promise<unknown>} Ask calls a function in a new transaction */

const MINUTE = 60_000;
const OLD_SCHEMA =
  "the inbox cannot store errors, or retry a parked record from its row: " +
  "run `concordat schema apply --database URL`, and grant the new tables";

class Upkeep {
  #store;
  #ask;
  #trimAt = 0;
  #recheckAt = 0;

  /** @param {Store<any>} store @param {Ask} ask */
  constructor(store, ask) {
    this.#store = store;
    this.#ask = ask;
  }

  get hasOldSchema() {
    return performance.now() < this.#recheckAt;
  }

  get isTrimDue() {
    return performance.now() >= this.#trimAt;
  }

  /**
   * Calls a function that came after 0.6.0. Returns undefined if the function or a right is missing.
   * @param {string} name
   * @param {(Value | Buffer)[]} values
   * @param {Log} log
   */
  async askIfInstalled(name, values, log) {
    try {
      return this.hasOldSchema ? undefined : String(await this.#ask(name, values));
    } catch (error) {
      if (!isPermanent(explain(this.#store, error))) throw error;
      this.#recheckAt = performance.now() + MINUTE;
      warnOnce(this.#store, log, OLD_SCHEMA);
      return undefined;
    }
  }

  /** Expires some ids, if the database has a retention. Never rejects. @param {Log} log */
  async trim(log) {
    this.#trimAt = performance.now() + MINUTE;
    try {
      if (!this.hasOldSchema && Number(await this.#ask("inbox_trim", [])) > 0) this.#trimAt = 0;
    } catch (error) {
      const known = explain(this.#store, error);
      const isMissing = known?.sqlstate === "42883" || known?.errno === 1305;
      if (!isMissing) warnOnce(this.#store, log, `the inbox cannot expire old ids: ${summarize(this.#store, error)}`);
    }
  }

  /** Updates the gauges of a consumer. They keep their values in an outage. @param {string} consumer @param {Log} log */
  async measure(consumer, log) {
    const answer = await this.askIfInstalled("inbox_health", [consumer], log).catch(ignore);
    if (!answer) return;
    const [health, metrics] = [JSON.parse(answer), metricsOf(this.#store)];
    metrics.set("parked", health.parked, consumer);
    metrics.set("blocked", health.blocked_seconds, consumer);
    metrics.set("lost", health.lost_offsets, consumer);
  }
}

exports.Upkeep = Upkeep;
