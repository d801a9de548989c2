// What the application takes for a connection of its own, and the transaction that it has there.
const { deferred, ignore } = require("../waiting.cjs");

/** @import { Hooks } from "../../index.cjs" */
/** @import { Lender } from "./lender.cjs" */
/** @import { Level } from "./statement.cjs" */

/**
 * One statement on its way to the driver.
 * @typedef {object} Order
 * @property {string} sql
 * @property {unknown} [values]
 * @property {boolean} [isCursor] send() does not wait for the rows
 * @property {(verdict?: () => void, other?: any) => PromiseLike<any>} send the verdict may throw in place of a result.
 *   `other` is a connection that runs the statement instead of the one behind the stand-in
 * @property {(command: string) => unknown} skip returns the driver's result for a statement that is not sent
 */
/**
 * What stands behind a stand-in for a connection.
 * @typedef {object} Line
 * @property {(order: Order) => Promise<any>} run
 * @property {(isUnusable?: unknown) => unknown} release
 */

/** @type {WeakMap<object, Line>} */
const lines = new WeakMap();

/** A transaction of the application, or a bare statement. */
class Inner {
  /** @type {Level | undefined} */
  level;
  isReadOnly = false;
  /** It has its turn on the real transaction. */
  isEntered = false;
  /** Is fulfilled when it gives up its turn. */
  left = deferred();
  /** None if its rollback is a real one. @type {string | undefined} */
  savepoint;
  hasRead = false;
  hasWritten = false;
  hasLocked = false;
  /** Only the database knows whether it has written. */
  isUnsure = false;
  /** The server takes no statement of it but a rollback. */
  hasFailed = false;
  hasSavepoints = false;
  hasLostSnapshot = false;
  /** Its rollback would undo a write of another transaction. */
  hasForeignWrites = false;
  /** Another transaction has waited for it in vain. */
  isShared = false;
  /** Its commit runs deferred constraints, and restores settings. */
  endsSettings = false;

  /** @param {Loan} loan @param {"block" | "bare" | "handle"} kind "handle": a statement that ends nothing */
  constructor(loan, kind) {
    this.loan = loan;
    this.kind = kind;
  }
}

/** @implements {Line} */
class Loan {
  /** @type {Inner | undefined} */
  inner;
  /** MySQL sets the mode of a transaction before its BEGIN. @type {{ level?: Level, isReadOnly?: boolean }} */
  nextMode = {};
  /** The ORM's hooks for the open transaction. After its commit they wait for the outcome. @type {Hooks} */
  hooks = { afterCommit: [], afterAbort: [] };
  /** Its statements run one after the other, as on a real connection. @type {Promise<unknown>} */
  queue = Promise.resolve();

  /**
   * @param {Lender} lender
   * @param {object} traits
   * @param {boolean} [traits.isMarked] its transaction has a callback, and so a Block
   * @param {boolean | undefined} [traits.adopts]
   * @param {boolean} [traits.mustEnd] even a reader that stays open fails the work
   */
  constructor(lender, traits) {
    this.lender = lender;
    this.traits = traits;
  }

  /** @param {Order} order */
  run(order) {
    return this.lender.run(this, order);
  }

  /** A connection that is closed rolls its transaction back. @param {unknown} [isUnusable] */
  release(isUnusable) {
    if (isUnusable) this.run({ sql: "ROLLBACK", send: async () => {}, skip: ignore }).catch(ignore);
  }
}

/** @template {object} T @param {T} standIn @param {Line} line */
const register = (standIn, line) => (lines.set(standIn, line), standIn);

/** @param {any} client */
const lineOf = (client) => lines.get(client);

/** @param {any} client */
function loanOf(client) {
  const line = lines.get(client);
  return line instanceof Loan ? line : undefined;
}

exports.Inner = Inner;
exports.Loan = Loan;
exports.lineOf = lineOf;
exports.loanOf = loanOf;
exports.register = register;
