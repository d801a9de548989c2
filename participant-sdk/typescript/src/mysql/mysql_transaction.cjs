// One transaction on MySQL or MariaDB. The ORM begins it as a local one, and the library may replace that by XA.
const { Refused } = require("../shared/errors.cjs");
const { isReadOnly, serverError } = require("../shared/failures.cjs");
const { ignore } = require("../shared/waiting.cjs");
const { queryRows, queryValue, send, showsNoTransaction } = require("./mysql_connection.cjs");
const { mayWrite } = require("./mysql_statements.cjs");

/** @import { Explanation, Value } from "../index.cjs" */

// A deadlock, a changed record and a full lock table roll the whole transaction back. A lock time-out may do so.
const ROLLED_BACK = [1020, 1206, 1213];
const LOCK_TIMEOUT = 1205;
const OUT_OF_RANGE = 1690;
const FAILS_IF_READ_ONLY = "SELECT EXP(IF(CONCAT(@@read_only) IN ('0', 'OFF'), 0, 1000))";
const ENDED = "the work has ended its transaction: it must neither commit nor roll back, even in a procedure";
const WROTE_EARLY = "on MySQL nothing may write in the transaction before the function: move that write into it";

class MysqlTransaction {
  /** The connection is lost, or may still be inside the transaction. */
  isBroken = false;
  /** XA PREPARE or a commit was sent. */
  hasSentEnding = false;
  /** The isolation level that the ORM has set for this transaction. @type {string | undefined} */
  level;
  /** The ORM's BEGIN was put off, and the next statement needs it. */
  owesBegin = false;
  #isReadOnly = false;
  #hasWritten = false;
  #isEnded = false;
  #limitsIdleTime = false;
  #followsStatus = false;
  /** The id of the XA transaction that this connection is in. @type {string | undefined} */
  #id;
  /** The error with which the server has rolled the transaction back. @type {unknown} */
  #loss;
  /** @type {Promise<unknown>} */
  #queue = Promise.resolve();
  #client;
  #explain;

  /** @param {any} client @param {(error: unknown) => Explanation | undefined} [explain] */
  constructor(client, explain = serverError) {
    this.#client = client;
    this.#explain = explain;
  }

  /** The pool must not hand the connection out again. */
  get isUnusable() {
    return this.isBroken || this.#isReadOnly;
  }

  /** The server has rolled the transaction back. */
  get isLost() {
    return this.#loss !== undefined;
  }

  /** Throws if a statement would run outside the transaction. */
  check() {
    if (this.#loss) throw this.#loss;
    if (this.#isEnded) throw new Error("the transaction has ended, so it takes no more statements");
  }

  /**
   * Stops all statements once the server's status shows that the transaction has ended. Without XA, a procedure or
   * dynamic SQL can end it, and further statements would commit by themselves.
   */
  followStatus() {
    this.#followsStatus = !this.#id;
  }

  /**
   * Sends a statement after the earlier ones. In the driver's own queue it would commit by itself after a deadlock.
   * @template T
   * @param {string} sql
   * @param {() => Promise<T>} task
   */
  run(sql, task) {
    this.level ??= /^SET TRANSACTION ISOLATION LEVEL ([A-Z ]+)/i.exec(sql)?.[1]?.toUpperCase();
    this.#hasWritten ||= mayWrite(sql);
    const result = this.#queue.then(async () => {
      this.check();
      if (this.owesBegin) await this.#sendOrBreak("START TRANSACTION").finally(() => (this.owesBegin = false));
      const answer = await task().catch((error) => this.noteError(error).then(() => Promise.reject(error)));
      if (this.#hasLeft(answer)) this.#loss ??= new Error(ENDED);
      return answer;
    });
    this.#queue = result.catch(ignore);
    return result;
  }

  /** @param {unknown} error of a statement */
  async noteError(error) {
    const known = this.#explain(error);
    this.#isReadOnly ||= isReadOnly(known);
    const endsAtTimeout = () => queryValue(this.#client, "SELECT @@innodb_rollback_on_timeout").then(Number, () => 1);
    if (ROLLED_BACK.includes(known?.errno ?? 0) || (known?.errno === LOCK_TIMEOUT && (await endsAtTimeout())))
      this.#loss ??= error;
    else if (known && this.#followsStatus && !this.#isEnded) {
      // An error carries no status, so another statement must fetch it.
      if (await send(this.#client, "query", ["DO 0"]).then(this.#hasLeft, () => true)) this.#loss ??= error;
    }
  }

  #hasLeft = (/** @type {unknown} */ answer) =>
    this.#followsStatus && !this.#isEnded && showsNoTransaction(this.#client, answer);

  /** @param {string} sql @param {Value[]} [values] */
  query(sql, values) {
    return this.run(sql, () => queryValue(this.#client, sql, values));
  }

  /** @param {string} sql */
  rows(sql) {
    return this.run(sql, () => queryRows(this.#client, sql));
  }

  async isolationLevel() {
    const sql = "SHOW VARIABLES WHERE variable_name IN ('transaction_isolation', 'tx_isolation')";
    return this.level ?? (await this.rows(sql))[0]?.[1].replace("-", " ");
  }

  /** Ends the ORM's empty transaction, in which XA START would fail. */
  async leaveLocal() {
    if (this.#hasWritten) throw new Refused(WROTE_EARLY);
    if (this.owesBegin) this.owesBegin = false;
    else await this.query("ROLLBACK");
  }

  /** Replaces the ORM's empty transaction. @param {string} level */
  async beginAt(level) {
    await this.leaveLocal();
    this.level = level;
    await this.query(`SET TRANSACTION ISOLATION LEVEL ${level}`);
    await this.query("START TRANSACTION");
  }

  /** Rolls the XA transaction back, also after a deadlock, and begins it anew. @param {string | undefined} level */
  async restartXa(level, /** @type {string[]} */ statements) {
    const id = this.#id;
    this.#loss = undefined;
    await this.query(`XA END ${id}`).catch(ignore);
    await this.query(`XA ROLLBACK ${id}`);
    [this.#id, this.#loss, this.level] = [undefined, undefined, level];
    await this.startXa(statements);
  }

  /** @param {string[]} statements one of them is XA START */
  async startXa(statements) {
    if (this.level) await this.query(`SET TRANSACTION ISOLATION LEVEL ${this.level}`);
    for (const sql of statements) {
      await this.query(sql);
      this.#id ??= /^XA START (.*)/.exec(sql)?.[1];
    }
  }

  /** Makes the server end the session if it stays idle for so long. @param {number} milliseconds */
  async limitIdleTime(milliseconds) {
    const keep = this.#limitsIdleTime ? "" : "@concordat_idle = @@SESSION.wait_timeout, ";
    await this.query(`SET ${keep}SESSION wait_timeout = ${Math.ceil(milliseconds / 1000)}`);
    this.#limitsIdleTime = true;
  }

  /** A read-only server still prepares, and its successor may never learn of that. So a check surrounds it. */
  async prepare() {
    try {
      await this.#end(FAILS_IF_READ_ONLY, `XA PREPARE ${this.#id}`, FAILS_IF_READ_ONLY);
    } catch (error) {
      if (!this.hasSentEnding || this.#explain(error)?.errno !== OUT_OF_RANGE) throw error;
      const readOnly = new Error("the server is read-only: connect to the primary");
      throw Object.assign(readOnly, { errno: 1290, sqlState: "HY000" });
    }
  }

  commit() {
    return this.#end(this.#id ? `XA COMMIT ${this.#id} ONE PHASE` : "COMMIT");
  }

  /** @param {string[]} statements */
  async #end(...statements) {
    if (this.#id) await this.query(`XA END ${this.#id}`);
    await this.run(statements.join("; "), async () => {
      this.hasSentEnding = this.#isEnded = true;
      for (const sql of statements) await this.#sendOrBreak(sql);
    });
  }

  /** Never rejects. After prepare() or commit() it only restores the session. */
  async rollBack() {
    const wasEnded = this.#isEnded;
    this.#isEnded = true;
    await this.#queue;
    const id = this.#id;
    if (id && !wasEnded) await queryRows(this.#client, `XA END ${id}`).catch(ignore);
    if (!wasEnded) await this.#sendOrBreak(id ? `XA ROLLBACK ${id}` : "ROLLBACK").catch(ignore);
    if (this.#limitsIdleTime && !this.isBroken)
      await this.#sendOrBreak("SET SESSION wait_timeout = @concordat_idle").catch(ignore);
  }

  /** @param {string} sql */
  async #sendOrBreak(sql) {
    try {
      await queryRows(this.#client, sql);
    } catch (error) {
      this.isBroken = true;
      throw error;
    }
  }
}

exports.FAILS_IF_READ_ONLY = FAILS_IF_READ_ONLY;
exports.MysqlTransaction = MysqlTransaction;
