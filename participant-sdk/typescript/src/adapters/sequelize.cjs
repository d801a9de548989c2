// A store on Sequelize 6. Inside a function, queries that name no transaction join that of the branch.
const { MYSQL } = require("../mysql/mysql_driver.cjs");
const { PG } = require("../postgres/pg_driver.cjs");
const { findContext } = require("../shared/context.cjs");
const { otherDatabase } = require("../shared/errors.cjs");
const { serverError } = require("../shared/failures.cjs");
const { inBlock } = require("../shared/lending/blocks.cjs");
const { borrowingHook } = require("../shared/lending/borrowing.cjs");
const { loanOf } = require("../shared/lending/loan.cjs");
const { hookOf, hookReturn, hookTaking } = require("../shared/lending/pools.cjs");
const { DriverStore } = require("../shared/stores/driver_store.cjs");
const { PrivateHooks } = require("../shared/stores/private_hooks.cjs");
const { addTraits } = require("../shared/stores/traits.cjs");
const { ignore } = require("../shared/waiting.cjs");

/** @import { Store, Value } from "../index.cjs" */
/** @import { Lender } from "../shared/lending/lender.cjs" */
/** @import { DriverControl, Lease } from "../shared/stores/driver_store.cjs" */

const HOOKS = {
  tested: "sequelize 6.37",
  members: {
    connectionManager: ["_connect()", "getConnection()", "releaseConnection()", "destroyConnection()", "config.pool"],
    queryInterface: ["insert()"],
    transaction: ["begin()", "prepareEnvironment()", "id", "name", "parent", "savepoints", "sequelize"],
  },
  probes: { "transaction.connection": inheritsConnection },
};

const WRITES = ["Create", "Update", "Destroy", "Restore", "Upsert", "BulkCreate", "BulkUpdate", "BulkDestroy"];
const NO_CONNECTION = /^Sequelize(Connection|HostNot|InvalidConnection|AccessDenied)/;

/** @type {WeakSet<object>} */
const joined = new WeakSet();
/** The store's transactions, by the connection that their savepoints share. @type {WeakMap<object, DriverControl>} */
const controls = new WeakMap();

/** @param {any} sequelize */
const driverOf = (sequelize) => (["mysql", "mariadb"].includes(sequelize.getDialect()) ? MYSQL : PG);

/** Tells whether a savepoint uses the connection that its parent was given. @param {any} sequelize */
async function inheritsConnection(sequelize) {
  const [{ Transaction }, connection] = [sequelize.Sequelize, {}];
  const transaction = Object.assign(new Transaction(sequelize, {}), { connection });
  const savepoint = Object.assign(new Transaction(sequelize, { transaction }), { begin: async () => {} });
  await savepoint.prepareEnvironment(false);
  return savepoint.connection === connection;
}

/** Returns the context if the running code has a transaction on this instance. @param {any} sequelize */
function ambient(sequelize) {
  return findContext(({ store, tx }) => store instanceof SequelizeStore && tx.sequelize === sequelize);
}

/** Makes queries, model hooks and new transactions join the branch. @param {any} sequelize */
function joinBranches(sequelize) {
  if (joined.has(sequelize)) return;
  joined.add(sequelize);
  const [query, transaction] = [sequelize.query.bind(sequelize), sequelize.transaction.bind(sequelize)];
  const joining = (/** @type {any} */ options) => {
    const context = options?.transaction === undefined && ambient(sequelize);
    if (!context) return options;
    const named = sequelize.constructor._cls?.get("transaction");
    const isOpen = named && !named.finished && loanOf(named.connection)?.lender === context.lender;
    return { ...options, transaction: isOpen ? named : context.tx };
  };
  sequelize.query = (/** @type {unknown} */ sql, /** @type {unknown} */ options) => query(sql, joining(options));
  sequelize.transaction = (/** @type {any[]} */ ...args) => {
    const [options, callback] = typeof args[0] === "function" ? [undefined, args[0]] : args;
    if (loanOf(options?.transaction?.connection)) return nest(transaction, options, callback);
    const lender = options?.transaction === undefined && ambient(sequelize)?.lender;
    return lender ? beginInner(lender, transaction, options, callback) : transaction(...args);
  };
  if (driverOf(sequelize) === PG) avoidTemporaryFunctions(sequelize);
  // The hooks of models find the transaction in their options.
  for (const write of WRITES)
    sequelize.addHook(`before${write}`, (/** @type {any[]} */ ...args) => {
      Object.assign(args.at(-1), joining(args.at(-1)));
    });
}

/** @typedef {(options: any, callback?: (transaction: any) => unknown) => Promise<any>} Begin Sequelize's method */

/**
 * Begins a transaction on a loan. Its commit hooks wait for the outcome.
 * @param {Lender} lender
 * @param {Begin} begin
 * @param {unknown} options
 * @param {(transaction: any) => unknown} [callback]
 */
function beginInner(lender, begin, options, callback) {
  /** @param {any} transaction */
  const putHooksOff = (transaction) => {
    const hooks = loanOf(transaction.connection)?.hooks.afterCommit;
    transaction.afterCommit = (/** @type {(transaction: unknown) => unknown} */ hook) =>
      void hooks?.push(() => hook.call(transaction, transaction));
    return transaction;
  };
  return inBlock({ lender, hasNoCallback: !callback }, () =>
    callback ? begin(options, (inner) => callback(putHooksOff(inner))) : begin(options).then(putHooksOff),
  );
}

/** Begins a savepoint of a transaction that the options name. @param {Begin} begin @param {any} options */
async function nest(begin, options, /** @type {((savepoint: any) => unknown) | undefined} */ callback) {
  const control = controls.get(options.transaction.connection);
  if (options.isolationLevel) await control?.lender.demandLevel(options.isolationLevel);
  if (!callback) return adopt(await begin(options));
  const run = () => begin(options, (savepoint) => callback(adopt(savepoint)));
  return control?.nesting.run(run) ?? run();
}

/**
 * findOrCreate() catches a duplicate key in a temporary function, with which PostgreSQL prepares no transaction.
 * A savepoint has the same effect.
 * @param {any} sequelize
 */
function avoidTemporaryFunctions(sequelize) {
  const queries = sequelize.getQueryInterface();
  const insert = queries.insert.bind(queries);
  /** @param {unknown} instance @param {unknown} table @param {unknown} values @param {any} options */
  queries.insert = (instance, table, values, options) => {
    if (!options?.exception || !ambient(sequelize)) return insert(instance, table, values, options);
    return sequelize.transaction({ transaction: options.transaction }, (/** @type {unknown} */ transaction) =>
      insert(instance, table, values, { ...options, exception: false, transaction }),
    );
  };
}

/** Makes a savepoint behave like the transaction that the application has asked for. @param {any} savepoint */
function adopt(savepoint) {
  // Sequelize repeats names on each level, and renames a savepoint after its child. A rollback would stop at the child.
  const { name, parent } = savepoint;
  savepoint.savepoints = parent.savepoints;
  Object.defineProperty(savepoint, "name", { get: () => name, set: ignore });
  // Sequelize runs the hooks of a savepoint at its release, when nothing is committed yet.
  const afterRelease = savepoint.afterCommit.bind(savepoint);
  savepoint.afterCommit = (/** @type {unknown} */ hook) => afterRelease(() => parent.afterCommit(hook));
  return savepoint;
}

/** @param {any} sequelize */
function hookPool(sequelize) {
  const { connectionManager } = sequelize;
  driverOf(sequelize).watchPools(connectionManager.lib?.Pool?.prototype);
  return hookOf(connectionManager, driverOf(sequelize), (hook) => {
    hookTaking(connectionManager, "getConnection", hook, (options) => lease(sequelize, options));
    hookReturn(connectionManager, "releaseConnection", false);
    hookReturn(connectionManager, "destroyConnection", true);
  });
}

/** @param {any} sequelize @param {object} [options] @returns {Promise<Lease>} */
async function lease({ connectionManager }, options = { useMaster: true }) {
  const client = await connectionManager.getConnection(options);
  const release = (/** @type {boolean} */ isUnusable) => {
    client.uuid = undefined;
    return isUnusable ? connectionManager.destroyConnection(client) : connectionManager.releaseConnection(client);
  };
  return { client, release };
}

/** @param {any} sequelize @param {DriverControl} control */
async function begin(sequelize, control) {
  const { guard, guarded, ormHooks } = control;
  controls.set(guarded, control);
  const transaction = new sequelize.Sequelize.Transaction(sequelize, {});
  transaction.connection = Object.assign(guarded, { uuid: transaction.id });
  await transaction.begin();
  return Object.assign(transaction, {
    commit: guard.commit,
    rollback: guard.rollback,
    afterCommit: (/** @type {(transaction: unknown) => unknown} */ hook) =>
      void ormHooks.afterCommit.push(() => hook.call(transaction, transaction)),
  });
}

/** @param {any} transaction @param {string} sql @param {Value[]} values */
async function queryIn(transaction, sql, values) {
  if (driverOf(transaction.sequelize) === MYSQL) {
    if (transaction.finished) throw new Error("this is no open transaction of Sequelize");
    return MYSQL.queryValue(transaction.connection, sql, values);
  }
  // A statement with parameters cannot follow the `SET search_path` of prependSearchPath in one message.
  const parameters = values.length > 0 && { bind: values, supportsSearchPath: false };
  const [row = {}] = await transaction.sequelize.query(sql, { transaction, type: "SELECT", raw: true, ...parameters });
  return Object.values(row)[0];
}

/** @extends {DriverStore<any>} @implements {Store<any>} */
class SequelizeStore extends DriverStore {
  #sequelize;

  /** @param {any} sequelize */
  constructor(sequelize) {
    const hooks = new PrivateHooks(HOOKS);
    super(driverOf(sequelize), {
      hooks,
      lease: () => lease(sequelize),
      begin: (control) => begin(sequelize, control),
      queryIn,
    });
    this.#sequelize = sequelize;
    const { connectionManager } = sequelize;
    addTraits(this, {
      nul: "\\0",
      borrowingHook: () =>
        sequelize.hasHook("afterPoolAcquire") ? "the hook afterPoolAcquire" : borrowingHook(connectionManager),
    });
    const transaction = new sequelize.Sequelize.Transaction(sequelize, {});
    if (!hooks.inspect({ connectionManager, queryInterface: sequelize.getQueryInterface(), transaction })) return;
    hooks.probe(sequelize);
    this.connections = connectionManager.config.pool.max;
    hookPool(sequelize).stores.set(this, false);
    joinBranches(sequelize);
  }

  async openConnection() {
    const { connectionManager } = this.#sequelize;
    const { config } = connectionManager;
    const settings = config.replication?.write ?? config;
    const dialectOptions = { ...settings.dialectOptions, multipleStatements: true };
    const client = await connectionManager._connect(
      this.dialect === "mysql" ? { ...settings, dialectOptions } : settings,
    );
    client.queryType = "write"; // with replication, Sequelize's listener for errors reads it
    return driverOf(this.#sequelize).asConnection(client);
  }

  check() {
    const dialect = this.#sequelize.getDialect();
    return dialect === "postgres" || this.dialect === "mysql" ? {} : { problem: otherDatabase(dialect) };
  }

  /** @param {any} error */
  isConflict(error) {
    return error?.name === "SequelizeOptimisticLockError";
  }

  /** @param {any} error */
  explain(error) {
    if (!NO_CONNECTION.test(error?.name)) return undefined;
    return serverError(error)?.sqlstate === "53300" ? undefined : { sqlstate: "08001", message: error.message };
  }
}

module.exports = { SequelizeStore };
