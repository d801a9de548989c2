// Sorts errors into refusals, conflicts and reasons to come later. Types and codes decide, never a text.
const { CONFLICT_MARK, Conflict, Refused, TryLater, describe, firstLine } = require("./errors.cjs");

/** @import { Explanation, Store } from "../index.cjs" */

/** @typedef {{ reason: string, sqlstate?: string, errno?: number }} Refusal the arguments of concordat_answer() */

const CONFLICTS = ["40001", "40P01", "55P03", "57014"];
const DEEPEST_CAUSE = 10;
// MySQL's numbers for a session that has ended, for a server that is read-only, and for a missing object or right.
const MYSQL_LOST = [1053, 1317, 1927, 3169, 4031];
const MYSQL_READ_ONLY = [1290, 1836];
const MYSQL_MISSING = [1142, 1146, 1305, 1370];
const FIRST_DRIVER_ERROR = 45_000; // the driver mariadb numbers its own errors from here
const DRIVER_POOL_TIMEOUT = 45_028;

/** Knex puts the statement before the message of an error, and clients must not read that. */
const originalMessages = new WeakMap();

/** Remembers the server's message before an ORM changes it. @param {any} error */
function keepMessage(error) {
  if (typeof error?.message === "string") originalMessages.set(error, error.message);
}

/** @param {number} errno @param {string} sqlstate @param {string} message @returns {Explanation | undefined} */
function mysqlError(errno, sqlstate, message) {
  if (errno < FIRST_DRIVER_ERROR) return { errno, sqlstate, message };
  return errno === DRIVER_POOL_TIMEOUT || sqlstate.startsWith("08") ? { sqlstate: "08006", message } : undefined;
}

/**
 * Finds the server's error inside the errors of an ORM. Returns undefined if the server has reported none.
 * @param {any} error
 * @returns {Explanation | undefined}
 */
function serverError(error) {
  for (let depth = 0; error && depth < DEEPEST_CAUSE; depth += 1) {
    const { severity, code, routine } = error;
    const message = originalMessages.get(error) ?? error.message;
    if (typeof severity === "string" && /^[0-9A-Z]{5}$/.test(code)) return { sqlstate: code, message, routine };
    if (error.errno > 0 && typeof error.sqlState === "string")
      return mysqlError(error.errno, error.sqlState, error.sqlMessage ?? message);
    error = error.driverError ?? error.parent ?? error.cause;
  }
  return undefined;
}

/** @param {Store<any>} store @param {unknown} error */
const explain = (store, error) => store.explain?.(error) ?? serverError(error);

/**
 * The server ends a session with classes 08 and 57, and refuses writes with 25006 after a fail-over.
 * @param {string} sqlstate
 */
const isConnectionLost = (sqlstate) => /^(08|57(?!014)|25006|25P03|25P04)/.test(sqlstate);

/** 53200 stays a refusal: it usually means that max_prepared_transactions is reached. @param {string} sqlstate */
const isUnavailable = (sqlstate) => isConnectionLost(sqlstate) || /^53(?!200)/.test(sqlstate);

/** Tells whether a failed statement shows that its connection is lost. @param {Explanation | undefined} known */
function showsLoss(known) {
  if (!known?.errno) return !known || isConnectionLost(known.sqlstate);
  return known.sqlstate.startsWith("08") || MYSQL_LOST.includes(known.errno) || isReadOnly(known);
}

/** Tells whether a MySQL server is no longer the primary. @param {Explanation | undefined} known */
const isReadOnly = (known) => MYSQL_READ_ONLY.includes(known?.errno ?? 0);

/** Tells whether a table, a function or a right is missing. @param {Explanation | undefined} known */
const isPermanent = (known) => (known?.errno ? MYSQL_MISSING.includes(known.errno) : known?.sqlstate.startsWith("42"));

/** @param {Explanation | undefined} known */
const isStalePlan = (known) => known?.sqlstate === "0A000" && known.routine === "RevalidateCachedQuery";

/** Describes an error, with its SQLSTATE if it has one. @param {Store<any>} store @param {unknown} error */
function summarize(store, error) {
  const known = explain(store, error);
  if (known?.errno) return `error ${known.errno}: ${firstLine(known.message)}`;
  return known ? `SQLSTATE ${known.sqlstate}: ${firstLine(known.message)}` : describe(error);
}

/** @param {string} reason @returns {Refusal} */
const conflict = (reason) => ({ reason: CONFLICT_MARK + reason, sqlstate: "" });

/**
 * Classifies an error of the work.
 * @param {Store<any>} store
 * @param {unknown} error
 * @returns {Refusal | TryLater}
 */
function classify(store, error) {
  if (error instanceof TryLater) return error;
  if (error instanceof Conflict) return conflict(firstLine(error.message));
  if (error instanceof Refused) return { reason: firstLine(error.message), sqlstate: "" };
  if (store.isConflict?.(error)) return conflict(describe(error));
  const known = explain(store, error);
  if (!known) {
    const reason = describe(error);
    return { reason: reason.startsWith(CONFLICT_MARK.trim()) ? `Error: ${reason}` : reason, sqlstate: "" };
  }
  if (known.errno) return { reason: firstLine(known.message), errno: known.errno }; // the procedure knows the kinds
  if (isUnavailable(known.sqlstate)) return unavailable(store, error);
  if (CONFLICTS.includes(known.sqlstate) || isStalePlan(known)) return conflict(summarize(store, error));
  return { reason: firstLine(known.message), sqlstate: known.sqlstate };
}

/** @param {Store<any>} store @param {unknown} error */
const unavailable = (store, error) => new TryLater(200, `the database is not available: ${summarize(store, error)}`);

exports.classify = classify;
exports.explain = explain;
exports.isPermanent = isPermanent;
exports.isReadOnly = isReadOnly;
exports.isStalePlan = isStalePlan;
exports.isUnavailable = isUnavailable;
exports.keepMessage = keepMessage;
exports.mysqlError = mysqlError;
exports.serverError = serverError;
exports.showsLoss = showsLoss;
exports.summarize = summarize;
exports.unavailable = unavailable;
