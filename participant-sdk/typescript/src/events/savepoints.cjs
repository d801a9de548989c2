// Runs a task in the caller's transaction, so that its failure leaves nothing behind.
const { runInContext } = require("../shared/context.cjs");
const { traitsOf } = require("../shared/stores/traits.cjs");
const { ignore } = require("../shared/waiting.cjs");

/** @import { Store } from "../index.cjs" */

/** @typedef {import("../shared/context.cjs").Context & { store: Store<any> }} Context */

/** The last task of each context. Savepoints cannot overlap. @type {WeakMap<Context, Promise<unknown>>} */
const queues = new WeakMap();
let savepoints = 0; // on MySQL a savepoint replaces an older one with its name

/** @template T @param {Context} context @param {(tx: any) => Promise<T>} task */
async function withStatements({ store, tx }, task) {
  const savepoint = `SAVEPOINT concordat_inbox_${(savepoints += 1)}`;
  await store.query(savepoint, [], tx);
  try {
    const result = await task(tx);
    await store.query(`RELEASE ${savepoint}`, [], tx);
    return result;
  } catch (error) {
    await store.query(`ROLLBACK TO ${savepoint}`, [], tx).catch(ignore); // the whole transaction has ended
    throw error;
  }
}

/** @template T @param {Context} context @param {(tx: any) => Promise<T>} task @returns {Promise<T>} */
function inSavepoint(context, task) {
  const { savepoint, watch } = traitsOf(context.store);
  // The new context has its own queue, so a task can have savepoints too.
  const nested = (/** @type {unknown} */ tx) =>
    /** @type {Promise<T>} */ (runInContext({ ...context, tx }, () => task(tx)));
  const run = () => savepoint?.(context.tx, nested) ?? withStatements(context, nested);
  const result = Promise.resolve(queues.get(context)).then(() => watch?.(context.tx, run) ?? run());
  queues.set(context, result.catch(ignore));
  return result;
}

exports.inSavepoint = inSavepoint;
