// The outbox and the inbox, in a transaction of the application.
const { insertEvent } = require("../mysql/mysql_statements.cjs");
const { revisionsOf } = require("../mysql/revisions.cjs");
const { functionCall } = require("../postgres/statements.cjs");
const { currentTransaction } = require("../shared/context.cjs");
const { DEFAULT_JSON } = require("../shared/json.cjs");
const { metricsOf } = require("../shared/metrics.cjs");
const { withTransaction } = require("../shared/stores/ambient.cjs");
const { traceHeaders } = require("../shared/tracing.cjs");
const { awaitQueries } = require("../shared/waiting.cjs");

/** @import { EventOptions, KafkaRecord, Value } from "../index.cjs" */

/**
 * Returns the arguments of concordat_publish().
 * @param {string} topic
 * @param {unknown} payload
 * @param {EventOptions} [options]
 * @returns {Value[]}
 */
function eventValues(topic, payload, { key, type = "", headers = {}, json = DEFAULT_JSON } = {}) {
  const all = "traceparent" in headers ? headers : { ...traceHeaders(), ...headers };
  const text = typeof payload === "string" ? payload : (json.stringify(payload) ?? "null");
  return [topic, text, key ?? null, type, Object.keys(all).length > 0 ? JSON.stringify(all) : null];
}

/** @type {typeof import("../index.cjs").publish} */
async function publish(store, tx, topic, payload, options) {
  if (!tx) throw new TypeError("publish() needs the transaction that the event belongs to");
  const values = eventValues(topic, payload, options);
  if (store.dialect === "mysql") return insertEvent(store, tx, values);
  return String(await store.query(functionCall("publish", values), values, tx));
}

/** Reads headers that are an object, a Map, or a list of objects. @param {any} headers @returns {Map<string, any>} */
function headerMap(headers) {
  const parts = Array.isArray(headers) ? headers : [headers ?? {}];
  const entries = parts.flatMap((part) => (Symbol.iterator in part ? [...part] : Object.entries(part)));
  return new Map(entries.map(([name, value]) => [String(name), [value].flat().at(-1)?.toString()]));
}

/** Returns the arguments of concordat_seen(). @param {string} consumer @param {KafkaRecord} record */
function recordValues(consumer, record) {
  const { topic, partition } = record;
  const { offset, timestamp, headers } = "message" in record ? record.message : record;
  if ([topic, partition, offset, timestamp].some((member) => member === undefined || member === null))
    throw new TypeError("a record needs its topic, partition, offset and timestamp");
  const found = headerMap(headers);
  const created = found.get("outbox-created-at");
  return [
    ...[consumer, topic, partition, String(offset), String(timestamp)],
    found.get("id") || found.get("ce_id") || null,
    found.get("ce_source") ?? null,
    /^\d{1,15}$/.test(created) ? created : null,
  ];
}

/** @type {typeof import("../index.cjs").once} */
async function once(store, consumer, record, effect, { logAppendTime = false, keepDays = 8 } = {}) {
  const values = [...recordValues(consumer, record), keepDays];
  if (logAppendTime) values[7] ??= "0";
  const metrics = metricsOf(store);
  const revisions = store.dialect === "mysql" ? revisionsOf(store) : undefined;
  /** @param {any} tx */
  const handle = async (tx) => {
    const isSeen = revisions
      ? Number(await store.query(revisions.call("seen", values), [], tx))
      : await store.query(functionCall("seen", values), values, tx);
    if (isSeen) return false;
    await awaitQueries(effect(tx));
    return true;
  };
  const outer = currentTransaction(store);
  const refresh = () => (revisions?.isStale ? revisions.read((sql) => store.query(sql, [], outer)) : undefined);
  try {
    // The query fixes the snapshot of its transaction, so it comes last in the caller's.
    if (!outer) await refresh();
    const isNew = await withTransaction(store, handle);
    if (outer) await refresh();
    metrics.count("records", consumer, isNew ? "handled" : "duplicate");
    metrics.count("batches", consumer);
    return isNew;
  } catch (error) {
    metrics.count("records", consumer, "failed");
    throw error;
  }
}

exports.eventValues = eventValues;
exports.once = once;
exports.publish = publish;
