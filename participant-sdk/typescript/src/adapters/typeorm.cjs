// A store on TypeORM. Inside a function, the repositories of the data source join the transaction of the branch.
const { leaseOf } = require("../mysql/mysql_connection.cjs");
const { MYSQL } = require("../mysql/mysql_driver.cjs");
const { PG } = require("../postgres/pg_driver.cjs");
const { withRecovery } = require("../recovery/with_recovery.cjs");
const { findContext, outsideBranch } = require("../shared/context.cjs");
const { otherDatabase } = require("../shared/errors.cjs");
const { inBlock } = require("../shared/lending/blocks.cjs");
const { borrowingHook } = require("../shared/lending/borrowing.cjs");
const { loanOf } = require("../shared/lending/loan.cjs");
const { hookOf } = require("../shared/lending/pools.cjs");
const { DriverStore } = require("../shared/stores/driver_store.cjs");
const { PrivateHooks } = require("../shared/stores/private_hooks.cjs");
const { addTraits, isPoolOrIdle } = require("../shared/stores/traits.cjs");
const { ignore } = require("../shared/waiting.cjs");
const { guardSaves } = require("./typeorm_saves.cjs");

/** @import { Hooks, ParticipantOptions, Store, Value } from "../index.cjs" */
/** @import { Lender } from "../shared/lending/lender.cjs" */
/** @import { DriverControl, Lease } from "../shared/stores/driver_store.cjs" */

/** @typedef {Lease & { runner: any }} RunnerLease */

const HOOKS = {
  tested: "typeorm 0.3 and 1.1",
  members: {
    queryRunner: ["broadcaster.broadcast()", "driver", "isReleased", "isTransactionActive", "transactionDepth"],
    postgresDriver: ["connectedQueryRunners", "createPool()", "obtainMasterConnection()"],
    mysqlDriver: ["obtainMasterConnection()", "createConnectionOptions()", "mysql.createPool()"],
  },
  probes: { "queryRunner.databaseConnection": usesGivenConnection },
};

// A savepoint commits nothing, so subscribers do not hear these events of it.
const OUTERMOST_EVENTS = /^(Before|After)Transaction(Start|Commit)$/;
const MIGRATES_UNATTENDED =
  "migrations at the start wait for ever for a branch that an earlier process has left: use initializeWithRecovery()";

/** Data sources whose query runners join branches. @type {WeakSet<object>} */
const joined = new WeakSet();
/** Data sources that initializeWithRecovery() has started. @type {WeakSet<object>} */
const attended = new WeakSet();

/** @param {any} dataSource */
const isMysql = (dataSource) => ["mysql", "mariadb"].includes(dataSource.options.type);

/** Without its driver the runner cannot take a real connection instead. @param {any} runner is spoilt afterwards */
async function usesGivenConnection(runner) {
  const databaseConnection = {};
  return (await Object.assign(runner, { databaseConnection, driver: {} }).connect()) === databaseConnection;
}

/** Returns the context if the running code has a transaction on this data source. @param {any} dataSource */
function ambient(dataSource) {
  return findContext(({ store, tx }) => store instanceof TypeOrmStore && tx.queryRunner?.driver === dataSource.driver);
}

/** Repositories, query builders and transactions all get their runner from this one method. @param {any} dataSource */
function joinBranches(dataSource) {
  if (joined.has(dataSource)) return;
  joined.add(dataSource);
  const create = dataSource.createQueryRunner.bind(dataSource);
  dataSource.createQueryRunner = (/** @type {unknown} */ mode) => {
    const { tx, lender } = ambient(dataSource) ?? {};
    return lender ? runnerInWork(dataSource, tx.queryRunner, lender) : create(mode);
  };
  guardSaves(dataSource, dataSource.manager, () => {
    const lender = ambient(dataSource)?.lender;
    return lender && { runner: dataSource.createQueryRunner(), lender };
  });
  const transaction = dataSource.manager.transaction.bind(dataSource.manager);
  dataSource.manager.transaction = (/** @type {unknown[]} */ ...args) =>
    ambient(dataSource) ? inBlock({}, () => transaction(...args)) : transaction(...args);
}

/**
 * Returns a runner that is the one of the work until it starts a transaction, and then one of its own.
 * @param {any} dataSource
 * @param {any} shared
 * @param {Lender} lender
 */
function runnerInWork(dataSource, shared, lender) {
  /** @type {any} */
  let [current, manager] = [shared, undefined];
  /** @param {unknown} level */
  const startTransaction = (level) => {
    if (current === shared) current = innerRunner(dataSource, lender, runner);
    return current.startTransaction(level);
  };
  const findWork = () => (current === shared ? { runner, lender } : undefined);
  /** @type {any} */
  const runner = new Proxy(shared, {
    get(_, name) {
      if (name === "manager")
        return (manager ??= guardSaves(dataSource, dataSource.createEntityManager(runner), findWork));
      return name === "startTransaction" ? startTransaction : current[name];
    },
    set: (_, name, value) => (name === "manager" ? Boolean((manager = value)) : Reflect.set(current, name, value)),
  });
  return runner;
}

/**
 * Returns a runner on a loan. Subscribers hear of its commit with the outcome.
 * @param {any} dataSource
 * @param {Lender} lender
 */
function innerRunner(dataSource, lender, /** @type {any} */ outer) {
  const runner = outsideBranch(() => dataSource.createQueryRunner("master"));
  const { broadcaster } = runner;
  const broadcast = broadcaster.broadcast.bind(broadcaster);
  Object.assign(runner, { databaseConnection: lender.lend({ mustEnd: true }), data: { ...outer.data } });
  broadcaster.queryRunner = outer;
  broadcaster.broadcast = async (/** @type {string} */ event, /** @type {unknown[]} */ ...args) => {
    const hooks = loanOf(runner.databaseConnection)?.hooks;
    if (hooks && event === "BeforeTransactionCommit" && runner.transactionDepth === 1)
      reportOutcome(dataSource, outer, broadcast, hooks);
    return event === "AfterTransactionCommit" ? undefined : broadcast(event, ...args);
  };
  return runner;
}

/**
 * @param {any} dataSource
 * @param {any} runner
 * @param {(event: string) => Promise<void>} broadcast
 * @param {Hooks} hooks
 */
function reportOutcome(dataSource, runner, broadcast, hooks) {
  /** @param {string[]} events */
  const report = async (...events) => {
    // Subscribers know the transaction by its runner. The connection is gone, so they query through the pool.
    Object.assign(runner, { isTransactionActive: false, transactionDepth: 0, manager: dataSource.manager });
    for (const event of events) await broadcast(event);
  };
  hooks.afterCommit.push(() => report("AfterTransactionCommit"));
  hooks.afterAbort.push(() => report("BeforeTransactionRollback", "AfterTransactionRollback"));
}

/** The driver of PostgreSQL returns a connection together with its release. @param {any} dataSource */
function hookPool(dataSource) {
  const { driver } = dataSource;
  const [kind, library] = isMysql(dataSource) ? [MYSQL, driver.mysql] : [PG, driver.postgres];
  kind.watchPools(library?.Pool?.prototype);
  return hookOf(driver, kind, (hook) => {
    const obtain = driver.obtainMasterConnection.bind(driver);
    const take = async () => {
      const taken = await obtain();
      return isMysql(dataSource) ? leaseOf(taken) : { client: taken[0], release: taken[1] };
    };
    driver.obtainMasterConnection = () =>
      hook.borrow(take)?.then((client) => (isMysql(dataSource) ? client : [client, client.release])) ?? obtain();
  });
}

/** @param {any} dataSource @returns {Promise<RunnerLease>} */
async function lease(dataSource) {
  const runner = outsideBranch(() => dataSource.createQueryRunner("master"));
  const client = await runner.connect();
  const giveBack = runner.release.bind(runner);
  const release = (/** @type {boolean} */ isUnusable) => {
    if (!isMysql(dataSource)) {
      if (isUnusable) client.end().catch(ignore);
      return giveBack();
    }
    runner.isReleased = true; // its own release() would go to the guarded connection
    return isUnusable ? client.destroy() : client.release();
  };
  return { client, release, runner };
}

/** @param {any} dataSource @param {DriverControl} control @param {any} runner */
async function begin(dataSource, control, runner) {
  const { broadcaster } = runner;
  const broadcast = broadcaster.broadcast.bind(broadcaster);
  runner.databaseConnection = control.guarded;
  await runner.startTransaction();
  broadcaster.broadcast = async (/** @type {string} */ event, /** @type {unknown[]} */ ...args) =>
    OUTERMOST_EVENTS.test(event) ? undefined : broadcast(event, ...args);
  keepOpen(runner, control);
  const transaction = runner.manager.transaction.bind(runner.manager);
  runner.manager.transaction = (/** @type {unknown[]} */ ...args) => control.nesting.run(() => transaction(...args));
  control.beforeCommit = async () => {
    await broadcast("BeforeTransactionCommit");
    control.nesting.checkEnded(runner.transactionDepth > 1);
  };
  reportOutcome(dataSource, runner, broadcast, control.ormHooks);
  return runner.manager;
}

/** Lets the work end its savepoints, but neither the transaction nor the runner. @param {any} runner */
function keepOpen(runner, /** @type {DriverControl} */ { guard, lender }) {
  const start = runner.startTransaction.bind(runner);
  runner.startTransaction = async (/** @type {string | undefined} */ level) => {
    if (level) await lender.demandLevel(level);
    return start(level);
  };
  const [commit, rollback] = [runner.commitTransaction.bind(runner), runner.rollbackTransaction.bind(runner)];
  runner.commitTransaction = () => (runner.transactionDepth > 1 ? commit() : guard.commit());
  runner.rollbackTransaction = () => (runner.transactionDepth > 1 ? rollback() : guard.rollback());
  // destroy() releases runners until this list is empty. The pool then waits for the connection.
  runner.release = async () => {
    const connected = runner.driver.connectedQueryRunners;
    if (connected?.includes(runner)) connected.splice(connected.indexOf(runner), 1);
  };
}

/** @param {any} manager @param {string} sql @param {Value[]} values */
async function queryIn(manager, sql, values) {
  const [row = {}] = (await manager.query(sql, values)) ?? [];
  return Object.values(row)[0];
}

/** @param {any} manager @param {string} sql @param {Value[]} values */
async function queryInMysql({ queryRunner }, sql, values) {
  if (!queryRunner || queryRunner.isReleased) throw new Error("this is no open transaction of TypeORM");
  return MYSQL.queryValue(await queryRunner.connect(), sql, values);
}

/** @param {any} dataSource */
async function openOnMysql({ driver, options }) {
  if (driver.pool) return MYSQL.openBeside(driver.pool);
  const pool = driver.mysql.createPool(driver.createConnectionOptions(options, options.replication?.master ?? options));
  pool.end(ignore);
  return MYSQL.openBeside(pool);
}

/** @extends {DriverStore<any, RunnerLease>} @implements {Store<any>} */
class TypeOrmStore extends DriverStore {
  #dataSource;
  #hasMigratedAlone;

  /** @param {any} dataSource */
  constructor(dataSource) {
    const hooks = new PrivateHooks(HOOKS);
    super(isMysql(dataSource) ? MYSQL : PG, {
      hooks,
      lease: () => lease(dataSource),
      begin: (control, { runner }) =>
        begin(dataSource, control, runner ?? outsideBranch(() => dataSource.createQueryRunner("master"))),
      queryIn: isMysql(dataSource) ? queryInMysql : queryIn,
    });
    const { extra, poolSize, migrationsRun, synchronize } = dataSource.options;
    this.#dataSource = dataSource;
    addTraits(this, {
      isAutocommit: ({ queryRunner }) =>
        queryRunner
          ? !queryRunner.isTransactionActive &&
            (!queryRunner.databaseConnection || isPoolOrIdle(queryRunner.databaseConnection))
          : !findContext(({ store }) => store === this),
      borrowingHook: () => borrowingHook(dataSource.driver, dataSource.driver.master ?? dataSource.driver.pool),
      clientOf: ({ queryRunner }) => queryRunner.databaseConnection,
    });
    this.#hasMigratedAlone = dataSource.isInitialized && (migrationsRun || synchronize) && !attended.has(dataSource);
    this.connections = extra?.max ?? (extra?.connectionLimit || undefined) ?? poolSize ?? 10;
    joinBranches(dataSource);
    const { driver, options } = dataSource;
    if (options.type !== "postgres" && !isMysql(dataSource)) return; // other drivers may share one runner
    const queryRunner = driver.createQueryRunner("master");
    const kind = isMysql(dataSource) ? "mysqlDriver" : "postgresDriver";
    if (!hooks.inspect({ queryRunner, [kind]: driver })) return;
    hooks.probe(queryRunner);
    hookPool(dataSource).stores.set(this, false);
  }

  /** Also works before the data source is initialized. */
  async openConnection() {
    if (this.dialect === "mysql") return openOnMysql(this.#dataSource);
    const { driver, options } = this.#dataSource;
    if (driver.master) return PG.openBeside(driver.master);
    const pool = await driver.createPool(options, options.replication?.master ?? options);
    await pool.end();
    return PG.openBeside(pool);
  }

  check() {
    const { type } = this.#dataSource.options;
    if (type !== "postgres" && this.dialect !== "mysql") return { problem: otherDatabase(type) };
    return this.#hasMigratedAlone ? { warning: MIGRATES_UNATTENDED } : {};
  }

  /** @param {any} error */
  isConflict(error) {
    return error?.name === "OptimisticLockVersionMismatchError";
  }
}

/** @param {any} dataSource @param {ParticipantOptions} [options] */
function initializeWithRecovery(dataSource, options) {
  attended.add(dataSource);
  return withRecovery(new TypeOrmStore(dataSource), () => dataSource.initialize(), options);
}

module.exports = { TypeOrmStore, initializeWithRecovery };
