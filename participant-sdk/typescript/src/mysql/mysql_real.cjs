// The SQL with which a Lender runs the application's transactions inside the real one, on MySQL and MariaDB.
// PgReal describes the methods.
const { tokensOf } = require("../shared/lending/statement.cjs");

/** @import { Inner } from "../shared/lending/loan.cjs" */
/** @import { Level, Statement } from "../shared/lending/statement.cjs" */
/** @import { MysqlTransaction } from "./mysql_transaction.cjs" */

/** @typedef {{ part: string, begin: string[], lock: string | null, level: Level, misses_write: boolean }} Opened */

const COUNTERS = `SHOW SESSION STATUS WHERE Variable_name IN ('Com_insert', 'Com_insert_select', 'Com_update',
  'Com_update_multi', 'Com_delete', 'Com_delete_multi', 'Com_replace', 'Com_replace_select', 'Com_load')`;
const WRITING_FUNCTIONS = `SELECT LOWER(routine_name) FROM information_schema.routines
  WHERE routine_type = 'FUNCTION' AND sql_data_access NOT IN ('NO SQL', 'READS SQL DATA')`;

class MysqlReal {
  dialect = /** @type {const} */ ("mysql");
  lowestRank = 0;
  hasHiddenSetting = false;
  /** @type {string[] | undefined} */
  #writingFunctions;
  /** What concordat_open_part() has returned. @type {Opened | undefined} */
  opened;
  /** The counters before the first statement that may have written without showing it. @type {number | undefined} */
  #first;
  /** The same for each inner transaction that has its turn. @type {WeakMap<Inner, number | undefined>} */
  #counts = new WeakMap();
  #transaction;

  /** @param {MysqlTransaction} transaction */
  constructor(transaction) {
    this.#transaction = transaction;
  }

  get openedLevel() {
    return this.opened && /** @type {Level} */ (this.#transaction.level?.toLowerCase() ?? this.opened.level);
  }

  async changes() {
    return (await this.#transaction.rows(COUNTERS)).reduce((sum, [, value]) => sum + Number(value), 0);
  }

  /** @param {Inner} inner @param {Statement} [statement] @param {boolean} [needsCount] the part has shown no write */
  async before(inner, statement, needsCount = false) {
    if (!this.#counts.has(inner)) {
      this.#counts.set(inner, undefined);
      if (inner.savepoint) await this.#transaction.query(`SAVEPOINT ${inner.savepoint}`);
    }
    // A lock makes a step, except in a GET.
    const isUnsure = statement?.effect === "unknown" || (statement?.effect === "locks" && this.opened?.lock);
    if (!isUnsure || inner.hasWritten) return;
    const isFirstOfInner = inner.kind === "block" && !inner.hasLocked && this.#counts.get(inner) === undefined;
    if (!isFirstOfInner && !(needsCount && this.#first === undefined)) return;
    const count = await this.changes();
    this.#first ??= count;
    if (isFirstOfInner) this.#counts.set(inner, count);
  }

  keep() {}

  /** No setting of MySQL ends with a transaction. */
  async remember() {}

  /** @param {number} milliseconds */
  endRequest(milliseconds) {
    return this.#transaction.limitIdleTime(milliseconds);
  }

  /**
   * MySQL cannot make one statement read-only, and a rollback to a savepoint keeps the row locks, for which a second
   * run would wait. So a statement is not sent at all if it calls a stored function that may write.
   * @param {() => PromiseLike<unknown>} send
   * @param {string} sql
   */
  async readOnly(send, sql) {
    for (const name of tokensOf(sql, "mysql").flatMap((tokens) => tokens.filter((_, at) => tokens[at + 1] === "("))) {
      this.#writingFunctions ??= (await this.#transaction.rows(WRITING_FUNCTIONS)).map(String);
      if (this.#writingFunctions.includes(name.replaceAll("`", "").toLowerCase())) return undefined;
    }
    return { result: await this.#transaction.run("SELECT", async () => send()) };
  }

  async defaultLevel() {
    return /** @type {Opened} */ (this.opened).level;
  }

  /** The next savepoint replaces this one, because it has the same name. @param {Inner} inner */
  async commit(inner) {
    this.#counts.delete(inner);
  }

  /** @param {Inner} reader */
  suspend(reader) {
    return this.commit(reader);
  }

  /** @param {string} savepoint */
  async rollBackTo(savepoint) {
    await this.#transaction.query(`ROLLBACK TO SAVEPOINT ${savepoint}`);
  }

  /** @param {"commit" | "rollback"} ending @param {Level} level */
  async restart(ending, level) {
    const opened = /** @type {Opened} */ (this.opened);
    if (ending === "rollback") this.#first = undefined;
    await this.#transaction.restartXa(level === opened.level ? undefined : level.toUpperCase(), opened.begin);
  }

  async level() {
    return /** @type {Level} */ (String(await this.#transaction.isolationLevel()).toLowerCase());
  }

  async hasWritten() {
    return this.#first !== undefined && (await this.changes()) !== this.#first;
  }

  /** @param {Inner} inner */
  async hasWrittenIn(inner) {
    const count = this.#counts.get(inner);
    return count !== undefined && (await this.changes()) !== count;
  }

  isAbortedBy() {
    return this.#transaction.isLost;
  }

  isFinal() {
    return this.#transaction.isLost;
  }
}

exports.MysqlReal = MysqlReal;
