// Calls Concordat's SQL functions in PostgreSQL, each on the kind of connection that it belongs on.
const { Refused, Unavailable, describe, otherDatabase } = require("../shared/errors.cjs");
const { explain, isUnavailable, showsLoss, unavailable } = require("../shared/failures.cjs");
const {
  MISSING_STATES,
  NEEDS_MIGRATION,
  POSTGRES_REVISION,
  TooOld,
  keepingError,
} = require("../shared/schema_floor.cjs");
const { DecisionPool } = require("../shared/stores/decision_pool.cjs");
const { PoolWaits } = require("../shared/stores/pool_waits.cjs");
const { Unanswered, inTime } = require("../shared/stores/silence.cjs");
const { traitsOf } = require("../shared/stores/traits.cjs");
const { CatalogCache } = require("./catalog.cjs");
const { fence } = require("./fence.cjs");
const { HAS_PIPELINE } = require("./pg_driver.cjs");
const { PgWork } = require("./pg_work.cjs");
const { SharedCommits } = require("./shared_commits.cjs");
const {
  GRANT_OUTBOX,
  HAS_TABLES,
  PROBE_NAME,
  READ_PROBE,
  REVISION,
  SESSION,
  SET_PROBE,
  STANDBY_WAITS,
  finishPrepared,
  functionCall,
} = require("./statements.cjs");

/** @import { Blockers } from "../participant/blockers.cjs" */
/** @import { Entry, Query, Settings } from "../participant/database.cjs" */
/** @import { Refusal } from "../shared/failures.cjs" */
/** @import { Connection, Store, TransactionControl, Value } from "../index.cjs" */

/**
 * What concordat_ready() says.
 * @typedef {{ schema: string, prefix: string, confirm: boolean, problem: string | null }} SchemaInfo
 */

// No such prepared transaction, it is another database's or role's, or another replica is ending it.
const NOT_HERE = ["42704", "0A000", "42501", "55000"];
const SWITCHED_OFF = "this service has switched prepared transactions off: use a saga or a reservation";
const OWN_STORE = "on MySQL and MariaDB, use one of the package's stores or a subclass of it";
const SHARED_POOL = "a result needs connections for decisions: pass a second store as `decisions`";
const METADATA_REVISION = 37;

/** The arguments of concordat_enter(). @param {Entry} entry @returns {Value[]} */
function enterValues(entry) {
  return [entry.xid, entry.branch, entry.body, entry.needsNoPayload ? null : entry.payload, entry.work];
}
const INSTALL = "run schemaSql() in a migration, or: concordat schema apply --database URL";
const POOLER_ROUNDS = 8; // a busy pooler does not always reuse the last session

class PgDatabase {
  catalog = new CatalogCache(() => this.call("catalog", [], this.#decideWithoutValues));
  /** The last refresh() has found SQL that knows metadata and codes. */
  hasMetadata = false;
  /** @type {SchemaInfo | undefined} */
  #info;
  #hasTransactions;
  #hasAbandonedSessions = false;
  /** Set once a connection for decisions has a pipeline. @type {SharedCommits | undefined} */
  #commits;
  #decisions;
  #pool;
  #maxPrepares;
  #prepares;
  #isMigrating;

  /** @param {Store<any>} store @param {Settings} settings */
  constructor(store, { decisions, maxPrepares, preparedTransactions = true, isMigrating }) {
    this.store = store;
    this.waits = new PoolWaits();
    this.#decisions = decisions;
    this.#prepares = preparedTransactions;
    this.#maxPrepares = preparedTransactions ? maxPrepares : 0;
    this.#isMigrating = isMigrating;
    this.#hasTransactions = store.control !== undefined;
    /** @type {Partial<Store<any>>} */
    const source = decisions ?? store;
    this.#pool = source.openConnection && this.#newPool(source.openConnection.bind(source));
  }

  /** @param {() => Promise<Connection>} open */
  #newPool(open) {
    const explained = (/** @type {unknown} */ error) => explain(this.store, error);
    /** @type {DecisionPool} */
    const pool = new DecisionPool(async () => {
      const connection = await open();
      if (HAS_PIPELINE in connection) this.#commits ??= new SharedCommits(pool, explained);
      return connection;
    }, explained);
    return pool;
  }

  get sharesPool() {
    return !this.#decisions && !this.#pool;
  }

  /** Two connections reach the same server process only through one pool of a pooler. */
  async sharesPooler() {
    const other = await this.store.openConnection?.();
    const ofRequests = new Set();
    try {
      for (let round = 0; other && round < POOLER_ROUNDS; round += 1) {
        ofRequests.add(await other.query(SESSION, [""]));
        if (ofRequests.has(await this.#decide(SESSION, [""]))) return true;
      }
      return false;
    } finally {
      await other?.close();
    }
  }

  /** Runs a statement of a decision. @type {(sql: string, values: Value[], shared?: SharedCommits) => Promise<unknown>} */
  #decide = async (sql, values, shared) => {
    if (!this.#pool) return inTime(Promise.resolve((this.#decisions ?? this.store).query(sql, values)));
    if (this.#hasAbandonedSessions) await this.#requireStandby();
    try {
      return await (shared?.send(sql) ?? this.#pool.query(sql, values));
    } catch (error) {
      this.#hasAbandonedSessions ||= error instanceof Unanswered;
      // The application's pool may have all the connections that the server grants.
      if (!(error instanceof Unavailable) || explain(this.store, error)?.sqlstate !== "53300") throw error;
      if (this.#info?.confirm && traitsOf(this.store).hidesWarnings) throw error;
      const result = this.store.query(sql, values);
      // eslint-disable-next-line preserve-caught-error -- explain() would find the SQLSTATE of the cause
      if (!(await this.waits.wait(result))) throw new Error(error.message);
      return result;
    }
  };

  /**
   * A session that waits for the standby outlasts its connection. While such sessions remain, this rejects with
   * Unavailable, or the statements that are given up one after another would fill the server.
   */
  async #requireStandby() {
    const waits = await this.#pool?.query(STANDBY_WAITS, ["5 s"]).catch((cause) => {
      if (explain(this.store, cause)?.sqlstate) return "0"; // the server is full, or will not tell
      throw new Unavailable(describe(cause), { cause });
    });
    if (waits !== "0") throw new Unavailable("commits wait for the synchronous standby");
    this.#hasAbandonedSessions = false;
  }

  /** A store need not return the value of a statement without parameters. @type {Query} */
  #decideWithoutValues = (sql) => this.#decide(`${sql} || $1::text`, [""]);

  /** Reads what concordat_ready() says. Rejects with TooOld. @returns {Promise<SchemaInfo>} */
  async refresh() {
    const problem = this.store.check?.().problem;
    if (problem) throw new Error(problem);
    const info = (this.#info = await this.#askReadiness());
    if (!info) throw new TooOld();
    return info;
  }

  /** @returns {Promise<SchemaInfo | undefined>} undefined if the tables or the privileges are too old */
  async #askReadiness() {
    const values = [this.#maxPrepares];
    try {
      const info = JSON.parse(String(await this.#decide(functionCall("ready", values), values)));
      if (this.#isMigrating) return info;
      const revision = info.identity ? Number(await this.#decide(REVISION, [""])) : 0;
      this.hasMetadata = revision >= METADATA_REVISION;
      return revision >= POSTGRES_REVISION ? info : undefined;
    } catch (error) {
      const isMissing = MISSING_STATES.includes(explain(this.store, error)?.sqlstate ?? "");
      if (isMissing && (await this.#decide(HAS_TABLES, [""]))) return undefined;
      throw error;
    }
  }

  /** Returns what is known of the schema. Rejects with Unavailable, or with what is wrong. */
  async info() {
    try {
      return this.#info ?? (await this.refresh());
    } catch (error) {
      throw error instanceof Unavailable ? error : new Error(this.#problemOf(error));
    }
  }

  /** Returns what keeps the service from taking part, with the remedy. */
  async problem() {
    try {
      const { problem } = await this.refresh();
      return problem ?? (await this.#autocommitProblem());
    } catch (error) {
      return this.#problemOf(error);
    }
  }

  /** Deletes a batch of expired rows. A given pool for decisions may have only one connection. @param {number} days */
  forget(days) {
    /** @type {Query} */
    const onStore = (sql, values) => inTime(Promise.resolve(this.store.query(sql, values)));
    return this.call("forget", [days], this.#pool ? this.#decide : onStore);
  }

  /** Returns the result of concordat_facts(). */
  facts() {
    return this.call("facts", [], this.#decideWithoutValues);
  }

  /** @param {any} error */
  #problemOf(error) {
    if (error instanceof TooOld) return error.message;
    const known = explain(this.store, error);
    if (known?.sqlstate === "42883")
      return `the database lacks Concordat's functions, or search_path does not lead to them: ${INSTALL}`;
    const kind = /^(ER|SQLITE)_/.exec((error?.parent ?? error)?.code)?.[1];
    if (kind) return kind === "ER" ? OWN_STORE : otherDatabase("SQLite");
    return this.store.check?.().problem ?? `the database does not answer: ${known?.message ?? describe(error)}`;
  }

  /** Tries a store that the application has written, until one try has succeeded. */
  async #autocommitProblem() {
    if (this.#hasTransactions || this.waits.hasAbandoned) return undefined;
    const probe = this.store.transaction(async (tx) => {
      await this.store.query(SET_PROBE, ["on"], tx);
      this.#hasTransactions = (await this.store.query(READ_PROBE, [PROBE_NAME], tx)) === "on";
    });
    if (!(await this.waits.wait(probe))) return undefined;
    await probe;
    if (this.#hasTransactions) return undefined;
    return "the store runs the work with autocommit: its transaction() must begin one, and its query() must use `tx`";
  }

  /**
   * Calls a function, wherever search_path leads to. By default it runs on a connection for decisions.
   * @param {string} name
   * @param {Value[]} values
   * @param {Query} [query]
   * @returns {Promise<any>}
   */
  async call(name, values, query = this.#decide) {
    return query(functionCall(name, values, (await this.info()).schema), values);
  }

  /**
   * Records a call through the application's pool. Rejects with Unavailable unless the server rejects the statement.
   * A connection for decisions repeats a call that has an answer, or that marks a reservation as begun, because some
   * pools hide a cancelled wait for the standby.
   * @param {"enter" | "record" | "enter_all" | "enter_reservation"} name
   * @param {Value[]} values
   * @returns {Promise<string | null>}
   */
  async #enter(name, values, marksAsBegun = false) {
    await this.info();
    if (this.#hasAbandonedSessions) await this.#requireStandby();
    const result = this.waits.run(() => this.call(name, values, (sql) => this.store.query(sql, values)));
    const answer = await result.catch((cause) => {
      const sqlstate = explain(this.store, cause)?.sqlstate;
      const isRejected = sqlstate && !isUnavailable(sqlstate) && !/^(28|3D)/.test(sqlstate); // not at the login
      throw isRejected ? cause : new Unavailable(describe(cause), { cause });
    });
    const needsStandby = marksAsBegun || (answer !== null && name !== "enter_all");
    return needsStandby && !this.sharesPool ? this.call(name, values) : answer;
  }

  /** Returns why the service prepares no transaction, or null if it does. */
  async refusal() {
    return this.#prepares ? null : SWITCHED_OFF;
  }

  /** Tells whether a success counts only after answer(), which waits for the synchronous standby. */
  async needsConfirmation() {
    return this.#info?.confirm ?? true; // the work has ended, so this must not reject with TooOld
  }

  /** Returns the answer to a prepare that needs no work, or null. @param {Entry} entry */
  enter(entry) {
    const { xid, branch, body, work, epoch } = entry;
    const use = this.thinUse(entry);
    if (!use || !Number.isSafeInteger(epoch)) return this.#enter("enter", enterValues(entry));
    return this.#enter("record", [xid, branch, body, work, Number(epoch), use]);
  }

  /** Returns the use of a prepare that concordat_record() and concordat_take() can serve. @param {Entry} entry */
  thinUse({ operation, needsNoPayload, use }) {
    return this.hasMetadata && operation === "prepare" && needsNoPayload && typeof use === "string" ? use : null;
  }

  /**
   * Records several prepares. Returns the positions of those whose work must run. The others still need enter().
   * @param {Entry[]} entries
   * @returns {Promise<number[]>}
   */
  async enterAll(entries) {
    return JSON.parse(String(await this.#enter("enter_all", [JSON.stringify(entries.map(enterValues))])));
  }

  /** Does enter() without the application's pool. @param {Entry} entry @returns {Promise<string | null>} */
  async knownVote(entry) {
    return this.sharesPool ? null : this.call("enter", enterValues(entry));
  }

  /** Returns the answer if `reserve` must not run, or null. @param {Entry} entry @param {boolean} countsAsBegun */
  enterReservation({ xid, branch, body, payload }, countsAsBegun) {
    return this.#enter("enter_reservation", [xid, branch, body, payload, countsAsBegun], countsAsBegun);
  }

  /** Returns the calls for one transaction of the store. @param {TransactionControl} control */
  workIn(control) {
    return new PgWork(this, control);
  }

  /**
   * Stores the result of work that is still open. The application's pool may be full of work that waits for this one.
   * @param {Entry} entry
   * @param {string} result
   * @param {string | undefined} attempt
   * @returns {Promise<boolean>} false if the work's transaction has failed or ended
   */
  async keepResult({ xid, branch }, result, attempt) {
    if (!attempt || this.sharesPool) throw new Refused(attempt ? SHARED_POOL : NEEDS_MIGRATION);
    const query = this.#pool?.query.bind(this.#pool);
    return this.call("keep_result", [xid, branch, result, attempt], query).catch((error) => {
      const known = explain(this.store, error);
      throw error instanceof Unavailable || showsLoss(known)
        ? unavailable(this.store, error)
        : keepingError(known, error);
    });
  }

  /** Prepares the role of a test. Concurrent grants would fail, so it asks first. @param {string} role */
  async allowPublishing(role) {
    const grant = await this.#decide(GRANT_OUTBOX, [`${(await this.info()).schema}.concordat_outbox`, role]);
    if (grant) await this.#decide(String(grant), []);
  }

  /** Votes on a joined branch. @param {Entry} entry @returns {Promise<string>} */
  vote({ xid, branch, body }) {
    return this.call("vote", [xid, branch, body]);
  }

  /** @param {Entry} entry @param {Refusal} [refusal] @returns {Promise<string>} */
  async answer({ operation, xid, branch, body, hasUse, wantsResult, hasCode }, refusal) {
    const why = refusal?.reason ?? (operation === "abort" ? "the transaction was aborted" : null);
    const values = [operation, xid, branch, why, refusal?.sqlstate ?? ""];
    if (hasUse || wantsResult || hasCode) return this.call("answer_call", [...values, body]);
    return this.call("answer", values);
  }

  /** Returns the answer if an abort must not go on. @param {Entry} entry @returns {Promise<string | null>} */
  async checkAbort({ xid, branch, body, hasUse }) {
    return hasUse ? this.call("check_abort", [xid, branch, body]) : null;
  }

  /**
   * Returns the transactions whose prepared branches hold a lock for which a session waits.
   * @returns {Promise<Blockers>}
   */
  async blockers() {
    return { xids: JSON.parse(await this.call("blockers", [], this.#decideWithoutValues)), isExact: true };
  }

  /** Lists the prepared branches of at least this age. @param {number} milliseconds @returns {Promise<string>} */
  inDoubt(milliseconds) {
    return this.call("in_doubt", [milliseconds]);
  }

  /** @param {unknown} tx @param {string} lock @param {string} token */
  async fence(tx, lock, token) {
    return fence(this.store, (await this.info()).schema, tx, lock, token);
  }

  /** Returns the quoted schema of the tables. */
  async schema() {
    return (await this.info()).schema;
  }

  /**
   * Commits or rolls back a prepared transaction. `isEnded` is false if this call did not find it.
   * @param {"commit" | "abort"} decision
   * @param {Entry} entry
   * @returns {Promise<{ isEnded: boolean, answer?: string }>}
   */
  async finishPrepared(decision, { xid, branch }) {
    try {
      const sql = finishPrepared(decision, (await this.info()).prefix, xid, branch);
      await this.#decide(sql, [], decision === "commit" ? this.#commits : undefined);
      return { isEnded: true };
    } catch (error) {
      if (error instanceof Unavailable || !NOT_HERE.includes(explain(this.store, error)?.sqlstate ?? "")) throw error;
      await this.refresh(); // the prefix may be another one now
      return { isEnded: false };
    }
  }

  async close() {
    await this.#pool?.close();
  }
}

exports.PgDatabase = PgDatabase;
