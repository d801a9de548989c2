// What the stores on the driver pg have in common: connections, and a transaction whose handle is guarded.
const { promisify } = require("../shared/builtins.cjs");
const { copyWith } = require("../shared/copies.cjs");
const { isStalePlan, keepMessage, serverError } = require("../shared/failures.cjs");
const { harmless } = require("../shared/lending/borrowing.cjs");
const { Lender } = require("../shared/lending/lender.cjs");
const { loanOf } = require("../shared/lending/loan.cjs");
const { Control } = require("../shared/stores/driver_store.cjs");
const { ignore, settlesWithin } = require("../shared/waiting.cjs");
const { hookPool, standIn, watchPools } = require("./pg_lending.cjs");
const { PgReal } = require("./pg_real.cjs");
const { cancelledWaitsOf } = require("./standby.cjs");
const { BEGIN, COMMIT, PING, ROLLBACK, transactionEnding } = require("./statements.cjs");

/** @import { Driver, Lease } from "../shared/stores/driver_store.cjs" */
/** @import { Loan } from "../shared/lending/loan.cjs" */
/** @import { Connection, Isolation, Value } from "../index.cjs" */

const LONGEST_RESET = 1000; // for the statements that listeners of "release" send
const LONGEST_ROLLBACK = 5000; // it may wait behind a statement that query_timeout has given up
/** Marks a connection that sends a statement without waiting for the answers to earlier ones. */
const HAS_PIPELINE = Symbol("has pipeline");

/** @param {any} result */
const firstValue = (result) => (result?.rows?.[0] ? Object.values(result.rows[0])[0] : undefined);

/** @param {any} client @param {string} sql @param {Value[]} values */
const queryValue = async (client, sql, values) => firstValue(await client.query(sql, values));

/** Runs a statement that commits by itself. @type {typeof queryValue} */
const queryAlone = (client, sql, values) => cancelledWaitsOf(client).confirm(() => queryValue(client, sql, values));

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
  const listener = (/** @type {any} */ client) => {
    if (!client.listeners("error").includes(ignore)) client.on("error", ignore);
  };
  harmless.add(listener);
  pool.on("acquire", listener);
}

/** @param {any} pool of pg @returns {Promise<Lease>} */
async function leaseFrom(pool) {
  const client = await pool.connect();
  return { client, release: (isUnusable) => client.release(isUnusable) };
}

/** Gathers what is written until the next tick into one system call. @param {any} stream */
function writeTogether(stream) {
  stream?.cork?.();
  process.nextTick(() => stream?.uncork?.());
}

/** Wraps a connected client. While it is idle, it does not keep the process alive. @param {any} client */
function asConnection(client) {
  let [isBroken, unanswered] = [false, 0];
  for (const event of ["error", "end"]) client.on(event, () => (isBroken = true));
  const stream = () => client.connection?.stream; // TLS replaces it
  /** @type {Connection} */
  const connection = {
    query(sql, values) {
      if ((unanswered += 1) === 1 && client.pipeline === true) writeTogether(stream());
      stream()?.ref?.();
      return queryAlone(client, sql, values).finally(() => (unanswered -= 1) === 0 && stream()?.unref?.());
    },
    isBroken: () => isBroken,
    async close() {
      if (unanswered > 0) stream()?.destroy(); // in a pipeline, end() waits for the answers
      await client.end();
    },
    ...(client.pipeline === true && { [HAS_PIPELINE]: true }),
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
  const client = new pool.Client(copyWith(pool.options, { pipeline: true }));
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
  #isEnded = false;
  #isReleased = false;
  #client;
  #cancelledBefore;
  /** Knows the state of the connection. @type {PgControl} */
  #first;

  /** @param {any} client @param {PgControl} [first] of the part that this one continues */
  constructor(client, first) {
    /** @type {PgReal} */
    const real = first?.real ?? new PgReal((sql) => this.script(sql));
    super(transactionEnding, (guard) => new Lender(real, guard, (loan) => this.#standIn(loan)));
    this.#client = client;
    this.#cancelledBefore = cancelledWaitsOf(client).count;
    this.#first = first ?? this;
    this.real = real;
    if (!first) client.on("error", this.#break);
    this.guarded = this.#standIn(this.lender.root, { release: this.giveUp, end: this.giveUp });
  }

  get client() {
    return this.#client;
  }

  /** The standby may lack what this transaction has prepared or committed. */
  get missesStandby() {
    return cancelledWaitsOf(this.#client).count > this.#cancelledBefore;
  }

  #break = () => (this.#first.#isBroken = true);

  /** @param {Loan} loan @param {object} [own] */
  #standIn(loan, own) {
    const client = this.#client;
    // The handle is in its transaction even while BEGIN is owed.
    const status = () => (client.getTransactionStatus() === "E" ? "E" : own || loan.inner ? "T" : "I");
    const members = client.getTransactionStatus ? { ...own, getTransactionStatus: status } : { ...own };
    return standIn(client, loan, { transmit: this.#transmit, members });
  }

  /** @param {any[]} args */
  #transmit = (args) => {
    this.nesting.noteStatement();
    if (typeof args[0]?.submit === "function") return this.#first.#begun().query(...args);
    if (!this.putsOff(args[0]?.text ?? args[0])) return this.#first.#send(args);
    this.owesBegin = true;
    return Promise.resolve({ command: BEGIN, rowCount: null, rows: [], fields: [] });
  };

  /** @param {unknown[]} args */
  async #send(args) {
    try {
      return await this.#begun().query(...args);
    } catch (error) {
      keepMessage(error);
      this.#hasStalePlan ||= isStalePlan(serverError(error)); // pg would use that plan for ever
      throw error;
    }
  }

  /** Returns the client for a statement in the transaction. The driver keeps statements in order. */
  #begun() {
    if (this.#isEnded) throw this.guard.doom(new Error("the transaction has ended, so it takes no more statements"));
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
  async query(sql, values) {
    return queryValue(this.#first.#begun(), sql, values);
  }

  /** Sends statements and any BEGIN that is owed in one message. @param {string} sql @returns {Promise<any>} */
  async script(sql) {
    const text = this.owesBegin ? `${BEGIN}; ${sql}` : sql;
    this.owesBegin = false;
    return firstValue([await this.#begun().query(text)].flat().at(-1));
  }

  /** Sends the ending of a prepare. Its last BEGIN follows only if another statement does. @param {string} ending */
  async prepare(ending) {
    await this.query(ending.replace(/; BEGIN$/, ""), []);
    this.owesBegin = true;
  }

  /** @param {Isolation} level */
  async setLevel(level) {
    await this.script(`SET TRANSACTION ISOLATION LEVEL ${level}`);
  }

  isBroken() {
    return this.#first.#isBroken;
  }

  /** A statement that still waits for the server fails. */
  discard() {
    this.#break();
    if (!this.#isReleased && !this.#client.readyForQuery) this.#client.connection?.stream?.destroy();
  }

  async commit() {
    const { command } = await this.#begun().query(COMMIT);
    if (command !== COMMIT) throw new Error("the transaction was rolled back, because a statement in it had failed");
  }

  async rollBack() {
    this.#isEnded = true;
    if (this.owesBegin) return;
    const sent = this.#client.query(ROLLBACK).catch(this.#break);
    if (loanOf(this.#client)) await sent;
    else if (!(await settlesWithin(sent, LONGEST_ROLLBACK))) this.discard();
  }

  /** @param {Lease} lease */
  async release(lease) {
    this.#isReleased = true;
    const isUnusable = this.#isBroken || this.#hasStalePlan;
    if (!isUnusable) this.#client.removeListener("error", this.#break);
    await lease.release(isUnusable);
  }
}

/** @type {Driver} */
const PG = {
  dialect: "postgresql",
  Control: PgControl,
  asConnection,
  leaseFrom,
  openBeside,
  queryAlone,
  queryValue,
  standIn,
  watchPools: (sample) => watchPools(sample, PG),
};

/** @param {any} pool of pg */
const hookPgPool = (pool) => (PG.watchPools(pool), hookPool(pool, PG));

exports.HAS_PIPELINE = HAS_PIPELINE;
exports.PG = PG;
exports.PgControl = PgControl;
exports.hookPgPool = hookPgPool;
exports.leaseFrom = leaseFrom;
exports.openBeside = openBeside;
exports.outliveConnections = outliveConnections;
exports.queryValue = queryValue;
