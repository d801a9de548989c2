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

const MAX_PAYLOAD = 900_000;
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

  /** Returns the event's id. @param {unknown} tx @param {string} [schema] quoted */
  async write(tx, schema) {
    const [store, { topic, value, key, type, headers }] = [this.#store, this.#row];
    if (knownAutocommit(store, tx) ?? (await askForAutocommit(store, tx)))
      this.#doubts.raise("autocommit", AUTOCOMMIT, TypeError);
    const id = this.#row.id?.toLowerCase() ?? randomUUID();
    const [texts, bytes] = [[id, topic, type, headers], [value, key].map(toBytes)];
    const start = `INSERT INTO ${schema ? `${schema}.` : ""}concordat_outbox (event_id, topic, type, headers, payload`;
    if (store.dialect === "mysql") {
      await store.query(`${start}, event_key) VALUES (${[...texts, ...bytes].map(literal).join(", ")})`, [], tx);
    } else {
      const sql = `${start}, key) VALUES ($1::text::uuid, $2, $3, $4::text::jsonb, decode($5, 'hex'), decode($6, 'hex'))`;
      await store.query(sql, [...texts, ...bytes.map((one) => one?.toString("hex") ?? null)], tx);
    }
    return id;
  }
}

/** @type {typeof import("../index.cjs").publish} */
async function publish(store, tx, topic, payload, options) {
  if (!tx) throw new TypeError("publish() needs the transaction that the event belongs to");
  return new OutboxEvent(store, topic, payload, options).write(tx);
}

exports.OutboxEvent = OutboxEvent;
exports.publish = publish;
