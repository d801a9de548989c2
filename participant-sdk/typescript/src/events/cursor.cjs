// A consumer's transactions on one partition. docs/internals/inbox.md explains the checkpoints.
const { explain, isStalePlan, showsLoss, summarize } = require("../shared/failures.cjs");
const { metricsOf } = require("../shared/metrics.cjs");
const { asksToWait } = require("../shared/outcomes.cjs");
const { traitsOf } = require("../shared/stores/traits.cjs");
const { inboxOf } = require("./inbox.cjs");
const { Delivery } = require("./records.cjs");

/** @import { ConsumedRecord, ConsumerOptions, Handler } from "../adapters/kafka.cjs" */
/** @import { Explanation, Log, OnceOptions, Store } from "../index.cjs" */
/** @import { RecentIds } from "./recent_ids.cjs" */

/** @typedef {Pick<ConsumerOptions, "idOf"> & { recentIds?: RecentIds }} Ids */
/** @typedef {OnceOptions & Ids & { name: string, maxAttempts: number, log: Log }} Settings */

/**
 * @typedef {object} Origin either an offset with its checkpoint, or the range of the partition
 * @property {string | null} [offset]
 * @property {string | null} [checkpoint]
 * @property {string | null} [first]
 * @property {string | null} [end]
 * @property {number | null} [latestPartitions] the number of the topic's partitions, for a start at their end
 */

const LONGEST_STATEMENT = 2 ** 24; // that all drivers send
const OUTAGE_STATES = /^(25006|25P0[34]|28|3D|40|53|55P03|57|58|IN410)/;
const MYSQL_CONFLICTS = [1020, 1205, 1206, 1213, 1969, 3024, 3101, 3572];
const MYSQL_SHORTAGES = [3, 1021, 1030, 1037, 1040, 1041, 1114, 1180, 1203, 1226, 1792, 3100];

/** @param {Explanation} known */
const isOutage = (known) =>
  showsLoss(known) ||
  isStalePlan(known) ||
  OUTAGE_STATES.test(known.sqlstate) ||
  [...MYSQL_CONFLICTS, ...MYSQL_SHORTAGES].includes(known.errno ?? 0);

/** @param {string} reason */
const reasonBytes = (reason) => Buffer.from(reason).subarray(0, 2000);
/** @param {Buffer | string | null} part */
const toHex = (part) => (part === null ? null : Buffer.from(part).toString("hex"));
/** @param {string | null} hex */
const fromHex = (hex) => (hex === null ? null : Buffer.from(hex, "hex"));
/** Keeps offsets and times as text, because they have 64 bits. @param {unknown} json */
const parseAnswer = (json) => JSON.parse(String(json).replace(/("(?:offset|time_ms)" *: *)(-?\d+)/g, '$1"$2"'));

/** @param {string} topic @param {number} partition @param {any} row @returns {ConsumedRecord} */
function parkedRecord(topic, partition, row) {
  const headerEntries = row.headers.map((/** @type {[string, string | null]} */ [name, value]) => [
    String(fromHex(name)),
    fromHex(value),
  ]);
  const [offset, timestamp, isAppendTime] = [BigInt(row.offset), BigInt(row.time_ms), Boolean(row.is_append_time)];
  const content = {
    key: fromHex(row.key),
    value: fromHex(row.payload),
    headers: new Map(headerEntries),
    headerEntries,
  };
  return { topic, partition, offset, timestamp, isAppendTime, ...content };
}

/** Takes one call at a time. After any error the caller must locate(), and read from `offset` again. */
class Cursor {
  /** @type {string | null} */
  offset = null;
  /** @type {string | null} */
  checkpoint = null;
  /** An operator has asked for the retry of parked records. */
  hasRetries = false;
  /** A transaction with this offset has failed, so no batch may begin at or before it. */
  singleUntil = -1n;
  #failed = { offset: "", attempts: 0, reason: "" };
  #store;
  #inbox;
  #settings;
  #place;

  /** @param {Store<any>} store @param {Settings} settings @param {string} topic @param {number} partition */
  constructor(store, settings, topic, partition) {
    this.name = `concordat: consumer ${settings.name} on ${topic}[${partition}]`;
    this.#store = store;
    this.#inbox = inboxOf(store);
    this.#settings = settings;
    this.#place = /** @type {const} */ ([settings.name, topic, partition]);
  }

  /** Asks the database where to read. @param {Origin} origin */
  async locate({ offset = null, checkpoint = null, first = null, end = null, latestPartitions = null }) {
    const { log, name } = this.#settings;
    const values = [...this.#place, offset, checkpoint, first, end, latestPartitions];
    const { reason, message, ...found } = parseAnswer(await this.#inbox.ask("inbox_locate", values));
    [this.offset, this.checkpoint, this.hasRetries] = [found.offset, found.checkpoint, Boolean(found.has_retries)];
    if (message) log[reason === "deleted" ? "error" : "warn"](`${this.name} ${message}`);
    if (reason === "lost") metricsOf(this.#store).count("rewinds", name);
  }

  /**
   * Processes records in one transaction, or parks a single one after its last attempt.
   * @param {ConsumedRecord[]} messages at least one
   * @param {Handler<any>} handler
   */
  async take(messages, handler) {
    const [{ name, recentIds }, isSingle] = [this.#settings, messages.length === 1];
    const [offset, last] = [String(messages[0]?.offset), messages.at(-1)?.offset ?? 0n];
    const tasks = messages.map((message) => ({ message, result: "parked", ...this.#identify(message) }));
    if (this.#failed.offset !== offset) this.#failed = { offset, attempts: 0, reason: "" };
    const parks = isSingle && this.#failed.attempts >= this.#settings.maxAttempts;
    let [checkpoint, hasRun] = ["", false];
    /** @param {unknown} tx */
    const work = async (tx) => {
      const values = [...this.#place, offset, String(last), this.checkpoint];
      checkpoint = String(await this.#inbox.call(tx, "inbox_advance", values));
      const deliveries = tasks.map(({ delivery }) => delivery);
      await this.#inbox.batch(tx, deliveries, async (verdicts) => {
        for (const [at, task] of tasks.entries()) {
          const effect = () => {
            hasRun = true;
            return (task.failInstead ?? handler)(tx, task.message);
          };
          if (parks) await this.#park(tx, task.delivery, task.message);
          else task.result = await this.#inbox.process(tx, task.delivery, effect, this.#settings, verdicts[at]);
        }
      });
    };
    /** @type {unknown} */
    let handle;
    try {
      await this.#inbox.onPrimary((tx) => work((handle = tx)));
    } catch (error) {
      if (last > this.singleUntil) this.singleUntil = last;
      if (!isSingle) throw error;
      this.#inbox.countFailure(name, error);
      const known = explain(this.#store, error);
      const mustWait = (known && isOutage(known)) || asksToWait(error);
      if (hasRun && !mustWait && !traitsOf(this.#store).isBroken?.(handle))
        this.#failed = { offset, attempts: this.#failed.attempts + 1, reason: summarize(this.#store, error) };
      throw error;
    }
    [this.offset, this.checkpoint, this.#failed.attempts] = [String(last + 1n), checkpoint, 0];
    this.#inbox.count(name, tasks);
    for (const { delivery, message, result } of tasks) recentIds?.note(delivery, message, result);
    if (parks)
      this.#settings.log.error(
        `${this.name} has parked offset ${offset}, see \`concordat inbox parked --database URL\`: ${this.#failed.reason}`,
      );
  }

  /** Passes offsets that hold no record for the handler. @param {bigint} next */
  async skipTo(next) {
    if (next <= BigInt(this.offset ?? next)) return;
    const values = [...this.#place, this.offset, String(next - 1n), this.checkpoint];
    [this.checkpoint, this.offset] = [String(await this.#inbox.ask("inbox_advance", values)), String(next)];
  }

  /** Stores the error for operators, and tells whether that succeeded. @param {string} reason @param {ConsumedRecord} [record] */
  async fail(reason, record) {
    const blamed = record ? [String(record.offset), String(record.timestamp)] : [null, null];
    const values = [...this.#place, ...blamed, reasonBytes(reason)];
    return this.#inbox.ask("inbox_fail", values).then(
      () => true,
      () => false,
    );
  }

  /** Applies one parked record from its row, if an operator has asked for that. @param {Handler<any>} handler */
  async retryNext(handler) {
    if (!this.hasRetries) return;
    const [[name, topic, partition], { log }] = [this.#place, this.#settings];
    /** @type {ConsumedRecord | undefined} */
    let record;
    this.hasRetries = false;
    try {
      const result = await this.#inbox.onPrimary(async (tx) => {
        const row = await this.#inbox.call(tx, "inbox_next_retry", [...this.#place]);
        if (row === null) return undefined;
        const parked = (record = parkedRecord(topic, partition, parseAnswer(row)));
        const { delivery, failInstead } = this.#identify(parked);
        return this.#inbox.process(tx, delivery, failInstead ?? ((tx) => handler(tx, parked)), { log });
      });
      if (result) metricsOf(this.#store).count("records", name, result);
      this.hasRetries = result !== undefined;
    } catch (error) {
      if (!record) throw error;
      const reason = summarize(this.#store, error);
      metricsOf(this.#store).count("records", name, "failed");
      log.error(`${this.name} has retried offset ${record.offset}, which stays parked: ${reason}`);
      this.hasRetries = await this.fail(reason, record);
    }
  }

  /**
   * If idOf() throws, the record is identified by its position, and fails as if its handler had thrown.
   * @param {ConsumedRecord} message
   * @returns {{ delivery: Delivery, failInstead?: () => Promise<never> }}
   */
  #identify(message) {
    const [[name], settings] = [this.#place, this.#settings];
    const record = { ...message, headers: [message.headerEntries] };
    const options = { ...settings, logAppendTime: message.isAppendTime };
    try {
      const chosen = settings.idOf?.(message) ?? "";
      // Buffer.from() would turn each element into one byte, and so give different records the same id.
      if (Array.isArray(chosen)) throw new TypeError("idOf() has returned an array: join it into a string");
      const id = settings.idOf && Buffer.from(chosen);
      return { delivery: new Delivery(name, record, options, id) };
    } catch (error) {
      return {
        delivery: new Delivery(name, record, options, Buffer.alloc(0)),
        failInstead: () => Promise.reject(error),
      };
    }
  }

  /** @param {unknown} tx @param {Delivery} delivery @param {ConsumedRecord} message */
  async #park(tx, delivery, message) {
    const { key, value } = message;
    const packet = this.#store.dialect === "mysql" && (await this.#store.query("SELECT @@max_allowed_packet", [], tx));
    // A byte takes two digits, and the other arguments take less than 8192.
    let room = (Math.min(Number(packet || Infinity), LONGEST_STATEMENT) - 8192) / 2;
    const parts = [delivery.id, key, value].map((part) => ((room -= part?.length ?? 0) >= 0 ? part : null));
    const values = [...delivery.place, ...parts, reasonBytes(this.#failed.reason)];
    // A row without headers is incomplete, so its retry reads the record from Kafka.
    const headers = JSON.stringify(message.headerEntries.map((pair) => pair.map(toHex)));
    const rest = [Number(message.isAppendTime), headers.length <= room ? headers : null];
    await this.#inbox.call(tx, "inbox_park_record", [...values, ...rest]);
  }
}

exports.Cursor = Cursor;
