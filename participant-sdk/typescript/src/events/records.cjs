// Reads the records of the usual Kafka clients.
const { toBytes } = require("./payload.cjs");

/** @import { KafkaRecord, OnceOptions } from "../index.cjs" */

const TOPIC = /^[A-Za-z0-9._-]{1,249}$/;

/** Reads headers that are an object, a Map, or a list of objects. @param {any} headers */
function headerValues(headers) {
  /** @type {Map<string, any[]>} */
  const found = new Map();
  for (const part of Array.isArray(headers) ? headers : [headers ?? {}])
    for (const [name, value] of Symbol.iterator in part ? part : Object.entries(part))
      found.set(String(name), (found.get(String(name)) ?? []).concat(value));
  return found;
}

/** Returns a big-endian number as text, or null if it is malformed. @param {Buffer | null} bytes */
const numberOf = (bytes, size = 8) =>
  bytes?.length === size && bytes.readInt8() >= 0 ? String(BigInt(`0x${bytes.toString("hex")}`)) : null;

/** A record as one consumer gets it. */
class Delivery {
  #headers;
  /** The values of the headers with the id and the source. */
  #identity;
  #times;

  /**
   * @param {string} consumer
   * @param {KafkaRecord} record
   * @param {OnceOptions} options
   * @param {Buffer} [chosenId] replaces the id header
   */
  constructor(consumer, record, { logAppendTime = false, keepDays = 8 }, chosenId) {
    const { topic, partition } = record;
    const { offset, timestamp, headers } = "message" in record ? record.message : record;
    if ([topic, partition, offset, timestamp].some((member) => member === undefined || member === null))
      throw new TypeError("a record needs its topic, partition, offset and timestamp");
    const found = headerValues(headers);
    const last = (/** @type {string} */ name) => found.get(name)?.at(-1);
    const created = String(last("outbox-created-at"));
    const id = (chosenId ? [chosenId] : [last("id"), last("ce_id")]).find((value) => value?.toString());
    this.place = [consumer, topic, partition, String(offset), String(timestamp)];
    this.id = toBytes(id);
    this.#headers = found;
    this.#identity = [id, last("ce_source")];
    this.#times = [/^\d{1,15}$/.test(created) ? created : logAppendTime ? "0" : null, keepDays];
  }

  get source() {
    return toBytes(this.#identity[1]);
  }

  /** What 0.5.0 made of the id and the source. @returns {(string | null)[]} */
  #texts() {
    return this.#identity.map((value) => value?.toString() ?? null);
  }

  /** Each retry topic adds its headers, so the first ones name the original record. @param {string} name */
  #origin(name) {
    return toBytes(
      (this.#headers.get(`kafka_original-${name}`) ?? this.#headers.get(`kafka_dlt-original-${name}`))?.[0],
    );
  }

  /** Returns the arguments of concordat_receive(). @param {string} [nul] what the store can write for U+0000 */
  forReceive(nul) {
    const [exact, texts] = [this.#identity.map(toBytes), this.#texts()];
    const wasStored = nul !== undefined || !texts.some((text) => text?.includes("\0"));
    const legacy = texts
      .map((text) => toBytes(text?.replaceAll("\0", nul ?? "")))
      .map((old, at) => (wasStored && old && !exact[at]?.equals(old) ? old : null));
    const topic = this.#origin("topic")?.toString() ?? "";
    const numbers = [
      numberOf(this.#origin("partition"), 4),
      numberOf(this.#origin("offset")),
      numberOf(this.#origin("timestamp")),
    ];
    return [...this.place, ...exact, ...this.#times, TOPIC.test(topic) ? topic : null, ...numbers, ...legacy];
  }
}

exports.Delivery = Delivery;
exports.TOPIC = TOPIC;
