// TypeORM and Sequelize turn a new transaction inside a function into a savepoint. The branch fails where a savepoint
// cannot do what the application expects of a transaction.
const { AsyncLocalStorage } = require("../builtins.cjs");

/** @import { DriverControl } from "./driver_store.cjs" */

/** @typedef {{ hasForeignStatements: boolean }} Nested */

const LEVELS = ["READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"];
const STILL_OPEN = "the function has ended while a nested transaction is still open: await it";
const OVERLAPS = "the rollback of a nested transaction has also undone other statements: run nothing beside it";

/**
 * The nested transactions around the running code.
 * @type {import("node:async_hooks").AsyncLocalStorage<Nested[]>}
 */
const enclosing = new AsyncLocalStorage();

class Nesting {
  /** @type {Set<Nested>} */
  #open = new Set();
  #control;

  /** @param {DriverControl} control */
  constructor(control) {
    this.#control = control;
  }

  /** Runs the ORM's method for a transaction with a callback. @template T @param {() => Promise<T>} transaction */
  async run(transaction) {
    const nested = { hasForeignStatements: false };
    this.#open.add(nested);
    try {
      return await enclosing.run([...(enclosing.getStore() ?? []), nested], transaction);
    } catch (error) {
      if (nested.hasForeignStatements) this.#control.guard.doom(new Error(OVERLAPS));
      throw error;
    } finally {
      this.#open.delete(nested);
    }
  }

  /** Notes a statement of the running code. */
  noteStatement() {
    for (const nested of this.#open) nested.hasForeignStatements ||= !enclosing.getStore()?.includes(nested);
  }

  /** A savepoint has the isolation level of its transaction, and the ORMs ignore another one. @param {string} wanted */
  async checkLevel(wanted) {
    const { guard } = this.#control;
    guard.admit();
    const level = String(await guard.track(this.#control.isolationLevel())).toUpperCase();
    if (LEVELS.indexOf(wanted) > LEVELS.indexOf(level))
      throw guard.doom(new Error(`a nested transaction asks for ${wanted}, but the branch runs at ${level}`));
  }

  /** Keeps half of a nested transaction from committing. @param {boolean} [isOpen] the ORM knows of one */
  checkEnded(isOpen = this.#open.size > 0) {
    if (isOpen) this.#control.guard.doom(new Error(STILL_OPEN));
  }
}

exports.Nesting = Nesting;
