// A consumer's transactions on one partition. docs/internals/inbox.md explains the checkpoints.
const { explain, isStalePlan, showsLoss, summarize } = require("../shared/failures.cjs");
const { metricsOf } = require("../shared/metrics.cjs");
const { traitsOf } = require("../shared/stores/traits.cjs");
const { inboxOf } = require("./inbox.cjs");
const { Delivery } = require("./records.cjs");

/** @import { Explanation, KafkaMessage, Log, OnceOptions, Store } from "../index.cjs" */

/** @typedef {OnceOptions & { name: string, maxAttempts: number, log: Log }} Settings */
/** @typedef {KafkaMessage & { key: Buffer | null, value: Buffer | null }} Message */

const LONGEST_STATEMENT = 2 ** 24; // that all drivers send
const OUTAGE_STATES = /^(25006|28|3D|40|53|55P03|57|58|IN410)/;
const MYSQL_CONFLICTS = [1020, 1205, 1206, 1213, 1969, 3024, 3101, 3572];
const MYSQL_SHORTAGES = [3, 1021, 1030, 1037, 1040, 1041, 1114, 1180, 1203, 1226, 1792, 3100];
/** @type {Record<string, string>} */
const REASONS = {
  lost: "the database has lost commits",
  skipped: "another program has moved the group's offset past unprocessed records",
  retry: "an operator retries parked records",
};

/** @param {Explanation} known */
const isOutage = (known) =>
  showsLoss(known) ||
  isStalePlan(known) ||
  OUTAGE_STATES.test(known.sqlstate) ||
  [...MYSQL_CONFLICTS, ...MYSQL_SHORTAGES].includes(known.errno ?? 0);

/** Takes one call at a time. After any error the caller must resume(), and read from `offset` again. */
class Cursor {
  /** @type {string | null} */
  offset = null;
  /** @type {string | null} */
  checkpoint = null;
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

  /** Asks the database where to read. Changes nothing if neither the caller nor the database has an offset. */
  async resume(offset = this.offset, checkpoint = this.checkpoint) {
    const answer = await this.#transaction((tx) =>
      this.#inbox.call(tx, "inbox_resume", [...this.#place, offset, checkpoint]),
    );
    if (answer === null) return;
    const [reason = "", start = null, next = null] = String(answer).split(" ");
    [this.offset, this.checkpoint] = [start, next];
    if (REASONS[reason]) this.#settings.log.warn(`${this.name} reads from offset ${start}, because ${REASONS[reason]}`);
    if (reason === "lost") metricsOf(this.#store).count("rewinds", this.#settings.name);
  }

  /** Processes a record, or parks it after the last attempt. @param {Message} message @param {(tx: any) => unknown} effect */
  async take(message, effect) {
    const [[name, topic, partition], offset] = [this.#place, String(message.offset)];
    const delivery = new Delivery(name, { topic, partition, message }, this.#settings);
    if (this.#failed.offset !== offset) this.#failed = { offset, attempts: 0, reason: "" };
    const parks = this.#failed.attempts >= this.#settings.maxAttempts;
    let [checkpoint, hasRun] = ["", false];
    /** @param {unknown} tx */
    const noted = (tx) => {
      hasRun = true;
      return effect(tx);
    };
    /** @param {unknown} tx */
    const work = async (tx) => {
      const values = [...this.#place, offset, offset, this.checkpoint];
      checkpoint = String(await this.#inbox.call(tx, "inbox_advance", values));
      if (parks) return this.#park(tx, delivery, message);
      return this.#inbox.process(tx, delivery, noted, { strict: true, log: this.#settings.log });
    };
    /** @type {unknown} */
    let handle;
    try {
      await this.#inbox.counted(
        name,
        this.#transaction((tx) => work((handle = tx))),
      );
    } catch (error) {
      const known = explain(this.#store, error);
      if (hasRun && !(known && isOutage(known)) && !traitsOf(this.#store).isBroken?.(handle))
        this.#failed = { offset, attempts: this.#failed.attempts + 1, reason: summarize(this.#store, error) };
      throw error;
    }
    [this.offset, this.checkpoint, this.#failed.attempts] = [String(BigInt(offset) + 1n), checkpoint, 0];
    if (parks)
      this.#settings.log.error(
        `${this.name} has parked offset ${offset}, see \`concordat inbox parked --database URL\`: ${this.#failed.reason}`,
      );
  }

  /** @param {unknown} tx @param {Delivery} delivery @param {Message} message */
  async #park(tx, delivery, { key, value }) {
    const packet = this.#store.dialect === "mysql" && (await this.#store.query("SELECT @@max_allowed_packet", [], tx));
    // A byte takes two digits, and the other arguments take less than 8192.
    let room = (Math.min(Number(packet || Infinity), LONGEST_STATEMENT) - 8192) / 2;
    const parts = [delivery.id, key, value].map((part) => ((room -= part?.length ?? 0) >= 0 ? part : null));
    await this.#inbox.call(tx, "inbox_park", [
      ...delivery.place,
      ...parts,
      Buffer.from(this.#failed.reason).subarray(0, 2000),
    ]);
    return "parked";
  }

  /** @template T @param {(tx: unknown) => Promise<T>} task */
  #transaction(task) {
    return this.#inbox.transaction(async (tx) => {
      try {
        return await task(tx);
      } catch (error) {
        // The server is read-only, and a new connection may reach the new primary.
        if (explain(this.#store, error)?.sqlstate === "25006") traitsOf(this.#store).discard?.(tx);
        throw error;
      }
    });
  }
}

exports.Cursor = Cursor;
