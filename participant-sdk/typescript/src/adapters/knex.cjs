// A store on Knex with pg, mysql2 or mariadb.
const { corePool } = require("../mysql/mysql_connection.cjs");
const { MYSQL } = require("../mysql/mysql_driver.cjs");
const { PG } = require("../postgres/pg_driver.cjs");
const { outsideTransaction } = require("../shared/context.cjs");
const { copyWith } = require("../shared/copies.cjs");
const { otherDatabase } = require("../shared/errors.cjs");
const { inBlock, markBlocks } = require("../shared/lending/blocks.cjs");
const { borrowingHook } = require("../shared/lending/borrowing.cjs");
const { hookOf, hookReturn, hookTaking } = require("../shared/lending/pools.cjs");
const { DriverStore, beginOnly } = require("../shared/stores/driver_store.cjs");
const { PrivateHooks } = require("../shared/stores/private_hooks.cjs");
const { addTraits } = require("../shared/stores/traits.cjs");
const { deferred, ignore } = require("../shared/waiting.cjs");

/** @import { Store, Value } from "../index.cjs" */
/** @import { Lender } from "../shared/lending/lender.cjs" */
/** @import { DriverControl, Lease } from "../shared/stores/driver_store.cjs" */

const HOOKS = {
  tested: "knex 3.3",
  members: {
    knex: [
      "client.acquireConnection()",
      "client.releaseConnection()",
      "client.getPoolSettings()",
      "client.transaction()",
      "client.config",
    ],
  },
};

/** @param {any} knex */
const driverOf = (knex) => (knex.client.dialect === "mysql" ? MYSQL : PG);

/** @param {any} knex @returns {Promise<Lease>} */
async function lease(knex) {
  const client = await knex.client.acquireConnection();
  const release = (/** @type {boolean} */ isUnusable) => {
    if (isUnusable) client.__knex__disposed = "the connection is unusable";
    if (!knex.isTransaction) delete client.__knexTxId;
    return knex.client.releaseConnection(client);
  };
  return { client, release };
}

/** @param {any} knex */
const hookPool = (knex) =>
  hookOf(knex.client, driverOf(knex), (hook) => {
    hookTaking(knex.client, "acquireConnection", hook, () => lease(knex));
    hookReturn(knex.client, "releaseConnection", false);
    markBlocks(knex.client, "transaction");
    driverOf(knex).watchPools(knex.client.driver?.Pool?.prototype);
  });

/** Returns the method with which work begins a transaction. @param {any} knex @param {string | symbol} name */
function openerOf(knex, name, /** @type {Lender} */ lender) {
  if (name === "transaction") return knex.transaction.bind(knex);
  if (name !== "transactionProvider") return undefined;
  return (/** @type {unknown} */ config) => {
    const provide = knex.transactionProvider(config);
    return () => inBlock({ lender }, provide);
  };
}

/** @param {any} knex @param {DriverControl} control */
async function begin(knex, control) {
  const trx = await beginOnly((callback) => knex.transaction(callback, { connection: control.guarded }));
  if (trx.isCompleted()) await trx.executionPromise; // Knex reports a failed BEGIN only there
  Object.assign(trx, { commit: control.guard.commit, rollback: control.guard.rollback });
  trx.isCompleted = () => control.guard.isClosedToCaller;
  /** @type {Promise<void> | undefined} */
  let outcome;
  Object.defineProperty(trx, "executionPromise", { get: () => (outcome ??= outcomeOf(control)) });
  return trx;
}

/** Returns a promise that follows the outcome of the branch. @param {DriverControl} control */
function outcomeOf({ ormHooks }) {
  const { promise, resolve, reject } = deferred();
  promise.catch(ignore);
  ormHooks.afterCommit.push(() => resolve());
  ormHooks.afterAbort.push(() => reject(new Error("the transaction was rolled back")));
  // Its callbacks are hooks, which run outside the branch.
  const then = promise.then.bind(promise);
  promise.then = (fulfilled, rejected) => outsideTransaction(() => then(fulfilled, rejected));
  return promise;
}

/** Bypasses raw(), which takes each question mark for a parameter. @param {any} trx @param {string} sql */
async function queryIn(trx, sql, /** @type {Value[]} */ values) {
  if (!trx.isTransaction || trx.isCompleted()) throw new Error("this is no open transaction of Knex");
  return driverOf(trx).queryValue(await trx.client.acquireConnection(), sql, values);
}

/** @extends {DriverStore<any>} @implements {Store<any>} */
class KnexStore extends DriverStore {
  #knex;

  /** @param {any} knex */
  constructor(knex) {
    const hooks = new PrivateHooks(HOOKS);
    super(driverOf(knex), { hooks, lease: () => lease(knex), begin: (control) => begin(knex, control), queryIn });
    this.#knex = knex;
    if (hooks.inspect({ knex })) hookPool(knex).stores.set(this, true);
    const native = corePool(knex.client.config?.connectionPool) ?? knex.client.config?.connectionPool;
    addTraits(this, {
      openerOf: (name, _, lender) => lender && openerOf(knex, name, lender),
      borrowingHook: () => borrowingHook(knex.client, knex.client.pool, native),
    });
    this.connections = knex.client.pool?.max ?? knex.client.config?.connectionPool?.options?.max;
  }

  async openConnection() {
    const { client } = this.#knex;
    const { pool, connectionPool } = client.config;
    const { asConnection, openBeside } = driverOf(this.#knex);
    const native = connectionPool?.Client ? connectionPool : corePool(connectionPool);
    if (native) return openBeside(native);
    // A provider of settings keeps its state in the client, so that client is not copied.
    const connectionSettings = copyWith(client.connectionSettings ?? {}, { multipleStatements: true });
    const own =
      this.dialect === "mysql" && !client.connectionConfigProvider ? copyWith(client, { connectionSettings }) : client;
    return asConnection(await (connectionPool?.creator ?? own.getPoolSettings(pool).create)());
  }

  check() {
    const { client, isTransaction } = this.#knex;
    if (client.driverName === "mysql") return { problem: 'the driver mysql is too old: use the client "mysql2"' };
    if (client.dialect !== this.dialect) return { problem: otherDatabase(client.dialect) };
    return isTransaction ? { problem: "a branch cannot run inside a transaction: give KnexStore Knex itself" } : {};
  }

  /** Knex has one error for two time-outs. That of a query has its `timeout`. @param {any} error */
  isConflict(error) {
    return error?.name === "KnexTimeoutError" && "timeout" in error;
  }

  /** @param {any} error */
  explain(error) {
    return error?.name === "KnexTimeoutError" ? { sqlstate: "08001", message: error.message } : undefined;
  }
}

module.exports = { KnexStore };
