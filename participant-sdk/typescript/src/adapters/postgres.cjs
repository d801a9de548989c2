// A store on postgres.js.
const { PING, transactionEnding } = require("../postgres/statements.cjs");
const { readFileSync } = require("../shared/builtins.cjs");
const { serverError, showsLoss } = require("../shared/failures.cjs");
const { Guard } = require("../shared/stores/guard.cjs");
const { PRIVATE_HOOKS, PrivateHooks } = require("../shared/stores/private_hooks.cjs");
const { addTraits } = require("../shared/stores/traits.cjs");
const { ignore } = require("../shared/waiting.cjs");

/** @import { Connection, Store, TransactionControl, Value } from "../index.cjs" */

const HOOKS = {
  tested: "postgres 3.4 and 4.3",
  members: {
    sql: ["options.shared"],
    query: ["handler()", "resolve()", "reject()", "strings", "args"],
    batch: ["handler()", "parts"],
  },
};

const LOST = ["CONNECTION_CLOSED", "CONNECTION_ENDED", "CONNECTION_DESTROYED", "CONNECT_TIMEOUT"];

/** Rows as arrays escape the application's transformations. @param {any} sql @param {string} text */
const queryValue = async (sql, text, /** @type {Value[]} */ values) =>
  (await sql.unsafe(text, values).values())[0]?.[0];

/** Returns the text of a query, with its fragments and the parts of a batch. @param {any} query @returns {string} */
function textOf(query) {
  if (query?.parts) return query.parts.map(textOf).join(";");
  if (!Array.isArray(query?.strings)) return " ";
  return query.strings
    .map((/** @type {string} */ part, /** @type {number} */ at) => part + textOf(query.args?.[at]))
    .join("");
}

/**
 * A query runs when it is awaited, so the guard checks it then.
 * @param {any} query
 * @param {Guard} guard
 * @param {() => string} [load] returns the text of a query that has none yet
 */
function guardQuery(query, guard, load) {
  const send = query?.handler;
  if (typeof send !== "function") return query;
  const check = () => {
    try {
      if (load) query.strings = [load()];
      return guard.admit(textOf(query)) ? send(query) : query.resolve([]);
    } catch (error) {
      return query.reject(error);
    }
  };
  query.handler = Object.assign(check, send);
  return query;
}

/**
 * Returns a handle whose queries pass the guard. The driver keeps them in order, so the ending waits for them.
 * @param {any} sql
 * @param {Guard} guard
 * @returns {any}
 */
function guardHandle(sql, guard, isOutermost = true) {
  /** @param {any} arg */
  const nested = (arg) =>
    typeof arg === "function" ? (/** @type {any} */ sql) => arg(guardHandle(sql, guard, false)) : arg;
  /** @type {Record<string, (...args: any[]) => unknown>} */
  const own = {};
  for (const name of ["unsafe", "batch"]) own[name] = (...args) => guardQuery(sql[name](...args), guard);
  own.file = (path, ...args) => {
    // The driver's handler for files would read the text after the check, and could send it after the ending.
    const query = Object.assign(sql.file(path, ...args), { handler: sql.unsafe("").handler });
    return guardQuery(query, guard, () => readFileSync(path, "utf8"));
  };
  for (const name of ["savepoint", "begin", "notify"])
    own[name] = async (...args) => guard.admit() && guard.track(sql[name](...args.map(nested)));
  own.prepare = () => {
    throw guard.doom();
  };
  if (isOutermost) own.rollback = guard.rollback;
  return new Proxy(sql, {
    apply: (_, __, args) => guardQuery(sql(...args), guard),
    get: (_, name) => (Object.hasOwn(own, name) && name in sql ? own[String(name)] : sql[name]),
  });
}

/** Controls one transaction. */
class PostgresControl {
  #guard = new Guard(transactionEnding);
  #isBroken = false;
  /** @type {unknown} */
  #thrown;
  /** The driver's own handle. @type {any} */
  #sql;

  /** Runs the work as the callback of begin(). @param {any} sql @param {(tx: any) => Promise<void>} work */
  async run(sql, work) {
    this.#sql = sql;
    try {
      await work(guardHandle(sql, this.#guard));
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
    this.close().catch(ignore);
  }

  /** @param {string} text @param {Value[]} values */
  async query(text, values) {
    if (this.#isBroken) throw new Error("the connection is lost");
    return queryValue(this.#sql, text, values);
  }

  /** @param {() => boolean} [isExempt] */
  close(isExempt) {
    return this.#guard.close(isExempt);
  }

  hasLateStatement() {
    return this.#guard.hasLateStatement;
  }

  isBroken() {
    return this.#isBroken;
  }
}

/** @implements {Store<any>} */
class PostgresStore {
  [PRIVATE_HOOKS] = new PrivateHooks(HOOKS);
  /** @type {WeakMap<object, TransactionControl>} */
  #controls = new WeakMap();
  #sql;

  /** @param {any} sql */
  constructor(sql) {
    if (typeof sql?.begin !== "function" || !sql.options)
      throw new TypeError("PostgresStore needs what postgres() returns: this library works only with PostgreSQL");
    this.#sql = sql;
    this.connections = sql.options.max;
    addTraits(this, {
      // A single connection may be in a transaction that the application has begun with SQL.
      isAutocommit: (tx) => !tx.savepoint && (tx.release || sql.options.max <= 1 ? undefined : true),
      commitsOrFails: (tx) => this.#controls.has(tx),
      isBroken: (tx) => this.control(tx)?.isBroken?.(),
      savepoint: (tx, task) => tx.savepoint(task),
    });
    const query = sql.unsafe(""); // is never awaited, so it does not run
    if (this[PRIVATE_HOOKS].inspect({ sql, query }) && sql.batch)
      this[PRIVATE_HOOKS].inspect({ batch: sql.batch([sql`SELECT 1`]) });
  }

  /** @param {(tx: any) => Promise<void>} work */
  async transaction(work) {
    await this[PRIVATE_HOOKS].demand();
    const control = new PostgresControl();
    const controlled = (/** @type {any} */ tx) => {
      this.#controls.set(tx, control);
      return work(tx);
    };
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
    const own = { max: 1, min: 0, shared: { ...this.#sql.options.shared, retries: 0 } };
    const sql = postgres({ ...this.#sql.options, ...own });
    const connection = {
      query: (/** @type {string} */ text, /** @type {Value[]} */ values) => queryValue(sql, text, values),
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
