// The branch and the transaction that the running code belongs to.
const { AsyncLocalStorage } = require("./builtins.cjs");

/** @import { CurrentBranch, Store } from "../index.cjs" */
/** @import { Part } from "../joining/part.cjs" */
/** @import { CatalogSource } from "../postgres/pg_real.cjs" */
/** @import { Block } from "./lending/blocks.cjs" */
/** @import { Lender } from "./lending/lender.cjs" */
/** @import { PartReader, Watch } from "./lending/watch.cjs" */

/**
 * @typedef {object} Context
 * @property {Store<any>} [store]
 * @property {any} [tx]
 * @property {CurrentBranch | undefined} [branch]
 * @property {Lender | undefined} [lender] of `tx`. Stores that the application has written have none
 * @property {Lender | undefined} [work] of the function or the part around the running code
 * @property {Block | undefined} [block]
 * @property {Lender} [lendsAll] serves each request to the pool
 * @property {Lender} [lendsBatches] serves the batches that extensions of Prisma begin
 * @property {"plain" | "locking"} [library] the statements are the library's own
 * @property {Watch | undefined} [watch] for connections from any pool
 * @property {PartReader[] | undefined} [parts] the open parts whose tickets the request has, before its handler
 * @property {Part | undefined} [background] code that outlives `work` waits for the outcome of this part
 * @property {boolean} [putsOffBegin] the store's transaction begins with the library's first statement
 * @property {{ catalog?: CatalogSource | undefined } | undefined} [mayStayOpen] that transaction may outlast its request
 * @property {any} [continues] the store's transaction is a further request of the part that has this handle
 * @property {Context[] | undefined} [others] of the parts in other databases around the running code
 */

/** @type {import("node:async_hooks").AsyncLocalStorage<Context | undefined>} */
const storage = new AsyncLocalStorage();

/**
 * Decides about outgoing calls. They belong to `part`. Without one they pass unchanged, unless `opened` counts running
 * transactions that an endpoint without the header has opened. In a participant's `handler`, only reads pass.
 * @typedef {{ part?: Part, opened?: number, handler?: { isWorking: boolean } }} Scope
 */

/** @type {import("node:async_hooks").AsyncLocalStorage<Scope | undefined>} */
const scopes = new AsyncLocalStorage();

const currentScope = () => scopes.getStore();

const currentPart = () => currentScope()?.part;

/** @template T @param {Scope | undefined} scope @param {() => T} task */
const runInScope = (scope, task) => scopes.run(scope, task);

const currentContext = () => storage.getStore();

/** Tells whether the running code has outlived its handler. A time limit closes the guard while the handler runs. */
function isInBackground() {
  const { background, work } = currentContext() ?? {};
  return background?.isClosed === true && work?.guard.isClosed === true;
}

/** Searches the current context, and then those of other databases. @param {(context: Context) => unknown} fits */
function findContext(fits) {
  const context = currentContext();
  // A task that outlives its handler has left the transaction, but may have begun one of its own.
  if (context?.background && context.lender === context.work && isInBackground()) return undefined;
  return context && (fits(context) ? context : context.others?.find(fits));
}

/** Returns what the work in another database inherits, so that the enclosing ones stay in reach. */
function surroundings() {
  const context = currentContext();
  return { block: context?.block, others: context ? [context, ...(context.others ?? [])] : [] };
}

/** @template T @param {Context} context @param {() => T} task */
const within = (context, task) => storage.run(context, task);

/** Awaits inside the context, because ORMs return lazy queries. @param {Context} context @param {() => any} task */
const runInContext = (context, task) => storage.run(context, async () => await task());

/** @type {typeof import("../index.cjs").outsideBranch} */
const outsideBranch = (task) =>
  storage.run(undefined, () => (currentPart() || currentScope()?.handler ? runInScope(undefined, task) : task()));

/** @type {typeof import("../index.cjs").outsideTransaction} */
const outsideTransaction = (task) => outsideBranch(() => runInScope({}, async () => await task()));

/** @type {typeof import("../index.cjs").currentXid} */
const currentXid = () => (currentPart() ?? currentContext()?.branch)?.xid;

/** @type {typeof import("../index.cjs").currentBranch} */
function currentBranch() {
  const branch = currentContext()?.branch;
  if (!branch) throw new Error("currentBranch() was called outside the function of a participant");
  return branch;
}

/** @type {typeof import("../index.cjs").currentTransaction} */
function currentTransaction(store) {
  const context = findContext((one) => one.store === store);
  context?.lender?.keepHandle();
  return context?.tx;
}

exports.currentBranch = currentBranch;
exports.currentContext = currentContext;
exports.currentPart = currentPart;
exports.currentScope = currentScope;
exports.currentTransaction = currentTransaction;
exports.currentXid = currentXid;
exports.findContext = findContext;
exports.isInBackground = isInBackground;
exports.outsideBranch = outsideBranch;
exports.outsideTransaction = outsideTransaction;
exports.runInContext = runInContext;
exports.runInScope = runInScope;
exports.surroundings = surroundings;
exports.within = within;
