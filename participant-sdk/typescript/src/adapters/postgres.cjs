// A store on postgres.js.
const { PgReal } = require("../postgres/pg_real.cjs");
const { CancelledWaits } = require("../postgres/standby.cjs");
const { PING, transactionEnding } = require("../postgres/statements.cjs");
const { currentContext } = require("../shared/context.cjs");
const { serverError, showsLoss } = require("../shared/failures.cjs");
const { Lender } = require("../shared/lending/lender.cjs");
const { loanOf, register } = require("../shared/lending/loan.cjs");
const { NOT_THE_WORK } = require("../shared/stores/driver_store.cjs");
const { Guard } = require("../shared/stores/guard.cjs");
const { PRIVATE_HOOKS, PrivateHooks } = require("../shared/stores/private_hooks.cjs");
const { addTraits } = require("../shared/stores/traits.cjs");
const { ignore } = require("../shared/waiting.cjs");
const { beginOn, handleOn, hidden, watchClient } = require("./postgres_handles.cjs");

/** @import { Loan } from "../shared/lending/loan.cjs" */
/** @import { Connection, Store, Value } from "../index.cjs" */

const HOOKS = {
  tested: "postgres 3.4 and 4.4",
  members: {
    sql: ["options.shared"],
    query: ["handler()", "resolve()", "reject()", "handle()", "strings", "args"],
    batch: ["handler()", "parts"],
  },
};

const DEFAULT_CONNECT_SECONDS = 30;
const LOST = ["CONNECTION_CLOSED", "CONNECTION_ENDED", "CONNECTION_DESTROYED", "CONNECT_TIMEOUT"];

/** Rows as arrays escape the application's transformations. @param {any} sql @param {string} text */
const queryValue = async (sql, text, /** @type {Value[]} */ values) =>
  (await sql.unsafe(text, values).values())[0]?.[0];

/** With several hosts, the second one must get its turn before the wait for a connection ends. @param {any} options */
const findingPrimary = ({ host, target_session_attrs, connect_timeout }) =>
  host?.length > 1 && {
    target_session_attrs: target_session_attrs ?? "read-write",
    connect_timeout: connect_timeout === DEFAULT_CONNECT_SECONDS ? 2 : connect_timeout,
  };

/** Controls one transaction, or a further request in it. */
class PostgresControl {
  /** @type {PgReal} */
  real;
  /** @type {Lender} */
  lender;
  /** @type {PostgresControl} */
  #first;
  #isBroken = false;
  /** @type {unknown} */
  #thrown;
  /** The driver's own handle. @type {any} */
  #sql;

  /** @param {PostgresControl} [first] of the part that this one continues */
  constructor(first) {
    this.#first = first ?? this;
    this.real = first?.real ?? new PgReal((text) => this.script(text));
    this.lender = new Lender(this.real, new Guard(transactionEnding), (loan) => register({ sql: this.#sql }, loan));
    if (first) this.lender.follow(first.lender);
  }

  get client() {
    return this.#sql;
  }

  /** Runs a further request. @param {(tx: any) => Promise<void>} work */
  async continue(work) {
    if (this.isBroken()) throw new Error("the connection is lost");
    await this.run(this.#first.#sql, work);
    throw new Error(NOT_THE_WORK);
  }

  /** Runs the work as the callback of begin(). @param {any} sql @param {(tx: any) => Promise<void>} work */
  async run(sql, work) {
    this.#sql = sql;
    try {
      const { root, guard } = this.lender;
      await work(handleOn(sql, root, { rollback: guard.rollback }));
      await this.close();
    } catch (error) {
      this.#thrown = error;
      await this.close().catch(ignore);
      throw error;
    } finally {
      // Version 3 ends the process if it sends the last statement on a closed connection. begin() has rejected by then.
      await new Promise((resolve) => setImmediate(() => this.#isBroken || resolve(undefined)));
    }
  }

  /** Notes the error of begin(), which rejects as soon as the connection closes. @param {unknown} error */
  fail(error) {
    this.#isBroken = error !== this.#thrown && showsLoss(serverError(error));
    this.lender.latest.close().catch(ignore);
  }

  /** @param {string} text @param {Value[]} values */
  async query(text, values) {
    if (this.isBroken()) throw new Error("the connection is lost");
    return queryValue(this.#sql, text, values);
  }

  /** Returns the value of the last of several statements. @param {string} text */
  async script(text) {
    if (this.isBroken()) throw new Error("the connection is lost");
    let value = await hidden(this.#sql.unsafe(text).values());
    while (Array.isArray(value)) value = value.at(-1);
    return value;
  }

  /** @param {() => boolean} [isExempt] */
  close(isExempt) {
    return this.lender.close(isExempt);
  }

  hasLateStatement() {
    return this.lender.guard.hasLateStatement;
  }

  isBroken() {
    return this.#first.#isBroken;
  }
}

/** @param {any} lent what a Lender has returned @param {any[]} args those of begin() */
const beginOnLoan = (lent, ...args) => beginOn(lent.sql, /** @type {Loan} */ (loanOf(lent)), args);

/** @implements {Store<any>} */
class PostgresStore {
  [PRIVATE_HOOKS] = new PrivateHooks(HOOKS);
  /** @type {WeakMap<object, PostgresControl>} */
  #controls = new WeakMap();
  #sql;

  /** @param {any} sql */
  constructor(sql) {
    if (typeof sql?.begin !== "function" || !sql.options)
      throw new TypeError("PostgresStore needs what postgres() returns: this library works only with PostgreSQL");
    this.#sql = sql;
    this.connections = sql.options.max;
    addTraits(this, {
      hidesWarnings: true,
      // A single connection may be in a transaction that the application has begun with SQL.
      isAutocommit: (tx) => !tx.savepoint && (tx.release || sql.options.max <= 1 ? undefined : true),
      commitsOrFails: (tx) => this.#controls.has(tx),
      isBroken: (tx) => this.control(tx)?.isBroken?.(),
      savepoint: (tx, task) => tx.savepoint(task),
      lenderOf: (tx) => this.#controls.get(tx)?.lender,
      inner: (lent, work) => beginOnLoan(lent, work),
      openerOf: (name, _, lender) =>
        lender && name === "begin" ? (...args) => beginOnLoan(lender.lend(), ...args) : undefined,
    });
    const query = sql.unsafe(""); // is never awaited, so it does not run
    if (!this[PRIVATE_HOOKS].inspect({ sql, query })) return;
    if (sql.batch) this[PRIVATE_HOOKS].inspect({ batch: sql.batch([sql`SELECT 1`]) });
    watchClient(sql, query, this);
  }

  /** @param {(tx: any) => Promise<void>} work */
  async transaction(work) {
    await this[PRIVATE_HOOKS].demand();
    const control = new PostgresControl(this.#controls.get(currentContext()?.continues));
    control.lender.store = this;
    control.lender.database = this.#sql.options.database;
    const controlled = (/** @type {any} */ tx) => {
      this.#controls.set(tx, control);
      return work(tx);
    };
    if (control.lender.isFurther) return control.continue(controlled);
    try {
      await this.#sql.begin((/** @type {unknown} */ sql) => control.run(sql, controlled));
    } catch (error) {
      control.fail(error);
      throw error;
    }
  }

  /** @param {string} text @param {Value[]} values @param {any} [tx] */
  query(text, values, tx) {
    return queryValue(tx ?? this.#sql, text, values);
  }

  /** @param {any} tx */
  control(tx) {
    return this.#controls.get(tx);
  }

  /** @returns {Promise<Connection>} */
  async openConnection() {
    const { default: postgres } = await import("postgres");
    const [{ options }, waits] = [this.#sql, new CancelledWaits()];
    const onnotice = (/** @type {any} */ notice) => {
      waits.note(notice);
      if (options.onnotice) options.onnotice(notice);
    };
    const own = { max: 1, min: 0, shared: { ...options.shared, retries: 0 }, onnotice };
    const sql = postgres({ ...options, ...own, ...findingPrimary(options) });
    const connection = {
      query: (/** @type {string} */ text, /** @type {Value[]} */ values) =>
        waits.confirm(() => queryValue(sql, text, values)),
      close: () => sql.end({ timeout: 0 }),
    };
    // The driver connects for the first query. A failure must show here, where it proves that nothing was sent.
    await connection.query(PING, [""]).catch((error) => connection.close().then(() => Promise.reject(error)));
    return connection;
  }

  /** @param {any} error */
  explain(error) {
    return LOST.includes(error?.code) ? { sqlstate: "08006", message: error.message } : undefined;
  }
}

module.exports = { PostgresStore };
