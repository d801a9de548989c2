// Rejects the work of a holder that has lost its lock, on PostgreSQL.
const { outsideBranch } = require("../shared/context.cjs");
const { unavailable } = require("../shared/failures.cjs");
const { ignore } = require("../shared/waiting.cjs");
const { fenceStatements } = require("./statements.cjs");

/** @import { Connection, Store, Value } from "../index.cjs" */

const LIFETIME = 1000; // in which a connection serves further calls, so that it does not outlive a fail-over for long

/** @typedef {{ connection: Connection, isOld: boolean }} Spare */
/** The idle connections of each store. @type {WeakMap<object, Set<Spare>>} */
const spares = new WeakMap();

/** @param {Connection} connection @param {Set<Spare>} idle */
function spareOf(connection, idle) {
  const spare = { connection, isOld: false };
  const expire = () => {
    spare.isOld = true;
    if (idle.delete(spare)) connection.close().catch(ignore);
  };
  setTimeout(expire, LIFETIME).unref();
  return spare;
}

/**
 * Runs a statement that may wait for a prepared branch, and so must not take a connection for decisions.
 * @param {Store<any>} store
 * @param {string} sql
 * @param {Value[]} values
 */
async function runApart(store, sql, values) {
  if (!store.openConnection) return store.query(sql, values);
  const idle = spares.get(store) ?? new Set();
  spares.set(store, idle);
  let spare = idle.values().find((one) => !one.connection.isBroken?.());
  if (spare) idle.delete(spare);
  else spare = spareOf(await store.openConnection().catch((error) => Promise.reject(unavailable(store, error))), idle);
  try {
    await spare.connection.query(sql, values);
    if (!spare.isOld) idle.add(spare);
  } finally {
    if (!idle.has(spare)) await spare.connection.close().catch(ignore);
  }
  return undefined;
}

/**
 * The newest token must outlive a rollback, so another connection raises it, once for each holder.
 * @param {Store<any>} store
 * @param {string | undefined} schema quoted
 * @param {unknown} tx
 * @param {string} lock
 * @param {string} token
 */
async function fence(store, schema, tx, lock, token) {
  const { isRaised, raise, check } = fenceStatements(schema);
  const values = [lock, token];
  if (!(await store.query(isRaised, values, tx))) await outsideBranch(() => runApart(store, raise, values));
  await store.query(check, values, tx);
}

exports.fence = fence;
