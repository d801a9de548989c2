// The work of an inbox between records.
const { summarize } = require("../shared/failures.cjs");
const { metricsOf } = require("../shared/metrics.cjs");
const { ignore } = require("../shared/waiting.cjs");
const { warnOnce } = require("../shared/warnings.cjs");

/** @import { Log, Store, Value } from "../index.cjs" */

/** @typedef {(name: string, values: (Value | Buffer)[]) => Promise<unknown>} Ask calls a function in a new transaction */

const MINUTE = 60_000;

class Upkeep {
  #store;
  #ask;
  #trimAt = 0;

  /** @param {Store<any>} store @param {Ask} ask */
  constructor(store, ask) {
    this.#store = store;
    this.#ask = ask;
  }

  get isTrimDue() {
    return performance.now() >= this.#trimAt;
  }

  /** Expires some ids, if the database has a retention. Never rejects. @param {Log} log */
  async trim(log) {
    this.#trimAt = performance.now() + MINUTE;
    try {
      if (Number(await this.#ask("inbox_trim", [])) > 0) this.#trimAt = 0;
    } catch (error) {
      warnOnce(this.#store, log, `the inbox cannot expire old ids: ${summarize(this.#store, error)}`);
    }
  }

  /** Updates the gauges of a consumer. They keep their values in an outage. @param {string} consumer */
  async measure(consumer) {
    const answer = await this.#ask("inbox_health", [consumer]).catch(ignore);
    if (!answer) return;
    const [health, metrics] = [JSON.parse(String(answer)), metricsOf(this.#store)];
    metrics.set("parked", health.parked, consumer);
    metrics.set("blocked", health.blocked_seconds, consumer);
    metrics.set("lost", health.lost_offsets, consumer);
  }
}

exports.Upkeep = Upkeep;
