// Stores the id of a record in the transaction of its effect.
const { revisionsOf } = require("../mysql/revisions.cjs");
const { HAS_TABLES, PING, PROBE_NAME, READ_PROBE, SET_PROBE, STANDBY_WAITS } = require("../postgres/statements.cjs");
const { currentContext, currentPart } = require("../shared/context.cjs");
const { Doubts } = require("../shared/doubts.cjs");
const { Unavailable } = require("../shared/errors.cjs");
const { explain } = require("../shared/failures.cjs");
const { metricsOf } = require("../shared/metrics.cjs");
const { checkSpelling, checkSwitches } = require("../shared/options.cjs");
const { MISSING_STATES, POSTGRES_REVISION, TooOld } = require("../shared/schema_floor.cjs");
const { contextOf, inOpenTransaction, withTransaction } = require("../shared/stores/ambient.cjs");
const { LONGEST_STATEMENT } = require("../shared/stores/silence.cjs");
const { traitsOf } = require("../shared/stores/traits.cjs");
const { awaitQueries, ignore } = require("../shared/waiting.cjs");
const { Delivery } = require("./records.cjs");
const { inSavepoint } = require("./savepoints.cjs");
const { Upkeep } = require("./upkeep.cjs");

/** @import { OnceOptions, Store, Value } from "../index.cjs" */

/** @typedef {(tx: any) => unknown} Effect */

const MYSQL_DENIED = [1142, 1143, 1370];
const MYSQL_HAS_TABLES =
  "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = 'concordat_outcome'";
// Without values some stores return nothing.
const IS_CURRENT = `SELECT concordat_revision() >= ${POSTGRES_REVISION} AND concordat_may_receive()
   AND has_table_privilege('concordat_inbox_state', 'UPDATE') AND has_table_privilege('concordat_inbox_retry', 'UPDATE')
   AND has_table_privilege('concordat_inbox_retention', 'UPDATE') AND $1::text = ''`;
const AUTOCOMMIT = "the store is in autocommit mode, so a failed effect could not be rolled back: begin a transaction";

class UnknownRecord extends Error {
  name = "UnknownRecord";
}

class Inbox {
  #store;
  #revisions;
  #hasTransactions;
  /** On PostgreSQL: the tables and the privileges are new enough. */
  #isCurrent = false;
  #hasAbandonedSessions = false;
  /** The timers of a consumer's transactions whose handler is not running. @type {Map<unknown, NodeJS.Timeout>} */
  #timers = new Map();

  /** @param {Store<any>} store */
  constructor(store) {
    this.#store = store;
    this.#revisions = store.dialect === "mysql" ? revisionsOf(store) : undefined;
    this.#hasTransactions = store.dialect === "mysql"; // only the package's stores have that dialect
    this.upkeep = new Upkeep(store, (name, values) => this.ask(name, values));
  }

  /** Calls a function or a procedure. @param {unknown} tx @param {string} name @param {(Value | Buffer)[]} values */
  async call(tx, name, values) {
    if (!this.#revisions && !this.#isCurrent) await this.#checkPostgres(tx);
    try {
      return await this.#send(tx, name, values);
    } catch (cause) {
      this.#isCurrent = false; // a restore may have brought an older schema back
      if (!MYSQL_DENIED.includes(explain(this.#store, cause)?.errno ?? 0)) throw cause;
      await this.#reloadPrivileges(tx).catch(ignore); // the next attempt tries it again
      throw new TooOld({ cause });
    }
  }

  /** A session of MySQL sees new privileges on its database only after USE. @param {unknown} tx */
  async #reloadPrivileges(tx) {
    const name = String(await this.#store.query("SELECT DATABASE()", [], tx));
    await this.#store.query(`USE \`${name.replaceAll("`", "``")}\``, [], tx);
  }

  /** @param {unknown} tx @param {string} name @param {(Value | Buffer)[]} values */
  #send(tx, name, values) {
    if (this.#revisions) return this.#store.query(this.#revisions.call(name, values), [], tx);
    const marks = values.map((one, at) => (Buffer.isBuffer(one) ? `decode($${at + 1}, 'hex')` : `$${at + 1}`));
    const texts = values.map((one) => (Buffer.isBuffer(one) ? one.toString("hex") : one));
    // Without values, some stores return nothing.
    if (values.length === 0) return this.#store.query(`SELECT concordat_${name}() WHERE $1::text = ''`, [""], tx);
    return this.#store.query(`SELECT concordat_${name}(${marks.join(", ")})`, texts, tx);
  }

  /** Runs the task in a new transaction. @template T @param {(tx: any) => Promise<T>} task @returns {Promise<T>} */
  async transaction(task) {
    await this.#readRevisions();
    return withTransaction(this.#store, (tx) => this.#refuseAutocommit(tx).then(() => task(tx)));
  }

  /** Runs a transaction of a consumer. @template T @param {(tx: unknown) => Promise<T>} task */
  onPrimary(task) {
    /** @type {unknown} */
    let handle;
    return this.transaction(async (tx) => {
      this.#startTimer((handle = tx));
      try {
        if (this.#hasAbandonedSessions) await this.#requireStandby(tx);
        return await task(tx);
      } catch (error) {
        // The server is read-only, and a new connection may reach the new primary.
        if (explain(this.#store, error)?.sqlstate === "25006") traitsOf(this.#store).discard?.(tx);
        throw error;
      }
    }).finally(() => this.#stopTimer(handle));
  }

  /** Drops the connection if the consumer's own statements get no answer. @param {unknown} tx */
  #startTimer(tx) {
    const { discard } = traitsOf(this.#store);
    if (!discard || this.#revisions) return;
    const abandon = (/** @type {unknown} */ silent) => {
      this.#hasAbandonedSessions = true;
      discard(silent);
    };
    this.#timers.set(tx, setTimeout(abandon, LONGEST_STATEMENT, tx));
  }

  /**
   * A session that waits for the standby outlasts its connection, and keeps its locks. While such sessions remain, this
   * rejects with Unavailable, or the transactions that are given up one after another would fill the server.
   * @param {unknown} tx
   */
  async #requireStandby(tx) {
    try {
      this.#hasAbandonedSessions = (await this.#store.query(STANDBY_WAITS, ["5 s"], tx)) !== "0";
    } catch (error) {
      if (explain(this.#store, error)?.sqlstate) this.#hasAbandonedSessions = false; // the server will not tell
      throw error;
    }
    if (this.#hasAbandonedSessions) throw new Unavailable("commits wait for the synchronous standby");
  }

  /** Tells whether the transaction had a timer. @param {unknown} tx */
  #stopTimer(tx) {
    clearTimeout(this.#timers.get(tx));
    return this.#timers.delete(tx);
  }

  /** Calls a function in a new transaction. @param {string} name @param {(Value | Buffer)[]} values */
  ask(name, values) {
    return this.onPrimary(async (tx) => this.call(tx, name, values));
  }

  /** Expiry never runs in a transaction of the caller, whose locks it would prolong. */
  get mayTrim() {
    return this.upkeep.isTrimDue && !currentContext()?.store && !currentPart();
  }

  /** Returns the label of the result. @param {Delivery} delivery @param {Effect} effect @param {OnceOptions} options */
  async once(delivery, effect, options) {
    const context = contextOf(this.#store);
    if (!context) return this.transaction((tx) => this.process(tx, delivery, effect, options));
    // The query for the revisions fixes the snapshot, so it follows the effect. A savepoint fails in autocommit mode.
    return inOpenTransaction(context, () =>
      inSavepoint(context, async (tx) => {
        const result = await this.process(tx, delivery, effect, options);
        await this.#readRevisions(tx);
        return result;
      }),
    );
  }

  /**
   * Runs the effect of a new record in `tx`, and returns the label of the result.
   * @param {unknown} tx
   * @param {Delivery} delivery
   * @param {Effect} effect
   * @param {OnceOptions} options
   */
  async process(tx, delivery, effect, options) {
    const verdict = await this.#receive(tx, delivery);
    if (verdict === 0) return this.#apply(tx, effect);
    if (verdict === 1) return "duplicate";
    if (verdict !== 2) throw new TypeError("the store's query() has not returned the verdict of the inbox");
    const [consumer, topic, partition, offset] = delivery.place;
    const record = `offset ${offset} of ${topic}[${partition}]`;
    const problem =
      `the inbox cannot know whether ${consumer} has processed ${record}: run ` +
      "`concordat inbox settle --database URL --consumer NAME --topic TOPIC --processed-from OFFSET`";
    return new Doubts(this.#store, options, "once()").raise("unknown-record", problem, UnknownRecord);
  }

  /** Counts the result of a record's transaction. @param {string} consumer @param {Promise<string>} transaction */
  async counted(consumer, transaction) {
    const metrics = metricsOf(this.#store);
    try {
      metrics.count("records", consumer, await transaction);
      metrics.count("batches", consumer);
    } catch (error) {
      metrics.count("records", consumer, error instanceof UnknownRecord ? "unknown" : "failed");
    }
    return transaction;
  }

  /** @param {unknown} tx @param {Effect} effect */
  async #apply(tx, effect) {
    const hadTimer = this.#stopTimer(tx);
    await awaitQueries(effect(tx));
    if (hadTimer) this.#startTimer(tx);
    // After a swallowed error PostgreSQL rejects this statement, but answers COMMIT with a silent rollback.
    if (!this.#revisions && !traitsOf(this.#store).commitsOrFails?.(tx)) await this.#store.query(PING, [""], tx);
    return "handled";
  }

  /** @param {unknown} tx @param {Delivery} delivery */
  async #receive(tx, delivery) {
    const values = delivery.forReceive(this.#revisions ? "\0" : traitsOf(this.#store).nul);
    while (!this.#revisions && values.at(-1) === null) values.pop(); // defaults cost less than parameters
    return Number(await this.call(tx, "receive", values));
  }

  /** Rejects with TooOld. Without any tables, the next call fails. @param {unknown} tx */
  async #checkPostgres(tx) {
    if (!(await this.#store.query(HAS_TABLES, [""], tx))) return;
    try {
      this.#isCurrent = Boolean(await this.#store.query(IS_CURRENT, [""], tx));
    } catch (error) {
      if (!MISSING_STATES.includes(explain(this.#store, error)?.sqlstate ?? "")) throw error;
      this.#isCurrent = false;
    }
    if (!this.#isCurrent) throw new TooOld();
  }

  /** @param {unknown} tx */
  async #refuseAutocommit(tx) {
    if (this.#hasTransactions) return;
    await this.#store.query(SET_PROBE, ["open"], tx);
    if ((await this.#store.query(READ_PROBE, [PROBE_NAME], tx)) !== "open") throw new TypeError(AUTOCOMMIT);
    this.#hasTransactions = true;
  }

  /** Also does for MySQL what #checkPostgres() does. @param {unknown} [tx] */
  async #readRevisions(tx) {
    const revisions = this.#revisions;
    if (!revisions || (revisions.isCurrent && !revisions.isStale)) return;
    await revisions.read((sql) => this.#store.query(sql, [], tx));
    if (!revisions.isCurrent && Number(await this.#store.query(MYSQL_HAS_TABLES, [], tx))) throw new TooOld();
  }
}

/** @type {WeakMap<object, Inbox>} */
const byStore = new WeakMap();

/** @param {Store<any>} store */
function inboxOf(store) {
  const inbox = byStore.get(store) ?? new Inbox(store);
  byStore.set(store, inbox);
  return inbox;
}

/** @type {typeof import("../index.cjs").once} */
async function once(store, consumer, record, effect, options = {}) {
  checkSwitches(options);
  checkSpelling("once", options, options.log);
  const [inbox, delivery] = [inboxOf(store), new Delivery(consumer, record, options)];
  const result = await inbox.counted(consumer, inbox.once(delivery, effect, options));
  if (inbox.mayTrim) await inbox.upkeep.trim(options.log ?? console);
  return result === "handled";
}

exports.UnknownRecord = UnknownRecord;
exports.inboxOf = inboxOf;
exports.once = once;
