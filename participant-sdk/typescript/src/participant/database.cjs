// Chooses the class that calls Concordat's SQL on the store's kind of server. Both have the same methods.
const { MysqlDatabase } = require("../mysql/mysql_database.cjs");
const { PgDatabase } = require("../postgres/pg_database.cjs");

/** @import { Log, ParticipantOptions, Store, Value } from "../index.cjs" */

/** @typedef {ReturnType<typeof databaseOf>} Database */
/** @typedef {ReturnType<Database["workIn"]>} WorkCalls the calls in the transaction of the work */
/**
 * With `isMigrating` only recovery runs. It accepts old tables, whose upgrade a prepared branch can block.
 * @typedef {ParticipantOptions & { maxPrepares: number, log: Log, isMigrating?: boolean }} Settings
 */
/** @typedef {(sql: string, values: Value[]) => Promise<unknown>} Query */
/**
 * A call, as the SQL takes it.
 * @typedef {object} Entry
 * @property {string} operation
 * @property {string} xid
 * @property {number} branch
 * @property {string} body without the payload
 * @property {string} payload
 * @property {string | null} work the header Concordat-Work
 * @property {boolean} needsNoPayload `work` stands for the payload. A repeated call may meet a record without it
 * @property {unknown} epoch
 * @property {unknown} use
 * @property {boolean} hasUse
 * @property {boolean} wantsResult
 * @property {boolean} hasCode the body has the code or the details of a refusal
 * @property {boolean} needsStep it is an undo that must find its step
 */
/** @typedef {{ use?: string | null, attempt?: string, refusal?: string }} Claim what concordat_claim_call() says */
/** @typedef {{ payload?: string, metadata?: object | null, headers?: object | null }} Reserved */

/** @param {Store<any>} store @param {Settings} settings */
function databaseOf(store, settings) {
  const { preparedTransactions = true, ignoredTables = [] } = settings;
  if (typeof preparedTransactions !== "boolean") throw new TypeError("preparedTransactions must be true or false");
  if (!Array.isArray(ignoredTables)) throw new TypeError("ignoredTables must be an array of the tables' names");
  return store.dialect === "mysql" ? new MysqlDatabase(store, settings) : new PgDatabase(store, settings);
}

exports.databaseOf = databaseOf;
