// Decides what a pool hands out: a loan of the work's connection, a connection under a watch, or its own.
const { currentContext, findContext, isInBackground, outsideBranch } = require("../context.cjs");
const { installHarmless } = require("./borrowing.cjs");
const { EarlyLine } = require("./early_line.cjs");
const { lineOf } = require("./loan.cjs");
const { WatchedLine, currentWatch, databaseOf } = require("./watch.cjs");

/** @import { Driver, Lease } from "../stores/driver_store.cjs" */

/** @type {WeakMap<object, PoolHook>} */
const hooks = new WeakMap();

class PoolHook {
  /** The stores on the pool. True: in their parts every request to the pool joins. @type {WeakMap<object, boolean>} */
  stores = new WeakMap();
  #driver;

  /** @param {Driver} driver */
  constructor(driver) {
    this.#driver = driver;
  }

  /**
   * Returns undefined if the pool serves the request as it would without the library.
   * @param {() => Promise<Lease>} take gets a real connection
   * @returns {Promise<any> | undefined}
   */
  borrow(take) {
    const context = currentContext();
    if (!context) return undefined;
    const { block, lendsAll } = context;
    const chosen = (block?.loan ? undefined : block?.lender) ?? lendsAll;
    if (chosen?.store && this.stores.has(chosen.store)) return Promise.resolve(chosen.lend());
    const part = findContext(({ work }) => work?.isPart && work.store && this.stores.get(work.store))?.work;
    if (part && !isInBackground()) return Promise.resolve(part.lend());
    const [watch, { dialect, queryValue, standIn }] = [currentWatch(this.stores), this.#driver];
    if (!watch) return undefined;
    // A new socket, and the next user of the connection, must not inherit the context.
    const lease = async () => {
      await watch.ready;
      const { client, release } = await outsideBranch(take);
      return { client, release: (/** @type {boolean} */ isUnusable) => outsideBranch(() => release(isUnusable)) };
    };
    if (watch.part) return Promise.resolve(standIn(watch.part.client, new EarlyLine(watch.part, this.#driver, lease)));
    return lease().then(({ client, release }) => {
      const line = new WatchedLine(watch, dialect, {
        database: databaseOf(client),
        query: (sql) => queryValue(client, sql, []),
        release,
      });
      return standIn(client, line);
    });
  }
}

/** Returns the hook of a pool. @param {object} pool @param {Driver} driver @param {(hook: PoolHook) => void} install */
function hookOf(pool, driver, install) {
  const known = hooks.get(pool);
  if (known) return known;
  const hook = new PoolHook(driver);
  hooks.set(pool, hook);
  installHarmless(pool, () => install(hook));
  return hook;
}

/** Returns the prototype from which all pools of a driver inherit a method. @param {any} pool @param {string} method */
function classOf(pool, method) {
  while (Object.getPrototypeOf(pool)?.[method]) pool = Object.getPrototypeOf(pool);
  return pool;
}

/** Keeps a stand-in from going into the pool. @param {any} pool @param {string} method @param {boolean} isUnusable */
function hookReturn(pool, method, isUnusable) {
  const original = pool[method];
  pool[method] = function (/** @type {unknown} */ client) {
    const line = lineOf(client);
    if (line) return Promise.resolve(line.release(isUnusable));
    return currentContext() ? outsideBranch(() => original.call(this, client)) : original.call(this, client);
  };
}

/** Hooks a method that returns a promise. @param {any} pool @param {string} method @param {PoolHook} hook */
function hookTaking(pool, method, hook, /** @type {(...args: any[]) => Promise<Lease>} */ take) {
  const original = pool[method];
  pool[method] = function (/** @type {unknown[]} */ ...args) {
    return hook.borrow(() => take(...args)) ?? original.apply(this, args);
  };
}

exports.classOf = classOf;
exports.hookOf = hookOf;
exports.hookReturn = hookReturn;
exports.hookTaking = hookTaking;
