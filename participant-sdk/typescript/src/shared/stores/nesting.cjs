// Savepoints on one handle share its connection, so the driver cannot keep their statements apart. The transaction
// fails if the rollback of one has undone another task's statement.
const { AsyncLocalStorage } = require("../builtins.cjs");
const { STILL_OPEN, UNDOES_OTHERS } = require("../lending/lender.cjs");

/** @import { Guard } from "./guard.cjs" */

/** @typedef {{ hasForeignStatements: boolean }} Nested */

/**
 * The nested transactions around the running code.
 * @type {import("node:async_hooks").AsyncLocalStorage<Nested[]>}
 */
const enclosing = new AsyncLocalStorage();

class Nesting {
  /** @type {Set<Nested>} */
  #open = new Set();
  #guard;

  /** @param {Guard} guard */
  constructor(guard) {
    this.#guard = guard;
  }

  /** Runs the ORM's method for a transaction with a callback. @template T @param {() => Promise<T>} transaction */
  async run(transaction) {
    const nested = { hasForeignStatements: false };
    this.#open.add(nested);
    try {
      return await enclosing.run([...(enclosing.getStore() ?? []), nested], transaction);
    } catch (error) {
      if (nested.hasForeignStatements) this.#guard.doom(new Error(UNDOES_OTHERS));
      throw error;
    } finally {
      this.#open.delete(nested);
    }
  }

  /** Notes a statement of the running code. */
  noteStatement() {
    for (const nested of this.#open) nested.hasForeignStatements ||= !enclosing.getStore()?.includes(nested);
  }

  /** Keeps half of a nested transaction from committing. @param {boolean} [isOpen] the ORM knows of one */
  checkEnded(isOpen = this.#open.size > 0) {
    if (isOpen) this.#guard.doom(new Error(STILL_OPEN));
  }
}

exports.Nesting = Nesting;
