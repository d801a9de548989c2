// What stores have in common.

/** @import { Explanation } from "./index.mjs" */
/** @import { EventEmitter } from "node:events" */

const BROKEN =
  /^Connection terminated|^Client has encountered a connection error|^Client was closed|^Query read timeout|^timeout exceeded when trying to connect/;

/**
 * The server's word on an error, however deep a library has wrapped it. Undefined: it is no error of the database.
 * @param {any} error
 * @returns {Explanation | undefined}
 */
export function explain(error) {
  for (let one = error; one instanceof Error; one = one.cause) {
    const { severity, code, syscall, message } = /** @type {any} */ (one);
    if (typeof severity === "string" && typeof code === "string") return { sqlstate: code, message };
    if (typeof syscall === "string" || BROKEN.test(message)) return { sqlstate: "08006", message: message || code };
  }
  return undefined;
}

/**
 * The server ends a session with classes 08 and 57, and refuses writes with 25006 after a fail-over.
 * @param {string} sqlstate
 */
export const isConnectionLost = (sqlstate) => /^(08|57(?!014)|25006)/.test(sqlstate);

/** @param {any} row */
export const firstValue = (row) => (row ? Object.values(row)[0] : undefined);

const ignore = () => {};

/**
 * Without listeners Node.js ends the process when the server closes a connection. The query that needs it fails anyway,
 * and the pool makes a new one.
 *
 * @param {EventEmitter} pool of pg
 */
export function outliveConnections(pool) {
  pool.on("error", ignore);
  pool.on("acquire", (client) => {
    if (!client.listeners("error").includes(ignore)) client.on("error", ignore);
  });
}
