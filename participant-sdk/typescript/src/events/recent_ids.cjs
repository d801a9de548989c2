// Notices different records that share an id. The inbox skips all but the first of them.
const { createHash } = require("node:crypto");
const { metricsOf } = require("../shared/metrics.cjs");

/** @import { Log } from "../index.cjs" */
/** @import { ConsumedRecord } from "../adapters/kafka.cjs" */
/** @import { Delivery } from "./records.cjs" */

const MOST_IDS = 1024;
const WARNING_INTERVAL = 60_000;

/** @param {(Buffer | string | null)[]} parts */
const hashOf = (...parts) =>
  parts
    .reduce((hash, part) => hash.update(`${part?.length} `).update(part ?? ""), createHash("sha256"))
    .digest("base64");

class RecentIds {
  /** The hash of key and payload for each id, the oldest first. @type {Map<string, string>} */
  #contents = new Map();
  #warnAt = 0;
  #metrics;
  #log;

  /** @param {object} store @param {Log} log */
  constructor(store, log) {
    this.#metrics = metricsOf(store);
    this.#log = log;
  }

  /** @param {Delivery} delivery @param {ConsumedRecord} message @param {string} result the label of the record's result */
  note({ id, source, place }, { key, value }, result) {
    if (!id) return;
    const [consumer, topic, partition, offset] = place;
    const [identity, content] = [hashOf(String(topic), source, id), hashOf(key, value)];
    if (result === "handled") this.#contents.set(identity, content);
    if (this.#contents.size > MOST_IDS) this.#contents.delete(String(this.#contents.keys().next().value));
    if (result !== "duplicate" || (this.#contents.get(identity) ?? content) === content) return;
    this.#metrics.count("idConflicts", String(consumer));
    if (performance.now() < this.#warnAt) return;
    this.#warnAt = performance.now() + WARNING_INTERVAL;
    this.#log.warn(
      `concordat: consumer ${consumer} on ${topic}[${partition}] skips offset ${offset}, which has the id of ` +
        "an earlier record but another key or payload: if these are different events, set the option `idOf`",
    );
  }
}

exports.RecentIds = RecentIds;
