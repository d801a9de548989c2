// Reads one assigned partition from its cursor, and commits the cursor to Kafka.
const { Cursor } = require("../events/cursor.cjs");
const { summarize } = require("../shared/failures.cjs");
const { ignore } = require("../shared/waiting.cjs");
const { describeKafkaError } = require("./kafka_client.cjs");

/** @import { Settings } from "../events/cursor.cjs" */
/** @import { Store } from "../index.cjs" */
/** @import { ConsumedRecord, Handler } from "./kafka.cjs" */
/** @import { Assignment, Fetched, KafkaClient, Place } from "./kafka_client.cjs" */

/**
 * @typedef {object} Membership
 * @property {Store<any>} store
 * @property {KafkaClient} client
 * @property {number} batchRecords
 * @property {boolean} fromBeginning
 * @property {boolean} isStopped
 * @property {Set<string>} hadOffset names the cursors for which the group has had an offset. It outlasts assignments
 */
/** @typedef {Settings & Membership} Member */

const SHORTEST_PAUSE = 100;
const LONGEST_PAUSE = 5000;
const LOCATE_INTERVAL = 5000;
const COMMIT_INTERVAL = 1000;
const LONGEST_TURN = 200;
const VANISHED = "the group's offset has vanished, as it does when a topic is recreated";

class Partition {
  /**
   * The fetched records that wait, and the offset of the next fetch. A failure drops the object and a seek replaces
   * it, so the answer to an earlier fetch has no effect.
   * @type {{ fetched: Fetched, isFetching: boolean } | undefined}
   */
  #reading;
  /** The request for the partition's range. @type {{ answer: ReturnType<KafkaClient["range"]>, isDone: boolean } | undefined} */
  #lookup;
  #locateAt = 0;
  #commitAt = 0;
  #pause = SHORTEST_PAUSE;
  /** The checkpoint that Kafka has. @type {string | null} */
  #committed = null;
  #member;
  #assignment;
  #cursor;

  /** @param {Member} member @param {Assignment} assignment @param {Place} place */
  constructor(member, assignment, place) {
    this.place = place;
    this.#member = member;
    this.#assignment = assignment;
    this.#cursor = new Cursor(member.store, member, place.topic, place.partition);
  }

  get #isAssigned() {
    return this.#member.client.assignment === this.#assignment;
  }

  get #isActive() {
    return this.#isAssigned && !this.#member.isStopped;
  }

  get hasWork() {
    const fetched = this.#reading?.fetched;
    return fetched !== undefined && ("error" in fetched || fetched.records.length > 0 || this.#cursor.hasRetries);
  }

  /** Returns a request if the partition needs records. The caller must pass the result to `deliver`. */
  beginFetch() {
    const reading = this.#reading;
    if (!this.#isActive || !reading || reading.isFetching) return undefined;
    if ("error" in reading.fetched || reading.fetched.records.length > 0) return undefined;
    reading.isFetching = true;
    const deliver = (/** @type {Fetched} */ fetched) => Object.assign(reading, { fetched, isFetching: false });
    return { ...this.place, position: reading.fetched.next, deliver };
  }

  /** Does what is due, and handles records for a short time. Never rejects. @param {Handler<any>} handler */
  async turn(handler) {
    try {
      if (this.#isActive && performance.now() >= this.#locateAt && this.#lookup?.isDone !== false) await this.#locate();
      if (this.#isActive) await this.#cursor.retryNext(handler);
      if (this.#isActive) await this.#process(handler);
    } catch (error) {
      await this.#backOff(error);
    }
    if (performance.now() >= this.#commitAt) await this.commit();
  }

  /** Never rejects. */
  async commit() {
    const [{ offset, checkpoint, name }, { client, hadOffset, log }] = [this.#cursor, this.#member];
    if (!this.#isAssigned || offset === null || checkpoint === this.#committed) return;
    try {
      // Kafka deletes a group's offsets with their topic. A commit would hide that, so this check precedes it.
      if (hadOffset.has(name) && !(await client.committed(this.place))) {
        [this.#cursor.offset, this.#reading, this.#locateAt] = [null, undefined, 0];
        return;
      }
      await client.commit(this.#assignment, this.place, offset, checkpoint);
      this.#committed = checkpoint;
      hadOffset.add(name);
    } catch (error) {
      log.warn(`${name} cannot commit its offset now: ${describeKafkaError(error)}`);
    }
    this.#commitAt = performance.now() + COMMIT_INTERVAL;
  }

  /** @param {Handler<any>} handler */
  async #process(handler) {
    const [fetched, until] = [this.#reading?.fetched, performance.now() + LONGEST_TURN];
    if (!fetched) return;
    if ("error" in fetched) {
      if (!fetched.isOutOfRange) throw fetched.error;
      await this.#cursor.locate(await this.#member.client.range(this.place));
      return this.#seek();
    }
    // Commit markers and aborted records would otherwise count as lag.
    if (fetched.records.length === 0) return this.#cursor.skipTo(fetched.next);
    while (this.#isActive && performance.now() < until) {
      const [first] = fetched.records;
      if (!first) return;
      const batch = fetched.records.splice(0, first.offset > this.#cursor.singleUntil ? this.#member.batchRecords : 1);
      try {
        await this.#cursor.take(batch, handler);
      } catch (error) {
        return this.#backOff(error, batch);
      }
      this.#pause = SHORTEST_PAUSE;
    }
  }

  async #locate() {
    const { offset, checkpoint } = this.#cursor;
    await (offset === null ? this.#start() : this.#cursor.locate({ offset, checkpoint }));
    if (this.#lookup) return;
    if (!this.#reading || this.#cursor.offset !== offset) this.#seek();
    this.#locateAt = performance.now() + LOCATE_INTERVAL;
  }

  async #start() {
    const [{ client, fromBeginning, hadOffset, log }, { name }] = [this.#member, this.#cursor];
    const lookup = this.#lookup;
    this.#lookup = undefined;
    const committed = await client.committed(this.place);
    if (!committed && !lookup) return this.#askForRange();
    const hasVanished = !committed && hadOffset.has(name);
    const latestPartitions = fromBeginning || hasVanished ? null : client.partitionCount(this.place);
    await this.#cursor.locate({ ...(committed ?? (await lookup?.answer)), latestPartitions });
    if (committed) hadOffset.add(name);
    else if (hadOffset.delete(name)) log.warn(`${name} starts again at the earliest offset: ${VANISHED}`);
  }

  /** A later turn takes the answer, so that an unreachable broker delays no other. */
  #askForRange() {
    const lookup = { answer: this.#member.client.range(this.place), isDone: false };
    this.#lookup = lookup;
    void lookup.answer.catch(ignore).then(() => (lookup.isDone = true));
  }

  #seek() {
    this.#reading = { fetched: { records: [], next: BigInt(this.#cursor.offset ?? 0) }, isFetching: false };
  }

  /** @param {unknown} error @param {ConsumedRecord[]} records those of the failed transaction */
  async #backOff(error, [record, second] = []) {
    const { log, store } = this.#member;
    const reason = error instanceof AggregateError ? describeKafkaError(error) : summarize(store, error);
    const step = record ? `${second ? " in a batch" : ""} at offset ${record.offset}` : "";
    log.warn(`${this.#cursor.name} fails${step}, and tries again in ${this.#pause} ms: ${reason}`);
    await this.#cursor.fail(reason, second ? undefined : record);
    [this.#reading, this.#locateAt] = [undefined, performance.now() + this.#pause];
    this.#pause = Math.min(2 * this.#pause, LONGEST_PAUSE);
  }
}

exports.Partition = Partition;
exports.SHORTEST_PAUSE = SHORTEST_PAUSE;
