// What the stores on the drivers mysql2 and mariadb have in common: a transaction whose handle is guarded.
const { Lender } = require("../shared/lending/lender.cjs");
const { Control } = require("../shared/stores/driver_store.cjs");
const { asConnection, leaseFrom, openBeside, queryValue } = require("./mysql_connection.cjs");
const { hookPool, standIn, watchPools } = require("./mysql_lending.cjs");
const { MysqlReal } = require("./mysql_real.cjs");
const { mysqlEnding } = require("./mysql_statements.cjs");
const { MysqlTransaction } = require("./mysql_transaction.cjs");

/** @import { Loan } from "../shared/lending/loan.cjs" */
/** @import { Driver, Lease } from "../shared/stores/driver_store.cjs" */
/** @import { Isolation, Value } from "../index.cjs" */

/** A prepared statement would outlive the handle. */
function prepare() {
  throw new Error("the work must not call prepare(): use execute()");
}

class MysqlControl extends Control {
  #client;

  /** @param {any} client @param {MysqlControl} [first] of the part that this one continues */
  constructor(client, first) {
    /** @type {MysqlTransaction} */
    const mysql = first?.mysql ?? new MysqlTransaction(client);
    /** @type {MysqlReal} */
    const real = first?.real ?? new MysqlReal(mysql);
    super(
      (sql) => (this.isBegun ? mysqlEnding(sql) : undefined), // the ORM's own BEGIN passes
      (guard) => new Lender(real, guard, (loan) => this.#standIn(loan)),
    );
    this.#client = client;
    this.mysql = mysql;
    this.real = real;
    if (client.promise && !first) client.on("error", this.#break);
    const { giveUp } = this;
    this.guarded = this.#standIn(this.lender.root, { release: giveUp, end: giveUp, close: giveUp, destroy: giveUp });
  }

  get client() {
    return this.#client;
  }

  #break = () => (this.mysql.isBroken = true);

  /** @param {Loan} loan @param {object} [own] */
  #standIn(loan, own) {
    const refuse = () => {
      throw this.guard.doom();
    };
    const members = { prepare, reset: refuse, changeUser: refuse, ...own };
    return standIn(this.#client, loan, { transmit: this.#transmit, members });
  }

  /** @param {string} sql @param {() => Promise<any[]>} task */
  #transmit = async (sql, task) => {
    this.nesting.noteStatement();
    if (!this.putsOff(sql)) return this.mysql.run(sql, task);
    this.mysql.owesBegin = true;
    return [{ affectedRows: 0 }];
  };

  /** @param {string} sql @param {Value[]} values */
  query(sql, values) {
    return this.mysql.query(sql, values);
  }

  /** Sequelize rolls back after a deadlock, which must remain the cause. @param {() => boolean} [isExempt] */
  close(isExempt) {
    return super.close(isExempt).finally(() => this.mysql.check());
  }

  /** @param {Isolation} level */
  setLevel(level) {
    return this.mysql.beginAt(level.toUpperCase());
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
const MYSQL = {
  dialect: "mysql",
  Control: MysqlControl,
  asConnection,
  leaseFrom,
  openBeside,
  queryValue,
  standIn,
  watchPools: (sample) => watchPools(sample, MYSQL),
};

/** @param {any} pool of mysql2 */
const hookMysqlPool = (pool) => (MYSQL.watchPools(pool), hookPool(pool, MYSQL));

exports.MYSQL = MYSQL;
exports.MysqlControl = MysqlControl;
exports.hookMysqlPool = hookMysqlPool;
