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
const RECEIVE_ALL = `SELECT string_agg(concordat_receive(
    r->>0, r->>1, (r->>2)::int, (r->>3)::bigint, (r->>4)::bigint, decode(r->>5, 'hex'), decode(r->>6, 'hex'),
    (r->>7)::bigint, (r->>8)::int, r->>9, (r->>10)::int, (r->>11)::bigint, (r->>12)::bigint, decode(r->>13, 'hex'),
    decode(r->>14, 'hex'), (r->>15)::boolean)::text, '') FROM jsonb_array_elements($1::text::jsonb) r`;
const ADD_SKIPPED = `UPDATE concordat_inbox_position SET skipped = skipped + $1
 WHERE consumer = $2 AND topic = $3 AND partition = $4 RETURNING 1`;
const GUARD = "DECLARE concordat_batch NO SCROLL CURSOR WITH HOLD FOR SELECT concordat_refuse_commit()";
const AUTOCOMMIT = "the store is in autocommit mode, so a failed effect could not be rolled back: begin a transaction";

/** @param {Value | Buffer} value */
const asText = (value) => (Buffer.isBuffer(value) ? value.toString("hex") : value);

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
    // Without values, some stores return nothing.
    if (values.length === 0) return this.#store.query(`SELECT concordat_${name}() WHERE $1::text = ''`, [""], tx);
    return this.#store.query(`SELECT concordat_${name}(${marks.join(", ")})`, values.map(asText), tx);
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
   * Runs the work with the verdicts for one partition's records, or without any if process() must ask for each.
   * PostgreSQL stores all ids before the first effect, so a cursor keeps the handlers from committing them.
   * @param {unknown} tx
   * @param {Delivery[]} deliveries
   * @param {(verdicts: number[]) => Promise<void>} work
   */
  async batch(tx, deliveries, work) {
    if (deliveries.length === 1 || this.#revisions) return work([]);
    const newest = deliveries.reduce((a, b) => (Number(b.place[4]) > Number(a.place[4]) ? b : a));
    const movers = [deliveries[0], newest, deliveries.at(-1)];
    const rows = deliveries.map((one) => [
      ...one.forReceive(traitsOf(this.#store).nul).map(asText),
      movers.includes(one),
    ]);
    const verdicts = Array.from(String(await this.#store.query(RECEIVE_ALL, [JSON.stringify(rows)], tx)), Number);
    const skipped = deliveries.filter((one, at) => verdicts[at] === 1 && !movers.includes(one)).length;
    if (skipped) await this.#store.query(ADD_SKIPPED, [skipped, ...newest.place.slice(0, 3)], tx);
    await this.#store.query(GUARD, [], tx);
    await work(verdicts);
    await this.#store.query("CLOSE concordat_batch", [], tx);
  }

  /**
   * Runs the effect of a new record in `tx`, and returns the label of the result.
   * @param {unknown} tx
   * @param {Delivery} delivery
   * @param {Effect} effect
   * @param {OnceOptions} options
   * @param {number} [verdict] that of batch()
   */
  async process(tx, delivery, effect, options, verdict) {
    verdict ??= await this.#receive(tx, delivery);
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

  /** Counts the records of a transaction that has committed. @param {string} consumer @param {{ result: string }[]} records */
  count(consumer, records) {
    for (const { result } of records) metricsOf(this.#store).count("records", consumer, result);
    metricsOf(this.#store).count("batches", consumer);
  }

  /** @param {string} consumer @param {unknown} error */
  countFailure(consumer, error) {
    metricsOf(this.#store).count("records", consumer, error instanceof UnknownRecord ? "unknown" : "failed");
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
  const result = await inbox.once(delivery, effect, options).catch((error) => {
    inbox.countFailure(consumer, error);
    throw error;
  });
  inbox.count(consumer, [{ result }]);
  if (inbox.mayTrim) await inbox.upkeep.trim(options.log ?? console);
  return result === "handled";
}

exports.UnknownRecord = UnknownRecord;
exports.inboxOf = inboxOf;
exports.once = once;
