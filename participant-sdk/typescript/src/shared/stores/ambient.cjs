// Leads the application's queries into the running transaction, and stops those that would bypass a joined one.
const { currentContext, currentPart, currentTransaction, runInContext } = require("../context.cjs");

const BYPASS =
  "this query would bypass the joined transaction: use ambient() or withTransaction(), or else outsideTransaction()";

/** The stores on each pool or client. @type {WeakMap<object, WeakSet<object>>} */
const storesOn = new WeakMap();

/**
 * Makes a method that takes a connection from the pool fail in joined work on this store.
 * @param {object} store
 * @param {any} pool
 * @param {string} method returns a promise, or takes a callback. The store has checked that it exists.
 * @param {(receiver: any, tx: any) => boolean} [isOwn] tells whether the call uses the transaction after all
 */
function forbidInParts(store, pool, method, isOwn) {
  const original = pool[method];
  if (storesOn.get(pool)?.add(store)) return;
  const stores = new WeakSet([store]);
  storesOn.set(pool, stores);
  pool[method] = function (/** @type {any[]} */ ...args) {
    const [part, context] = [currentPart(), currentContext()];
    if (!part || !context || !stores.has(context.store) || isOwn?.(this, context.tx)) return original.apply(this, args);
    part.fail(BYPASS);
    const error = new Error(BYPASS);
    return typeof args[0] === "function" ? process.nextTick(args[0], error) : Promise.reject(error);
  };
}

/** @type {typeof import("../../index.cjs").ambient} */
function ambient(store, database) {
  const current = () => currentTransaction(store) ?? database;
  return new Proxy(database, {
    apply: (_, __, args) => current()(...args),
    get(_, name) {
      // A client of pg has another connect() than its pool. A transaction of postgres.js 3 has no begin().
      const owner = name === "connect" || name === "getConnection" ? database : current();
      const member = name === "begin" ? (owner.begin ?? owner.savepoint) : owner[name];
      if (typeof member !== "function" || name === "constructor") return member;
      return new Proxy(member, { apply: (_, __, args) => member.apply(owner, args) });
    },
  });
}

/** @type {typeof import("../../index.cjs").withTransaction} */
async function withTransaction(store, work) {
  const [open, part] = [currentTransaction(store), currentPart()];
  if (open) return part ? part.nest(() => work(open)) : work(open);
  /** @type {any} */
  let result;
  await store.transaction(async (tx) => void (await (result = runInContext({ store, tx }, () => work(tx)))));
  return result;
}

exports.ambient = ambient;
exports.forbidInParts = forbidInParts;
exports.withTransaction = withTransaction;
