// Reaches the connections of @prisma/adapter-mariadb. Prisma prepares its statements, which XA statements do not allow,
// and its own rollback would return a connection to the pool inside XA.
const { asConnection } = require("../mysql/mysql_connection.cjs");
const { MysqlTransaction } = require("../mysql/mysql_transaction.cjs");
const { AsyncLocalStorage } = require("../shared/builtins.cjs");
const { mysqlError, serverError } = require("../shared/failures.cjs");
const { ignore } = require("../shared/waiting.cjs");

/** @import { Value } from "../index.cjs" */
/** @import { PrivateHooks } from "../shared/stores/private_hooks.cjs" */

/** @typedef {{ mysql?: MysqlTransaction | undefined }} Receiver gets the transaction that Prisma starts */

/** @type {import("node:async_hooks").AsyncLocalStorage<Receiver>} */
const receivers = new AsyncLocalStorage();
/** @type {WeakSet<object>} */
const watched = new WeakSet();

/** Finds the server's error in one of Prisma, of its adapter, or of the driver. @param {any} error */
function explainMysql(error) {
  const { originalCode, originalMessage, state } = error?.meta?.driverAdapterError?.cause ?? error?.cause ?? {};
  return originalCode ? mysqlError(Number(originalCode), state ?? "HY000", originalMessage) : serverError(error);
}

/** Leads the statements and the end of the adapter's transaction through ours. @param {any} tx */
function takeOver(tx) {
  const mysql = new MysqlTransaction(tx.conn, explainMysql);
  const perform = tx.performIO.bind(tx);
  tx.performIO = (/** @type {{ sql: string }} */ query) => mysql.run(query.sql, () => perform(query));
  /** @type {Promise<void> | undefined} */
  let released;
  const release = async () => {
    await mysql.rollBack();
    if (mysql.isUnusable) return tx.conn.destroy();
    tx.cleanup?.();
    await tx.conn.release();
  };
  tx.rollback = () => (released ??= release().catch(ignore));
  tx.commit = () => mysql.commit().finally(tx.rollback);
  tx.options = { ...tx.options, usePhantomQuery: true }; // Prisma then sends no COMMIT or ROLLBACK itself
  return mysql;
}

/** The client hides its adapter's instance. Only the store's transactions change. @param {any} shared */
function watchTransactions(shared) {
  if (watched.has(shared)) return;
  watched.add(shared);
  const start = shared.startTransaction;
  shared.startTransaction = async function (/** @type {string | undefined} */ level) {
    const receiver = receivers.getStore();
    const tx = await start.call(this, level);
    if (receiver && !receiver.mysql) receiver.mysql = Object.assign(takeOver(tx), { level });
    return tx;
  };
}

/** Returns a function that connects as the pool does. The pool hides its settings, a connection has them. */
async function connectorLike(/** @type {any} */ pool, /** @type {PrivateHooks} */ hooks) {
  const acquired = new Promise((resolve) => pool.once("acquire", resolve));
  const sample = await pool.getConnection();
  await sample.release();
  const mariadbSession = await acquired;
  if (!hooks.inspect({ mariadbSession })) await hooks.demand();
  const { constructor: Session, opts } = mariadbSession;
  return async () => {
    const session = new Session(opts);
    await session.connect();
    return asConnection(new sample.constructor(session));
  };
}

class PrismaMysql {
  /** @type {ReturnType<typeof connectorLike> | undefined} */
  #connector;
  #client;
  #adapter;
  #hooks;

  /** @param {any} client @param {any} adapter @param {PrivateHooks} hooks */
  constructor(client, adapter, hooks) {
    this.#client = client;
    this.#adapter = adapter;
    this.#hooks = hooks;
  }

  async #inspect() {
    try {
      await this.#client.$connect(); // with disposeExternalPool only the first connect() succeeds
      const driver = await this.#adapter.connect();
      return await this.#hookInto(driver).finally(() => driver.dispose().catch(ignore));
    } catch (error) {
      this.#connector = undefined;
      throw error;
    }
  }

  /** Only an open transaction shows its members. @param {any} mariadbDriver */
  async #hookInto(mariadbDriver) {
    if (!this.#hooks.inspect({ mariadbDriver })) await this.#hooks.demand();
    const connector = await connectorLike(mariadbDriver.underlyingDriver(), this.#hooks);
    const mariadbTransaction = await mariadbDriver.startTransaction();
    if (this.#hooks.inspect({ mariadbTransaction })) watchTransactions(Object.getPrototypeOf(mariadbDriver));
    try {
      // Without this option the adapter's rollback() only releases the connection.
      if (!mariadbTransaction.options?.usePhantomQuery) await mariadbTransaction.conn?.query("ROLLBACK");
    } finally {
      await mariadbTransaction.rollback();
    }
    return connector;
  }

  openConnection = async () => (await (this.#connector ??= this.#inspect()))();

  /** @template T @param {Receiver} receiver @param {() => Promise<T>} transaction calls $transaction() */
  async watch(receiver, transaction) {
    await (this.#connector ??= this.#inspect());
    await this.#hooks.demand();
    return receivers.run(receiver, transaction);
  }

  /** Runs a statement by itself. Only a transaction gets a connection. @param {string} sql @param {Value[]} values */
  query(sql, values) {
    /** @type {Receiver} */
    const receiver = {};
    const run = async () => {
      await receiver.mysql?.leaveLocal();
      return receiver.mysql?.query(sql, values);
    };
    return this.watch(receiver, () => this.#client.$transaction(run, { timeout: 2 ** 31 - 1 }));
  }
}

exports.PrismaMysql = PrismaMysql;
exports.explainMysql = explainMysql;
