// Rejects the work of a holder that has lost its lock, in a branch or in a transaction of the application.
const { MysqlDatabase } = require("../mysql/mysql_database.cjs");
const { fence: fenceOnPostgres } = require("../postgres/fence.cjs");
const { currentPart } = require("../shared/context.cjs");
const { asLibrary } = require("../shared/lending/blocks.cjs");

/** @import { Store } from "../index.cjs" */

/** @type {WeakMap<object, MysqlDatabase>} */
const databases = new WeakMap();

/** Its connections close when they are idle. @param {Store<any>} store */
function mysqlOf(store) {
  const database = databases.get(store) ?? new MysqlDatabase(store, { maxPrepares: 0, log: console });
  databases.set(store, database);
  return database;
}

/**
 * The fence's row stays locked until the decision, so the lock may end before.
 * @param {string} lock
 * @param {() => Promise<void>} check
 */
async function runFence(lock, check) {
  await asLibrary("locking", check);
  currentPart()?.fenced.add(lock);
}

/** @type {typeof import("../index.cjs").fence} */
async function fence(store, tx, lock, token) {
  if (!tx) throw new TypeError("fence() needs the transaction that it protects");
  await runFence(lock, () =>
    store.dialect === "mysql"
      ? mysqlOf(store).fence(tx, lock, String(token))
      : fenceOnPostgres(store, undefined, tx, lock, String(token)),
  );
}

exports.fence = fence;
exports.runFence = runFence;
