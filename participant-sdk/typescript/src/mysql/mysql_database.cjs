// Calls Concordat's procedures in MySQL and MariaDB. docs/reference/contract.md has the protocol, and PgDatabase
// describes the methods.
const { outsideBranch } = require("../shared/context.cjs");
const { Unavailable, describe } = require("../shared/errors.cjs");
const { explain, isPermanent, isReadOnly, serverError, showsLoss, unavailable } = require("../shared/failures.cjs");
const { TooOld } = require("../shared/schema_floor.cjs");
const { DecisionPool } = require("../shared/stores/decision_pool.cjs");
const { PoolWaits } = require("../shared/stores/pool_waits.cjs");
const { FAILS_IF_READ_ONLY } = require("./mysql_transaction.cjs");
const { MysqlWork, xaId } = require("./mysql_work.cjs");
const { revisionsOf } = require("./revisions.cjs");

/** @import { Blockers } from "../participant/blockers.cjs" */
/** @import { Entry, Settings } from "../participant/database.cjs" */
/** @import { Refusal } from "../shared/failures.cjs" */
/** @import { Store, TransactionControl, Value } from "../index.cjs" */
/** @import { MysqlConnection } from "./mysql_connection.cjs" */
/** @import { MysqlReal } from "./mysql_real.cjs" */
/** @import { MysqlTransaction } from "./mysql_transaction.cjs" */
/** @import { Revisions } from "./revisions.cjs" */

/** @typedef {Record<"refusal" | "problem" | "warning", string | null>} Remarks */
/** @typedef {{ tag: string, xa: boolean, identity: boolean } & Remarks} Readiness */

const MOST_CALLS = 8;
const KEEPS_SNAPSHOTS = `SHOW SESSION VARIABLES WHERE Variable_name IN ('transaction_isolation', 'tx_isolation')
  AND Value IN ('REPEATABLE-READ', 'SERIALIZABLE')`;
const OLD_SNAPSHOTS =
  "concordat: the connections run above READ COMMITTED, so a joined endpoint that reads after a commit can fail with " +
  "old-snapshot: set READ COMMITTED, or declare the endpoint's `isolation`";
const WITH_HEARD = ["ready", "facts", "answer", "serve", "in_doubt", "propose", "tally"];
const INSTALL = "run concordat schema apply --database URL, or on a new database the migrations";
const PROBLEMS = new Map([
  [1046, "the URL names no database: add its name as the path"],
  [1305, `the database lacks Concordat's procedures (mysqldump needs --routines): ${INSTALL}`],
  [1370, "the user cannot call Concordat's procedures: GRANT EXECUTE on the database"],
]);

/** Sends a statement that a procedure has asked for. @param {MysqlConnection} connection @param {string} sql */
async function hear(connection, sql) {
  try {
    return { rows: (await connection.rows(sql)).map((row) => row.join(" ")) };
  } catch (error) {
    const known = serverError(error);
    if (showsLoss(known)) throw error;
    return { error: known?.errno };
  }
}

/**
 * Calls a procedure until it answers. `isEnded`: it has had a prepared branch committed or rolled back.
 * @param {MysqlConnection} connection
 * @param {Revisions} revisions
 * @param {string} name
 * @param {Value[]} values without `heard`
 * @returns {Promise<{ answer: any, isEnded: boolean }>}
 */
async function converse(connection, revisions, name, values) {
  /** @type {Value[]} */
  let reply = WITH_HEARD.includes(name) ? [null] : [];
  let isEnded = false;
  for (let calls = 0; calls < MOST_CALLS; calls += 1) {
    const answer = await connection.query(revisions.call(name, [...values, ...reply]), []);
    if (!answer?.startsWith('{"send"')) return { answer, isEnded };
    const request = JSON.parse(answer);
    const result = await hear(connection, request.send);
    isEnded ||= !result.error && /^XA (COMMIT|ROLLBACK) /.test(request.send);
    reply = [JSON.stringify({ ...request, ...result })];
  }
  throw new Error("the branch keeps changing");
}

class MysqlDatabase {
  sharesPool = false;
  waits = new PoolWaits();
  /** @type {Readiness | undefined} */
  #info;
  /** Its connections never send XA START: MySQL can crash if such a connection ends a prepared branch. */
  #decisions;
  /** A fence may wait for a prepared branch, so it must not take a connection for decisions. */
  #fences;
  #settings;
  #revisions;

  /** @param {Store<any>} store @param {Settings} settings */
  constructor(store, settings) {
    /** @type {Partial<Store<any>>} */
    const source = settings.decisions ?? store;
    const open = source.dialect === "mysql" && source.openConnection?.bind(source);
    if (!open) throw new TypeError("on MySQL and MariaDB, use one of the package's stores, and leave `decisions` out");
    this.store = store;
    this.#settings = settings;
    this.#revisions = revisionsOf(store);
    this.#decisions = new DecisionPool(open, serverError);
    this.#fences = new DecisionPool(open, serverError);
  }

  get hasMetadata() {
    return this.#revisions.lists("keep_result");
  }

  async allowPublishing() {
    throw new TypeError("a role needs PostgreSQL");
  }

  /** @param {string} name @param {Value[]} values */
  async #decide(name, values) {
    if (name !== "ready" && name !== "facts") await this.info();
    try {
      return await this.#decisions.use((connection) => converse(connection, this.#revisions, name, values));
    } catch (error) {
      if (isReadOnly(serverError(error))) await this.#decisions.closeIdle(); // the address may lead to a new primary
      throw error;
    }
  }

  /** @param {string} name @param {Value[]} values */
  async call(name, values) {
    return (await this.#decide(name, values)).answer;
  }

  #readRevisions() {
    return this.#revisions.read((sql) => this.#decisions.query(sql, []));
  }

  /** Reads the revisions, and calls a procedure that has the arguments of concordat_ready(). @param {string} name */
  async #inspect(name) {
    const { preparedTransactions = true, ignoredTables = [] } = this.#settings;
    await this.#readRevisions();
    return this.call(name, [Number(preparedTransactions), JSON.stringify(ignoredTables)]);
  }

  facts() {
    return this.#inspect("facts");
  }

  /** @param {number} days */
  forget(days) {
    return this.call("forget", [days]);
  }

  async #refresh() {
    const { log, isMigrating } = this.#settings;
    const problem = this.store.check?.().problem;
    if (problem) throw new Error(problem);
    /** @type {Readiness} */
    const info = JSON.parse(await this.#inspect("ready"));
    if (!isMigrating && !(this.#revisions.isCurrent && info.identity)) {
      this.#info = undefined;
      await this.#decisions.closeIdle(); // only a new session sees new privileges
      throw new TooOld();
    }
    if (info.warning && info.warning !== this.#info?.warning) log.warn(`concordat: ${info.warning}`);
    this.#info = info;
    if (info.problem) await this.#decisions.closeIdle();
    return info;
  }

  async info() {
    try {
      return this.#info ?? (await this.#refresh());
    } catch (error) {
      throw error instanceof Unavailable ? error : new Error(this.#problemOf(error));
    }
  }

  async problem() {
    try {
      return (await this.#refresh()).problem ?? undefined;
    } catch (error) {
      return this.#problemOf(error);
    }
  }

  /** @param {unknown} error */
  #problemOf(error) {
    if (error instanceof TooOld) return error.message;
    const known = serverError(error);
    const problem = this.store.check?.().problem ?? PROBLEMS.get(known?.errno ?? 0);
    return problem ?? `the database does not answer: ${known?.message ?? describe(error)}`;
  }

  /** For a service that joins. Readiness reports the errors of the database. */
  async warnOfLevel() {
    if (await this.#decisions.query(KEEPS_SNAPSHOTS, []).catch(() => false)) this.#settings.log.warn(OLD_SNAPSHOTS);
  }

  /** Leaves the check to the procedures that abort. */
  async checkAbort() {
    return null;
  }

  async refusal() {
    return (await this.info()).refusal;
  }

  async needsConfirmation() {
    return false;
  }

  /** @param {Entry} entry */
  async enter(entry) {
    return JSON.parse(entry.body).attempt > 1 ? this.knownVote(entry) : null;
  }

  /** Has nothing to record, because the claim does that. @returns {Promise<number[]>} */
  async enterAll() {
    return [];
  }

  /** @param {Entry} entry */
  async knownVote(entry) {
    const answer = await this.answer(entry);
    return JSON.parse(answer).status === 503 ? null : answer;
  }

  /** @param {Entry} entry @param {boolean} countsAsBegun */
  async enterReservation(entry, countsAsBegun) {
    await this.info();
    if (!countsAsBegun) return null;
    const { xid, branch, body, work, payload } = entry;
    const sql = this.#revisions.call("enter_reservation", [xid, branch, body, work, payload]);
    const entered = await this.waits
      .run(() => this.store.query(sql, []))
      .catch((cause) => {
        throw isPermanent(explain(this.store, cause)) ? cause : new Unavailable(describe(cause), { cause });
      });
    return entered === null ? this.answer(entry) : null;
  }

  /** @param {TransactionControl & { mysql?: MysqlTransaction, real?: MysqlReal }} control */
  workIn({ mysql, real }) {
    if (!mysql || !real || !this.#info)
      throw new TypeError("the store must hand the work its own transaction, unchanged");
    return new MysqlWork({ mysql, real }, this.#info, this.#revisions);
  }

  /** @param {Entry} entry */
  vote(entry) {
    return this.answer(entry);
  }

  /** @param {Entry} entry @param {Refusal} [refusal] @returns {Promise<string>} */
  answer({ operation, xid, branch, body, work }, refusal) {
    return this.call("answer", [operation, xid, branch, body, work, refusal?.reason ?? null, refusal?.errno ?? null]);
  }

  /**
   * @param {"commit" | "abort"} decision
   * @param {Entry} entry
   * @param {boolean} isPart the branch is known to be joined work, whose XA id only the procedure finds
   * @returns {Promise<{ isEnded: boolean, answer?: string }>}
   */
  async finishPrepared(decision, { xid, branch, body }, isPart) {
    if (decision === "commit" && !isPart && (await this.#commitAtOnce(xid, branch))) return { isEnded: true };
    return this.#decide("answer", [decision, xid, branch, body, null, null, null]);
  }

  /**
   * Returns false if the procedure must end the branch. MySQL runs XA COMMIT on a read-only server, whose successor may
   * never get it. The second check covers a commit that has waited meanwhile.
   * @param {string} xid
   * @param {number} branch
   */
  async #commitAtOnce(xid, branch) {
    const info = this.#info;
    if (!info?.xa) return false;
    const commit = async (/** @type {MysqlConnection} */ connection) => {
      if (!connection.takesSeveralStatements) return false;
      await connection.script(FAILS_IF_READ_ONLY, `XA COMMIT ${xaId(xid, info.tag, branch)}`, FAILS_IF_READ_ONLY);
      return true;
    };
    return this.#decisions.use(commit).catch((error) => (error instanceof Unavailable ? Promise.reject(error) : false));
  }

  /**
   * The server does not tell which prepared transaction holds a lock. Its list is that of all databases, and the id of a
   * joined part names none.
   * @returns {Promise<Blockers>}
   */
  async blockers() {
    const { xa, tag } = await this.info();
    /** @type {any[][]} */
    const rows = xa ? await this.#decisions.use((connection) => connection.rows("XA RECOVER")) : [];
    const isOwn = (/** @type {string} */ half) => half.startsWith(`${tag}:`) || /^j[0-9a-f]{15}$/.test(half);
    const xids = rows.flatMap(([, length, , id]) =>
      isOwn(id.slice(Number(length))) ? id.slice(0, Number(length)) : [],
    );
    return { xids, isExact: xids.length === 0 };
  }

  /** Also notices corrections, and that a missing right for XA has been granted. @param {number} milliseconds */
  async inDoubt(milliseconds) {
    const info = await this.info();
    if (this.#revisions.isStale) await this.#readRevisions();
    const { xa } = info.problem && info.problem === info.refusal ? await this.#refresh() : info;
    return xa ? this.call("in_doubt", [milliseconds]) : "[]";
  }

  /** @param {unknown} tx @param {string} lock @param {string} token */
  async fence(tx, lock, token) {
    if (!this.#info && this.#revisions.isStale) await outsideBranch(() => this.#readRevisions());
    await outsideBranch(() => this.#fences.query(this.#revisions.call("fence", [lock, token]), [])).catch((error) => {
      throw error instanceof Unavailable || showsLoss(serverError(error)) ? unavailable(this.store, error) : error;
    });
    await this.store.query(this.#revisions.call("fenced", [lock, token]), [], tx);
  }

  /** The tables are in the connection's database. */
  async schema() {
    return undefined;
  }

  async close() {
    await Promise.all([this.#decisions.close(), this.#fences.close()]);
  }
}

exports.MysqlDatabase = MysqlDatabase;
