// What the library knows about the package's own stores.

/** @import { Isolation } from "../../index.cjs" */
/** @import { Lender } from "../lending/lender.cjs" */

/** @typedef {(...args: any[]) => unknown} Opener */
/**
 * @typedef {object} Traits
 * @property {(tx: any) => boolean | undefined} [isAutocommit] undefined if only the server knows
 * @property {(tx: any) => any} [clientOf] the connection of mysql2 on which to ask the server
 * @property {(tx: any) => boolean} [commitsOrFails] the commit cannot turn into a silent rollback
 * @property {(tx: any) => boolean | undefined} [isBroken] the transaction has lost its connection
 * @property {(tx: any) => void} [discard] keeps the connection from returning to its pool
 * @property {<T>(tx: any, task: (tx: any) => Promise<T>) => Promise<T>} [savepoint] replaces the library's statements
 * @property {<T>(tx: any, savepoint: () => Promise<T>) => Promise<T>} [watch] notices statements of other tasks
 * @property {(tx: any) => Lender | undefined} [lenderOf]
 * @property {(client: any, work: (tx: any) => Promise<void>) => Promise<unknown>} [inner] runs a transaction on a loan
 * @property {(tx: any, level: Isolation) => Promise<void> | undefined} [setLevel] of a transaction that is still empty
 * @property {(name: string | symbol, tx: any) => unknown} [modelOf] returns a model whose operations begin inner
 *   transactions, for ambient() in an endpoint
 * @property {(name: string | symbol, tx: any, lender: Lender | undefined) => Opener | undefined} [openerOf]
 *   returns what ambient() calls in place of a method of the handle, such as the one for transactions. `lender`
 *   is set if the running code is directly in a function or a part
 * @property {() => string | undefined} [borrowingHook] names code of the application that runs for each lease
 * @property {boolean} [hidesWarnings] its query() misses a cancelled wait for the synchronous standby
 * @property {string} [nul] what the ORM sends to PostgreSQL for U+0000
 */

const TRAITS = Symbol("traits");

/** @param {any} store @returns {Traits} */
const traitsOf = (store) => store[TRAITS] ?? {};

/** @param {object} store @param {Traits} traits */
const addTraits = (store, traits) => void Object.assign(store, { [TRAITS]: { ...traitsOf(store), ...traits } });

/** Returns undefined if the driver cannot tell. @param {any} client a pool or a connection of pg or mysql2 */
function isPoolOrIdle(client) {
  if (client?.totalCount !== undefined || client?.releaseConnection !== undefined) return true;
  const status = client?.readyForQuery === true ? client.getTransactionStatus?.() : undefined;
  return status ? status === "I" : undefined;
}

exports.addTraits = addTraits;
exports.isPoolOrIdle = isPoolOrIdle;
exports.traitsOf = traitsOf;
