// Checks an event, and writes it to the outbox.
const { literal } = require("../mysql/mysql_statements.cjs");
const { randomUUID } = require("../shared/builtins.cjs");
const { currentContext, currentPart } = require("../shared/context.cjs");
const { Doubts } = require("../shared/doubts.cjs");
const { DEFAULT_JSON } = require("../shared/json.cjs");
const { checkSpelling, checkSwitches } = require("../shared/options.cjs");
const { traceHeaders } = require("../shared/tracing.cjs");
const { askForAutocommit, knownAutocommit } = require("./autocommit.cjs");
const { Payload, asBytes, toBytes } = require("./payload.cjs");
const { TOPIC } = require("./records.cjs");

/** @import { EventOptions, Store } from "../index.cjs" */
/** @typedef {{ texts: (string | null)[], bytes: ReturnType<typeof toBytes>[] }} Row */

const MAX_PAYLOAD = 900_000;
const MAX_INSERT_ROWS = 128;
const MAX_INSERT_BYTES = 1_000_000; // of payloads: MySQL limits the size of a statement
const MARKS = "(?::text::uuid, ?, ?, ?::text::jsonb, decode(?, 'hex'), decode(?, 'hex'))";
const RESERVED = ["id", "ce_id", "outbox-created-at"];
const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;
const AUTOCOMMIT = "publish() got a pool or a connection in autocommit mode: pass an open transaction";
const BARE_BYTES = "publish() would turn bare bytes into JSON: use Payload.bytes(), or Payload.json() for that JSON";

const sizeOf = (/** @type {unknown} */ value) => toBytes(value)?.length ?? 0;

const isPromise = (/** @type {any} */ value) => typeof value?.then === "function";

/** Tells whether the text of a value says nothing about its content. @param {unknown} value */
function lacksText(value) {
  if (typeof value === "object") return !asBytes(value) && /\[object \w+\]/.test(String(value));
  return typeof value === "function" || value === "[object Object]";
}

/** Refuses values whose content would be lost as text or JSON. @param {unknown} payload @param {EventOptions} options */
function checkValues(payload, { key, type, headers = {} }) {
  if (asBytes(payload)) throw new TypeError(BARE_BYTES);
  if (isPromise(payload)) throw new TypeError("the payload of an event is a promise: await it");
  for (const [name, value] of Object.entries({ key, type }))
    if (lacksText(value)) throw new TypeError(`the ${name} of an event has no text of its own: pass a string`);
  if (Symbol.iterator in headers)
    throw new TypeError("the headers of an event must be a plain object: use Object.fromEntries()");
  for (const [name, value] of Object.entries(headers))
    if (asBytes(value) || isPromise(value)) throw new TypeError(`the header ${name} of an event must be a string`);
}

/** The constructor throws if the event cannot arrive as it is. */
class OutboxEvent {
  #store;
  #doubts;
  #row;

  /** @param {Store<any>} store @param {string} topic @param {unknown} payload @param {EventOptions} [options] */
  constructor(store, topic, payload, options = {}) {
    const { id, key = null, headers = {}, json = DEFAULT_JSON, log = console } = options;
    this.#store = store;
    checkSwitches(options);
    checkSpelling("event", options, log);
    const { store: ofWork, work } = currentContext() ?? {};
    const doubts = ofWork === store ? (currentPart()?.doubts ?? work?.doubts) : undefined;
    this.#doubts = doubts ?? new Doubts(store, options, "publish()");
    checkValues(payload, options);
    const name = RESERVED.find((one) => Object.hasOwn(headers, one));
    if (name) throw new TypeError(`the relay drops the reserved header ${name}: rename it, or use the option \`id\``);
    const bare = () => (typeof payload === "string" ? payload : (json.stringify(payload) ?? "null"));
    const value = payload instanceof Payload ? payload.value : bare();
    const all = "traceparent" in headers ? headers : { ...traceHeaders(), ...headers };
    const count = Object.keys(all).length;
    this.#row = { id, topic, value, key, type: options.type ?? "", headers: count > 0 ? JSON.stringify(all) : null };
    const limit = options.maxPayloadBytes ?? MAX_PAYLOAD;
    if (Buffer.byteLength(value ?? "") > limit)
      throw new RangeError(
        `a payload has more than ${limit} bytes: if relay and topic allow that, raise maxPayloadBytes`,
      );
    this.#checkRow(2 * count - 1); // the servers add a space after each colon and comma of JSON
  }

  /** @param {number} spaces */
  #checkRow(spaces) {
    const { id, topic, key, type, headers } = this.#row;
    if (typeof topic !== "string" || !TOPIC.test(topic))
      throw new TypeError(`the topic ${JSON.stringify(topic)} does not match [A-Za-z0-9._-]{1,249}`);
    if (id !== undefined && !UUID.test(id)) throw new TypeError("the id of an event must be a UUID");
    if (sizeOf(key) > 4096 || sizeOf(type) > 255 || sizeOf(headers) + spaces > 8192)
      throw new RangeError("the key of an event may have 4096 bytes, its type 255, and its headers 8192");
  }

  /** Returns their ids. @param {OutboxEvent[]} events @param {unknown} tx @param {string} [schema] quoted */
  static async write(events, tx, schema) {
    const [first] = events;
    if (!first) return [];
    const store = first.#store;
    if (knownAutocommit(store, tx) ?? (await askForAutocommit(store, tx)))
      first.#doubts.raise("autocommit", AUTOCOMMIT, TypeError);
    const rows = events.map((event) => {
      const { id, topic, value, key, type, headers } = event.#row;
      return { texts: [id?.toLowerCase() ?? randomUUID(), topic, type, headers], bytes: [value, key].map(toBytes) };
    });
    for (let written = 0; written < rows.length;) {
      const next = inOneInsert(rows.slice(written, written + MAX_INSERT_ROWS));
      await insert(store, tx, next, schema);
      written += next.length;
    }
    return rows.map(({ texts }) => String(texts[0]));
  }
}

/** Returns the first rows for one INSERT. A power of two leaves few statements to prepare. @param {Row[]} rows */
function inOneInsert(rows) {
  let some = rows.slice(0, 2 ** Math.floor(Math.log2(rows.length)));
  while (some.length > 1 && some.reduce((sum, { bytes }) => sum + (bytes[0]?.length ?? 0), 0) > MAX_INSERT_BYTES)
    some = some.slice(0, some.length / 2);
  return some;
}

/** @param {Store<any>} store @param {unknown} tx @param {Row[]} rows @param {string} [schema] */
function insert(store, tx, rows, schema) {
  const start = `INSERT INTO ${schema ? `${schema}.` : ""}concordat_outbox (event_id, topic, type, headers, payload`;
  if (store.dialect === "mysql") {
    const lists = rows.map(({ texts, bytes }) => `(${[...texts, ...bytes].map(literal).join(", ")})`);
    return store.query(`${start}, event_key) VALUES ${lists.join(", ")}`, [], tx);
  }
  let count = 0;
  const marks = Array(rows.length)
    .fill(MARKS)
    .join(", ")
    .replaceAll("?", () => `$${++count}`);
  const values = rows.flatMap(({ texts, bytes }) => [...texts, ...bytes.map((one) => one?.toString("hex") ?? null)]);
  return store.query(`${start}, key) VALUES ${marks}`, values, tx);
}

/** @type {typeof import("../index.cjs").publish} */
async function publish(store, tx, topic, payload, options) {
  if (!tx) throw new TypeError("publish() needs the transaction that the event belongs to");
  return String((await OutboxEvent.write([new OutboxEvent(store, topic, payload, options)], tx))[0]);
}

exports.OutboxEvent = OutboxEvent;
exports.publish = publish;
