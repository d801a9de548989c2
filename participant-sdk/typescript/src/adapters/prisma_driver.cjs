// Reaches the pools and the connections of @prisma/adapter-pg and @prisma/adapter-mariadb. A client hides the instance
// of its adapter, so the hooks are in the class.
const { asConnection, leaseOf } = require("../mysql/mysql_connection.cjs");
const { MYSQL } = require("../mysql/mysql_driver.cjs");
const { hookMariadbPool } = require("../mysql/mysql_lending.cjs");
const { PG, hookPgPool } = require("../postgres/pg_driver.cjs");
const { AsyncLocalStorage } = require("../shared/builtins.cjs");
const { currentContext } = require("../shared/context.cjs");
const { copyWith } = require("../shared/copies.cjs");
const { borrowingHook } = require("../shared/lending/borrowing.cjs");
const { addTraits } = require("../shared/stores/traits.cjs");
const { deferred, ignore } = require("../shared/waiting.cjs");

/** @import { DriverControl, Lease } from "../shared/stores/driver_store.cjs" */
/** @import { PrivateHooks } from "../shared/stores/private_hooks.cjs" */

/** @typedef {{ take?: ((driver: any, start: (driver: any) => Promise<any>) => Promise<any>) | undefined }} Receiver */

/** Takes over the transaction that Prisma starts. @type {import("node:async_hooks").AsyncLocalStorage<Receiver>} */
const receivers = new AsyncLocalStorage();
/** @type {WeakSet<object>} */
const watched = new WeakSet();

/** @param {any} driver an adapter's instance */
const hookPoolOf = ({ client, provider }) =>
  provider === "mysql" ? hookMariadbPool(client, MYSQL) : hookPgPool(client);

/** @param {any} shared the prototype of an adapter's instances */
function watchClass(shared) {
  if (watched.has(shared)) return;
  watched.add(shared);
  const { performIO, startTransaction } = shared;
  shared.performIO = function (/** @type {unknown} */ query) {
    if (currentContext()) hookPoolOf(this);
    return performIO.call(this, query);
  };
  shared.startTransaction = function (/** @type {unknown} */ level) {
    const receiver = receivers.getStore();
    const take = receiver?.take;
    if (take) receiver.take = undefined;
    if (take || currentContext()) hookPoolOf(this);
    return take ? take(this, (driver) => startTransaction.call(driver, level)) : startTransaction.call(this, level);
  };
}

/** An interactive transaction of Prisma on a guarded connection. The store ends it, and Prisma only hears of that. */
class Opening {
  /** @type {ReturnType<typeof deferred<Lease>>} */
  #lease = deferred();
  /** @type {ReturnType<typeof deferred<DriverControl>>} */
  #control = deferred();
  /** @type {ReturnType<typeof deferred<any>>} */
  #handle = deferred();
  #end = deferred();
  #isAbandoned = false;
  #store;

  /**
   * @param {object} store
   * @param {(callback: (tx: any) => Promise<void>) => Promise<unknown>} transaction calls $transaction()
   * @param {boolean} needsLease
   */
  constructor(store, transaction, needsLease) {
    this.#store = store;
    for (const { promise } of [this.#lease, this.#control, this.#handle, this.#end]) promise.catch(ignore);
    const run = (/** @type {unknown} */ tx) => {
      this.#handle.resolve(tx);
      return this.#end.promise;
    };
    /** @type {Receiver} */
    const receiver = { take: (driver, start) => this.#take(driver, start, needsLease) };
    receivers.run(receiver, transaction, run).catch((error) => {
      this.#isAbandoned = true;
      this.#lease.reject(error);
      this.#handle.reject(error);
    });
  }

  /** @param {any} driver @param {(driver: any) => Promise<any>} start @param {boolean} needsLease */
  async #take(driver, start, needsLease) {
    hookPoolOf(driver).stores.set(this.#store, true);
    if (needsLease) {
      const { client: pool, provider } = driver;
      addTraits(this.#store, { borrowingHook: () => borrowingHook(pool) });
      const taken = provider === "mysql" ? pool.getConnection().then(leaseOf) : PG.leaseFrom(pool);
      const lease = await taken.catch((/** @type {unknown} */ error) => driver.onError(error));
      if (this.#isAbandoned) this.#control.reject(await lease.release(false));
      this.#lease.resolve(lease);
    }
    const { guard, guarded } = await this.#control.promise;
    const connect = async () => guarded;
    const tx = await start(Object.create(driver, { client: { value: { connect, getConnection: connect } } }));
    const leave = async () => {
      guard.doom(); // has an effect only if Prisma ends the transaction early
      tx.cleanup?.();
    };
    return Object.assign(tx, { commit: leave, rollback: leave, options: { ...tx.options, usePhantomQuery: true } });
  }

  /** @returns {Promise<Lease & { opening: Opening }>} */
  async lease() {
    const { client, release } = await this.#lease.promise;
    const giveBack = (/** @type {boolean} */ isUnusable) => {
      this.#control.reject(new Error("the store has used the connection without a transaction"));
      return release(isUnusable);
    };
    return { client, release: giveBack, opening: this };
  }

  /** Returns the handle. @param {DriverControl} control */
  begin(control) {
    control.afterRelease = () =>
      control.isCommitted ? this.#end.resolve() : this.#end.reject(new Error("rolled back"));
    this.#control.resolve(control);
    return this.#handle.promise;
  }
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
    const session = new Session(copyWith(opts, { multipleStatements: true }));
    await session.connect();
    return asConnection(new sample.constructor(session));
  };
}

/**
 * Installs the hooks, and returns a function that opens a connection.
 * @param {any} client
 * @param {PrivateHooks} hooks
 */
async function inspectAdapter(client, hooks) {
  const { adapter } = client._engineConfig;
  const isMysql = adapter.provider === "mysql";
  if (isMysql) await client.$connect(); // with disposeExternalPool only the first connect() succeeds
  const driver = await (isMysql ? adapter : Object.assign(Object.create(adapter), { externalPool: null })).connect();
  try {
    if (hooks.inspect({ driver })) watchClass(Object.getPrototypeOf(driver));
    if (!isMysql) return () => PG.openBeside(adapter.externalPool ?? driver.underlyingDriver());
    return await connectorLike(driver.underlyingDriver(), hooks);
  } finally {
    await driver.dispose().catch(ignore);
  }
}

exports.Opening = Opening;
exports.inspectAdapter = inspectAdapter;
