// A store on Prisma 7 with @prisma/adapter-pg or @prisma/adapter-mariadb.
const { mysqlEnding } = require("../mysql/mysql_statements.cjs");
const { openBeside, outliveConnections } = require("../postgres/pg_driver.cjs");
const { transactionEnding } = require("../postgres/statements.cjs");
const { Conflict, describe, otherDatabase } = require("../shared/errors.cjs");
const { forbidInParts } = require("../shared/stores/ambient.cjs");
const { Guard } = require("../shared/stores/guard.cjs");
const { PRIVATE_HOOKS, PrivateHooks } = require("../shared/stores/private_hooks.cjs");
const { addTraits } = require("../shared/stores/traits.cjs");
const { ignore, settlesWithin } = require("../shared/waiting.cjs");
const { PrismaMysql, explainMysql } = require("./prisma_mysql.cjs");

/** @import { Dialect, Explanation, Store, TransactionControl, Value } from "../index.cjs" */
/** @import { MysqlTransaction } from "../mysql/mysql_transaction.cjs" */

const HOOKS = {
  tested: "prisma 7.10",
  members: {
    client: ["$extends()", "_engineConfig.adapter", "_extensions", "_originalClient._request()"],
    pgAdapter: ["config", "connect()", "externalPool"],
    mariadbDriver: ["startTransaction()", "underlyingDriver()"],
    mariadbTransaction: ["commit()", "rollback()", "conn", "options.usePhantomQuery", "performIO()"],
    mariadbSession: ["connect()", "opts"],
  },
};

// The server cannot be reached, has closed the connection, or no connection was free in time.
const LOST = ["P1001", "P1002", "P1008", "P1017", "P2024", "P2028"];
// Prisma's own time-out would roll back between two statements of one operation, so the store's comes first.
const TIMEOUT_MARGIN = 60_000;
const FACADE = "PrismaStore cannot guard the transactions of this object: give it the client of Prisma itself";

/** An object of the application with only the declared methods counts as a store of its own. @param {any} client */
const isFacade = (client) => !client.$extends && !client._engineConfig && !client._request;

/** @param {any} client @param {string} sql @param {Value[]} values */
async function queryValue(client, sql, values) {
  if (values.length === 0) return void (await client.$executeRawUnsafe(sql));
  const [row = {}] = await client.$queryRawUnsafe(sql, ...values);
  return Object.values(row)[0];
}

/** Returns the SQL of a raw operation. @param {any} args @returns {string | undefined} */
function sqlOf(args) {
  const statement = Array.isArray(args) ? args[0] : args;
  return typeof statement === "string" ? statement : (statement?.strings ?? statement?.raw)?.join(" ");
}

/** Controls one transaction, through an extension that sees each of its operations. */
class PrismaControl {
  guard = new Guard(transactionEnding);
  /** @type {any} */
  tx;
  /** An operation of the work has failed. */
  hasFailed = false;
  /** The store has rolled back, because the work took too long. */
  #isLate = false;
  /** The library's statement that is under way. @type {string | undefined} */
  #own;

  /** @param {{ model?: string, operation: string, args: any, query(args: unknown): PromiseLike<unknown> }} call */
  intercept = async ({ model, operation, args, query }) => {
    const sql = model ? undefined : sqlOf(args);
    if (sql !== undefined && sql === this.#own) return query(args);
    if (!this.guard.admit(sql)) return operation.startsWith("$execute") ? 0 : [];
    const result = Promise.resolve(query(args));
    result.catch(() => (this.hasFailed = true));
    return this.guard.track(result);
  };

  /** @param {string} sql @param {Value[]} values */
  async query(sql, values) {
    if (this.#isLate) throw this.guard.doom();
    this.#own = sql;
    return queryValue(this.tx, sql, values).finally(() => (this.#own = undefined));
  }

  /** @param {() => boolean} [isExempt] */
  close(isExempt) {
    return this.guard.close(isExempt);
  }

  hasLateStatement() {
    return this.guard.hasLateStatement;
  }

  /** Waits for the work, and ends it if its function takes too long. @param {Promise<void>} work */
  async limit(work, milliseconds = 0) {
    const isLate = (this.#isLate = !(await settlesWithin(work, milliseconds)) && !this.guard.isClosed);
    if (isLate) this.guard.doom(new Conflict(`the work took more than ${milliseconds} ms`));
    try {
      if (!isLate) await work;
    } finally {
      await this.close().catch(ignore);
    }
    await this.close();
  }
}

class PrismaMysqlControl extends PrismaControl {
  guard = new Guard(mysqlEnding);
  /** @type {MysqlTransaction | undefined} */
  mysql;

  isBroken() {
    return this.mysql?.isBroken ?? false;
  }

  /** Runs a statement as one of the work. Prisma cannot read a CALL. @param {string} sql @param {Value[]} values */
  async queryAsWork(sql, values) {
    return this.mysql && this.guard.admit(sql) ? this.guard.track(this.mysql.query(sql, values)) : undefined;
  }
}

/** Opens a connection with the settings of an adapter. @param {any} adapter */
async function openLike(adapter) {
  if (adapter.externalPool) return openBeside(adapter.externalPool);
  const driver = await adapter.connect();
  await driver.dispose();
  return openBeside(driver.underlyingDriver());
}

/** @implements {Store<any>} */
class PrismaStore {
  [PRIVATE_HOOKS] = new PrivateHooks(HOOKS);
  /** @type {WeakMap<object, PrismaControl>} */
  #controls = new WeakMap();
  #client;
  #adapter;
  #mysql;
  #timeout;

  /** @param {any} client @param {{ timeout?: number }} [options] */
  constructor(client, { timeout = 9000 } = {}) {
    const hooks = this[PRIVATE_HOOKS];
    const adapter = client._engineConfig?.adapter;
    const isPg = adapter?.adapterName === "@prisma/adapter-pg";
    this.#client = client;
    this.#adapter = adapter;
    this.#mysql =
      adapter?.adapterName === "@prisma/adapter-mariadb" ? new PrismaMysql(client, adapter, hooks) : undefined;
    /** @type {Dialect} */
    this.dialect = this.#mysql ? "mysql" : "postgresql";
    this.#timeout = timeout;
    addTraits(this, {
      isAutocommit: (tx) => !this.#controls.has(tx) && typeof tx.$connect === "function",
      commitsOrFails: (tx) => !isFacade(client) && this.#controls.get(tx)?.hasFailed === false,
      isBroken: (tx) => this.control(tx)?.isBroken?.(),
    });
    this.connections = isPg ? (adapter.config?.max ?? 10) : undefined;
    this.openConnection = isPg ? () => openLike(adapter) : this.#mysql?.openConnection;
    if (isPg && hooks.inspect({ pgAdapter: adapter }) && adapter.externalPool) outliveConnections(adapter.externalPool);
    if (isFacade(client) || !hooks.inspect({ client })) return;
    // Each transaction of the store has an extension of its own, by which its requests differ from all others.
    forbidInParts(this, client._originalClient, "_request", (from, tx) => from._extensions === tx._extensions);
  }

  /** @param {(tx: any) => Promise<void>} work */
  async transaction(work) {
    await this[PRIVATE_HOOKS].demand();
    const control = this.#mysql ? new PrismaMysqlControl() : new PrismaControl();
    const client = this.#client.$extends?.({ query: { $allOperations: control.intercept } }) ?? this.#client;
    const run = (/** @type {any} */ tx) => {
      this.#controls.set((control.tx = tx), control);
      return control.limit(work(tx), this.#timeout);
    };
    const start = () => client.$transaction(run, { timeout: this.#timeout + TIMEOUT_MARGIN });
    return control instanceof PrismaMysqlControl ? this.#mysql?.watch(control, start) : start();
  }

  /** @param {string} sql @param {Value[]} values @param {any} [tx] */
  query(sql, values, tx) {
    const control = this.#controls.get(tx);
    if (control instanceof PrismaMysqlControl) return control.queryAsWork(sql, values);
    if (this.#mysql && !tx) return this.#mysql.query(sql, values);
    return queryValue(tx ?? this.#client, sql, values);
  }

  /** @param {any} tx @returns {TransactionControl | undefined} */
  control(tx) {
    return this.#controls.get(tx);
  }

  check() {
    if (isFacade(this.#client)) return { warning: FACADE };
    const provider = this.#adapter?.provider ?? "postgres";
    if (provider === "mysql") return this.#mysql ? {} : { problem: "on MySQL, use @prisma/adapter-mariadb" };
    return provider === "postgres" ? {} : { problem: otherDatabase(provider) };
  }

  /** @param {any} error @returns {Explanation | undefined} */
  explain(error) {
    const { originalCode, originalMessage } = error?.meta?.driverAdapterError?.cause ?? error?.cause ?? {};
    if (originalCode) return this.#mysql ? explainMysql(error) : { sqlstate: originalCode, message: originalMessage };
    return LOST.includes(error?.code) ? { sqlstate: "08006", message: describe(error) } : undefined;
  }
}

module.exports = { PrismaStore };
