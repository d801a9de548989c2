// What the stores on the driver pg have in common: connections, and a transaction whose handle is guarded.
const { promisify } = require("../shared/builtins.cjs");
const { isStalePlan, keepMessage, serverError } = require("../shared/failures.cjs");
const { Control } = require("../shared/stores/driver_store.cjs");
const { ignore, settlesWithin } = require("../shared/waiting.cjs");
const { BEGIN, COMMIT, ISOLATION_LEVEL, PING, ROLLBACK, transactionEnding } = require("./statements.cjs");

/** @import { Driver, Lease } from "../shared/stores/driver_store.cjs" */
/** @import { Connection, Value } from "../index.cjs" */

const LONGEST_RESET = 1000; // for the statements that listeners of "release" send

/** @param {any} result */
const firstValue = (result) => (result?.rows?.[0] ? Object.values(result.rows[0])[0] : undefined);

/** @param {any} client @param {string} sql @param {Value[]} values */
const queryValue = async (client, sql, values) => firstValue(await client.query(sql, values));

/** @type {WeakSet<object>} */
const watchedPools = new WeakSet();

/**
 * Without listeners Node.js ends the process when the server closes a connection. The query that needs it fails anyway,
 * and the pool makes a new one.
 * @param {any} pool of pg
 */
function outliveConnections(pool) {
  if (watchedPools.has(pool)) return;
  watchedPools.add(pool);
  pool.on("error", ignore);
  pool.on("acquire", (/** @type {any} */ client) => {
    if (!client.listeners("error").includes(ignore)) client.on("error", ignore);
  });
}

/** @param {any} pool of pg @returns {Promise<Lease>} */
async function leaseFrom(pool) {
  const client = await pool.connect();
  return { client, release: (isUnusable) => client.release(isUnusable) };
}

/** Wraps a connected client. While it is idle, it does not keep the process alive. @param {any} client */
function asConnection(client) {
  let isBroken = false;
  for (const event of ["error", "end"]) client.on(event, () => (isBroken = true));
  const stream = () => client.connection?.stream; // TLS replaces it
  /** @type {Connection} */
  const connection = {
    query(sql, values) {
      stream()?.ref?.();
      return queryValue(client, sql, values).finally(() => stream()?.unref?.());
    },
    isBroken: () => isBroken,
    close: async () => client.end(),
  };
  return connection;
}

/**
 * Tells the listeners of a pool about each use of a connection. They may make settings, and reset them.
 * @param {any} pool of pg
 * @param {any} client
 * @param {Connection} connection
 * @returns {Connection}
 */
function withPoolEvents(pool, client, connection) {
  return {
    ...connection,
    async query(sql, values) {
      pool.emit("acquire", client);
      try {
        return await connection.query(sql, values);
      } finally {
        pool.emit("release", undefined, client);
      }
    },
    async close() {
      // end() would reject a listener's statement, which nobody awaits.
      if (pool.listenerCount("release") > 0) await settlesWithin(connection.query(PING, [""]), LONGEST_RESET);
      await connection.close();
    },
  };
}

/** Opens a connection as the pool would, but outside it. @param {any} pool of pg */
async function openBeside(pool) {
  const client = new pool.Client(pool.options);
  const connection = asConnection(client);
  try {
    await client.connect();
    await pool.options.onConnect?.(client);
    pool.emit("connect", client); // applications set search_path or the role there
    if (pool.options.verify) await promisify(pool.options.verify)(client);
    return withPoolEvents(pool, client, connection);
  } catch (error) {
    connection.close().catch(ignore);
    throw error;
  }
}

class PgControl extends Control {
  /** No transaction is open, and the next statement needs one. This saves the round trips of an empty transaction. */
  owesBegin = false;
  #isBroken = false;
  #hasStalePlan = false;
  #client;

  /** @param {any} client */
  constructor(client) {
    super(transactionEnding);
    this.#client = client;
    client.on("error", this.#break);
    /** @type {Record<string | symbol, unknown>} */
    const own = { query: this.#guardedQuery, release: this.giveUp, end: this.giveUp };
    // The handle is in its transaction even while BEGIN is owed.
    if (client.getTransactionStatus)
      own.getTransactionStatus = () => (client.getTransactionStatus() === "E" ? "E" : "T");
    this.guarded = new Proxy(client, { get: (_, name) => (Object.hasOwn(own, name) ? own[name] : client[name]) });
  }

  #break = () => (this.#isBroken = true);

  /** Has the three forms of pg's query(): with a promise, with a callback, and with a cursor. @param {any[]} args */
  #guardedQuery = (...args) => {
    const [config] = args;
    this.nesting.noteStatement();
    const sql = typeof config === "string" ? config : (config?.text ?? config?.cursor?.text);
    if (typeof config?.submit === "function") return this.guard.admit(sql) ? this.#begun().query(...args) : config;
    const callback = typeof args.at(-1) === "function" ? args.pop() : config?.callback;
    if (config?.callback) args[0] = { ...config, callback: undefined };
    const result = this.#send(sql, args);
    if (!callback) return result;
    result.then(
      (value) => process.nextTick(callback, null, value),
      (error) => process.nextTick(callback, error),
    );
    return undefined;
  };

  /** @param {string | undefined} sql @param {unknown[]} args */
  async #send(sql, args) {
    if (!this.guard.admit(sql)) return { command: ROLLBACK, rowCount: null, rows: [], fields: [] };
    try {
      return await this.guard.track(this.#begun().query(...args));
    } catch (error) {
      keepMessage(error);
      this.#hasStalePlan ||= isStalePlan(serverError(error)); // pg would use that plan for ever
      throw error;
    }
  }

  /** Returns the client for a statement in the transaction. The driver keeps statements in order. */
  #begun() {
    // A closed connection rejects the next statement, which would otherwise commit by itself.
    if (this.owesBegin) this.#client.query(BEGIN, (/** @type {unknown} */ error) => error && this.#close());
    this.owesBegin = false;
    return this.#client;
  }

  #close() {
    this.#break();
    this.#client.end().catch(ignore);
  }

  /** @param {string} sql @param {Value[]} values */
  query(sql, values) {
    return queryValue(this.#begun(), sql, values);
  }

  /** Sends the BEGIN that is owed and a query in one message. @param {string} sql @returns {Promise<any>} */
  async beginWith(sql) {
    this.owesBegin = false;
    return firstValue((await this.#client.query(`${BEGIN}; ${sql}`))[1]);
  }

  /** Sends the ending of a prepare. Its last BEGIN follows only if another statement does. @param {string} ending */
  async prepare(ending) {
    await this.query(ending.replace(/; BEGIN$/, ""), []);
    this.owesBegin = true;
  }

  isolationLevel() {
    return this.query(ISOLATION_LEVEL, []);
  }

  isBroken() {
    return this.#isBroken;
  }

  discard() {
    this.#break();
  }

  async commit() {
    const { command } = await this.#begun().query(COMMIT);
    if (command !== COMMIT) throw new Error("the transaction was rolled back, because a statement in it had failed");
  }

  async rollBack() {
    if (!this.owesBegin) await this.#client.query(ROLLBACK).catch(this.#break);
  }

  /** @param {Lease} lease */
  async release(lease) {
    const isUnusable = this.#isBroken || this.#hasStalePlan;
    if (!isUnusable) this.#client.removeListener("error", this.#break);
    await lease.release(isUnusable);
  }
}

/** @type {Driver} */
const PG = { dialect: "postgresql", Control: PgControl, asConnection, leaseFrom, openBeside, queryValue };

exports.PG = PG;
exports.PgControl = PgControl;
exports.leaseFrom = leaseFrom;
exports.openBeside = openBeside;
exports.outliveConnections = outliveConnections;
exports.queryValue = queryValue;
