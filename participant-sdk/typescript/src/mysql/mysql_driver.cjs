// What the stores on the drivers mysql2 and mariadb have in common: a transaction whose handle is guarded.
const { EventEmitter } = require("../shared/builtins.cjs");
const { Control } = require("../shared/stores/driver_store.cjs");
const { asConnection, leaseFrom, openBeside, queryValue, send } = require("./mysql_connection.cjs");
const { mysqlEnding } = require("./mysql_statements.cjs");
const { MysqlTransaction } = require("./mysql_transaction.cjs");

/** @import { Driver, Lease } from "../shared/stores/driver_store.cjs" */
/** @import { Value } from "../index.cjs" */

/** A prepared statement would outlive the handle. */
function prepare() {
  throw new Error("the work must not call prepare(): use execute()");
}

class MysqlControl extends Control {
  #client;

  /** @param {any} client */
  constructor(client) {
    // The ORM's own BEGIN passes.
    super((sql) => (this.isBegun ? mysqlEnding(sql) : undefined));
    this.#client = client;
    this.mysql = new MysqlTransaction(client);
    if (client.promise) client.on("error", this.#break);
    /** @type {Record<string | symbol, unknown>} */
    const own = {
      query: this.#guardedCall.bind(this, "query"),
      execute: this.#guardedCall.bind(this, "execute"),
      prepare,
    };
    for (const name of ["release", "end", "close", "destroy"]) own[name] = this.giveUp;
    for (const name of ["reset", "changeUser"])
      own[name] = () => {
        throw this.guard.doom();
      };
    // The other methods of mysql2 must call those above. The methods of mariadb need its private fields.
    const original = (/** @type {any} */ member) => (client.promise ? member : (member?.bind?.(client) ?? member));
    this.guarded = new Proxy(client, {
      get: (_, name) => (Object.hasOwn(own, name) ? own[name] : original(client[name])),
    });
  }

  #break = () => (this.mysql.isBroken = true);

  /** Has three forms: with a callback, with a promise, and with events. @param {string} method @param {any[]} args */
  #guardedCall(method, ...args) {
    this.nesting.noteStatement();
    const callback = typeof args.at(-1) === "function" ? args.pop() : undefined;
    const sql = args[0]?.sql ?? args[0];
    if (!callback && this.#client.promise) return this.#stream(method, sql, args);
    const result = this.#send(method, sql, args);
    if (!callback) return result.then(([rows]) => rows);
    result.then(
      (results) => process.nextTick(callback, null, ...results),
      (error) => process.nextTick(callback, error),
    );
    return new EventEmitter(); // Sequelize expects the driver's command
  }

  /** @param {string} method @param {string} sql @param {unknown[]} args */
  async #send(method, sql, args) {
    if (!this.guard.admit(sql)) return [{ affectedRows: 0 }];
    return this.guard.track(this.mysql.run(sql, () => send(this.#client, method, args)));
  }

  /** @param {string} method @param {string} sql @param {unknown[]} args */
  #stream(method, sql, args) {
    if (!this.guard.admit(sql)) return new EventEmitter();
    this.mysql.check();
    return this.#client[method](...args).on(EventEmitter.errorMonitor, this.mysql.noteError.bind(this.mysql));
  }

  /** @param {string} sql @param {Value[]} values */
  query(sql, values) {
    return this.mysql.query(sql, values);
  }

  /** Sequelize rolls back after a deadlock, which must remain the cause. @param {() => boolean} [isExempt] */
  close(isExempt) {
    return super.close(isExempt).finally(() => this.mysql.check());
  }

  isolationLevel() {
    return this.mysql.isolationLevel();
  }

  isBroken() {
    return this.mysql.isBroken;
  }

  discard() {
    this.#break();
  }

  commit() {
    return this.mysql.commit();
  }

  rollBack() {
    return this.mysql.rollBack();
  }

  /** @param {Lease} lease */
  async release(lease) {
    const { isUnusable } = this.mysql;
    // Some pools close a connection only later, and it may hold locks until then.
    if (isUnusable) this.#client.destroy();
    else if (this.#client.promise) this.#client.removeListener("error", this.#break);
    await lease.release(isUnusable);
  }
}

/** @type {Driver} */
const MYSQL = { dialect: "mysql", Control: MysqlControl, asConnection, leaseFrom, openBeside, queryValue };

exports.MYSQL = MYSQL;
exports.MysqlControl = MysqlControl;
