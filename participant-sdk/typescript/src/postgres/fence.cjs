// Rejects the work of a holder that has lost its lock, on PostgreSQL.
const { outsideBranch } = require("../shared/context.cjs");
const { unavailable } = require("../shared/failures.cjs");
const { ignore } = require("../shared/waiting.cjs");
const { fenceStatements } = require("./statements.cjs");

/** @import { Store, Value } from "../index.cjs" */

/**
 * Runs a statement that may wait for a prepared branch, and so must not take a connection for decisions.
 * @param {Store<any>} store
 * @param {string} sql
 * @param {Value[]} values
 */
async function runApart(store, sql, values) {
  if (!store.openConnection) return store.query(sql, values);
  const connection = await store.openConnection().catch((error) => Promise.reject(unavailable(store, error)));
  return connection.query(sql, values).finally(() => connection.close().catch(ignore));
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
