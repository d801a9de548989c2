// Leads the application's queries and transactions into the running transaction.
const { currentContext, currentPart, findContext, runInContext, surroundings, within } = require("../context.cjs");
const { inBlock } = require("../lending/blocks.cjs");
const { checkIsolation, rankOf } = require("../lending/statement.cjs");
const { checkSpelling } = require("../options.cjs");
const { traitsOf } = require("./traits.cjs");

/** @import { Isolation, Store } from "../../index.cjs" */
/** @import { Context } from "../context.cjs" */

/** @param {Store<any>} store */
function contextOf(store) {
  const context = findContext((one) => one.store === store && one.tx);
  return /** @type {(Context & { store: Store<any> }) | undefined} */ (context);
}

/**
 * The running code is directly in a function or a part, so its transactions are inner ones.
 * @param {Context} context
 */
const isInWork = ({ lender, work }) => lender !== undefined && lender === work;

/** @type {typeof import("../../index.cjs").ambient} */
function ambient(store, database) {
  return new Proxy(database, {
    apply: (_, __, args) => (contextOf(store)?.tx ?? database)(...args),
    get(_, name) {
      const context = contextOf(store);
      const opener =
        context && traitsOf(store).openerOf?.(name, context.tx, isInWork(context) ? context.lender : undefined);
      if (opener)
        return (/** @type {unknown[]} */ ...args) =>
          name === "$extends" ? opener(...args) : inBlock({ lender: context.lender }, () => opener(...args));
      const primary = context && name === "$primary" && /** @type {any} */ (database).$primary;
      if (primary) return ambient(store, primary);
      const isInEndpoint = context && isInWork(context) && !context.lender?.isOne && !context.lender?.keepsHandle;
      const model = isInEndpoint && traitsOf(store).modelOf?.(name, context.tx);
      if (model) return model;
      // A client of pg has another connect() than its pool. A transaction of postgres.js 3 has no begin().
      const owner = name === "connect" || name === "getConnection" ? database : (context?.tx ?? database);
      const member = name === "begin" ? (owner.begin ?? owner.savepoint) : owner[name];
      if (typeof member !== "function" || name === "constructor") return member;
      return new Proxy(member, { apply: (_, __, args) => member.apply(owner, args) });
    },
  });
}

/**
 * Fails unless the open transaction has this level, or a stronger one.
 * @param {Context} context
 * @param {Isolation} wanted
 */
async function demandLevel({ store, tx, lender }, wanted) {
  if (lender) return lender.demandLevel(wanted);
  const level = /** @type {any} */ (await store?.query("SELECT current_setting($1)", ["transaction_isolation"], tx));
  if (rankOf(level) < rankOf(wanted)) throw new Error(`a nested transaction asks for ${wanted}, but runs at ${level}`);
}

/**
 * Runs the work in the open transaction. Its error fails a joined one.
 * @template T
 * @param {Context} context
 * @param {(tx: any) => T | PromiseLike<T>} work
 * @param {Isolation} [isolation]
 */
async function inOpenTransaction(context, work, isolation) {
  const task = async () => {
    if (isolation) await demandLevel(context, isolation);
    return work(context.tx);
  };
  return currentPart()?.nest(task) ?? task();
}

/**
 * @template T
 * @param {Store<any>} store
 * @param {(body: (tx: any) => Promise<void>) => Promise<unknown>} transaction
 * @param {(tx: any) => T | PromiseLike<T>} work
 * @param {Isolation | undefined} isolation
 */
async function inNewTransaction(store, transaction, work, isolation) {
  const { lenderOf, setLevel } = traitsOf(store);
  const { store: outer, branch, work: lender, block, watch, others, parts, background } = currentContext() ?? {};
  /** @type {any} */
  let result;
  await transaction(async (tx) => {
    if (isolation)
      await (setLevel?.(tx, isolation) ?? store.query(`SET TRANSACTION ISOLATION LEVEL ${isolation}`, [], tx));
    const kept = {
      branch: outer === store ? branch : undefined,
      work: lender,
      block,
      watch,
      others,
      parts,
      background,
    };
    result = await runInContext({ ...kept, store, tx, lender: lenderOf?.(tx) }, () => work(tx));
  });
  return /** @type {T} */ (result);
}

/**
 * @template T
 * @param {Store<any>} store
 * @param {(tx: any) => T | PromiseLike<T>} work
 * @param {{ isolation?: Isolation | undefined }} [options]
 * @returns {Promise<T>}
 */
async function withTransaction(store, work, options) {
  checkSpelling("transaction", options);
  const [context, isolation] = [contextOf(store), checkIsolation(options?.isolation)];
  if (!context) {
    const task = () => inNewTransaction(store, (body) => store.transaction(body), work, isolation);
    return currentContext()?.work ? inBlock({}, task) : task();
  }
  if (context !== currentContext())
    return within({ ...context, ...surroundings() }, () => withTransaction(store, work, options));
  const { inner } = traitsOf(store);
  if (!inner || !isInWork(context)) return inOpenTransaction(context, work, isolation);
  const task = () =>
    inBlock({ adopts: true }, () =>
      inNewTransaction(store, (body) => inner(context.lender?.lend(), body), work, isolation),
    );
  return currentPart()?.nest(task) ?? task();
}

exports.ambient = ambient;
exports.contextOf = contextOf;
exports.inOpenTransaction = inOpenTransaction;
exports.withTransaction = withTransaction;
