// Keeps the position of KafkaJS in one assigned partition equal to the cursor in the database.
const { Cursor } = require("../events/cursor.cjs");
const { describe } = require("../shared/errors.cjs");
const { summarize } = require("../shared/failures.cjs");
const { ignore } = require("../shared/waiting.cjs");

/** @import { Admin, Consumer, EachBatchPayload } from "kafkajs" */
/** @import { Settings } from "../events/cursor.cjs" */
/** @import { Store } from "../index.cjs" */
/** @import { Handler } from "./kafkajs.cjs" */

/**
 * @typedef {object} Membership
 * @property {Store<any>} store
 * @property {Consumer} client
 * @property {Admin} admin
 * @property {string} groupId
 * @property {boolean} fromBeginning
 * @property {Set<string>} hadOffset names the cursors for which the group has had an offset. It outlasts assignments
 */
/** @typedef {Settings & Membership} Member */

const SHORTEST_PAUSE = 100;
const LONGEST_PAUSE = 5000;
const RESUME_INTERVAL = 5000;
const COMMIT_INTERVAL = 1000;
const VANISHED = "the group's offset has vanished, as it does when a topic is recreated";

class Partition {
  isRevoked = false;
  #isStopped = false;
  /** The client's next record is the cursor's next one. */
  #isPositioned = false;
  /** The offset at which the first batch after a seek must begin. @type {string | undefined} */
  #expected;
  #soughtOffset = "0";
  #resumeAt = 0;
  #commitAt = 0;
  #checkAt = 0;
  #pause = SHORTEST_PAUSE;
  /** The checkpoint that Kafka has. @type {string | null} */
  #committed = null;
  /** @type {Promise<unknown> | undefined} */
  #task;
  #member;
  #place;
  #cursor;

  /** @param {Member} member @param {string} topic @param {number} partition */
  constructor(member, topic, partition) {
    this.#member = member;
    this.#place = { topic, partition };
    this.#cursor = new Cursor(member.store, member, topic, partition);
  }

  get #isActive() {
    return !this.isRevoked && !this.#isStopped;
  }

  /** Does what is due between batches. Never rejects. */
  async tend() {
    if (!this.#task) await this.#alone(() => this.#doWhatIsDue());
  }

  /** Rejects only with an error of the heartbeat. @param {EachBatchPayload} payload @param {Handler<any>} handler */
  take(payload, handler) {
    return this.#alone(() => this.#take(payload, handler));
  }

  /** Waits for the running record, and commits. */
  stop() {
    this.#isStopped = true;
    return this.#alone(() => this.#commit());
  }

  /** @param {() => Promise<void>} task */
  async #alone(task) {
    while (this.#task) await this.#task;
    const running = task().finally(() => (this.#task = undefined));
    this.#task = running.catch(ignore);
    return running;
  }

  /** @param {EachBatchPayload} payload @param {Handler<any>} handler */
  async #take({ batch, heartbeat, isStale, pause, resolveOffset }, handler) {
    for (const message of batch.messages) {
      await heartbeat();
      await this.#doWhatIsDue();
      if (!this.#isActive || !this.#isPositioned) break;
      if (isStale() || !this.#follows(message.offset)) return;
      try {
        await this.#cursor.take(message, (tx) => handler(tx, { ...this.#place, message }));
      } catch (error) {
        this.#backOff(error, `at offset ${message.offset}`);
        break;
      }
      this.#pause = SHORTEST_PAUSE;
      if (!this.isRevoked) resolveOffset(message.offset);
    }
    if (!this.isRevoked && (this.#isStopped || !this.#isPositioned)) pause();
  }

  /**
   * After a rebalance or a change of the leader, isStale() misses batches from before a seek. A gap is therefore real
   * only if a second seek shows it again.
   * @param {string} offset
   */
  #follows(offset) {
    const follows = (this.#expected ?? offset) === offset || this.#soughtOffset === offset;
    this.#expected = follows ? undefined : offset;
    if (!follows) this.#member.client.seek({ ...this.#place, offset: this.#soughtOffset });
    return follows;
  }

  async #doWhatIsDue() {
    if (this.#isActive && performance.now() >= this.#resumeAt)
      await this.#resume().catch((error) => this.#backOff(error, "to find its position"));
    if (performance.now() >= this.#commitAt) await this.#commit();
  }

  async #resume() {
    const before = this.#cursor.offset;
    await (before === null ? this.#start() : this.#cursor.resume());
    if (this.#cursor.offset !== before || !this.#isPositioned) await this.#seek(BigInt(this.#cursor.offset ?? 0));
    [this.#isPositioned, this.#resumeAt] = [true, performance.now() + RESUME_INTERVAL];
  }

  async #start() {
    const [{ fromBeginning, hadOffset, log }, { name }] = [this.#member, this.#cursor];
    const { offset, metadata } = await this.#groupOffset();
    if (BigInt(offset) >= 0) {
      hadOffset.add(name);
      // Another program may have left metadata that the database cannot take as text.
      return this.#cursor.resume(offset, /^[!-~]+$/.test(metadata ?? "") ? metadata : null);
    }
    if (hadOffset.has(name)) {
      await this.#cursor.resume((await this.#range()).low);
      if (!this.isRevoked) hadOffset.delete(name);
      return log.warn(`${name} starts again at the earliest offset: ${VANISHED}`);
    }
    if (!fromBeginning) await this.#cursor.resume();
    if (this.#cursor.offset === null) await this.#cursor.resume((await this.#range())[fromBeginning ? "low" : "high"]);
  }

  /** Outside the range, KafkaJS would commit an offset by itself. @param {bigint} offset */
  async #seek(offset) {
    const [{ client, log }, { topic, partition }] = [this.#member, this.#place];
    const range = await this.#range();
    const [low, high] = [BigInt(range.low), BigInt(range.high)];
    if (this.isRevoked) return;
    if (offset < low)
      log.error(`${this.#cursor.name} cannot read offsets ${offset} to ${low - 1n}: Kafka has deleted them`);
    if (offset > high) log.warn(`${this.#cursor.name} reads from the beginning, because Kafka has no offset ${offset}`);
    this.#expected = this.#soughtOffset = String(offset < low || offset > high ? low : offset);
    client.seek({ topic, partition, offset: this.#soughtOffset });
    if (client.paused().some((one) => one.topic === topic && one.partitions.includes(partition)))
      client.resume([{ topic, partitions: [partition] }]);
  }

  async #groupOffset() {
    const { admin, groupId } = this.#member;
    const [found] = await admin.fetchOffsets({ groupId, topics: [this.#place.topic] });
    return this.#own(found?.partitions);
  }

  async #range() {
    return this.#own(await this.#member.admin.fetchTopicOffsets(this.#place.topic));
  }

  /** @template {{ partition: number }} T @param {T[] | undefined} partitions */
  #own(partitions) {
    const own = partitions?.find(({ partition }) => partition === this.#place.partition);
    if (!own) throw new Error("Kafka has not listed the partition");
    return own;
  }

  async #commit() {
    const { offset, checkpoint, name } = this.#cursor;
    const { client, hadOffset, log } = this.#member;
    const hasMoved = checkpoint !== this.#committed;
    const isDue = hasMoved || (this.#isActive && performance.now() >= this.#checkAt);
    if (this.isRevoked || offset === null || !isDue) return;
    try {
      // Kafka deletes a group's offsets with their topic. A commit would hide that, so this check precedes it.
      if (hadOffset.has(name) && BigInt((await this.#groupOffset()).offset) < 0) return this.#dropCursor();
      if (hasMoved && !this.isRevoked) {
        await client.commitOffsets([{ ...this.#place, offset, metadata: checkpoint }]);
        this.#committed = checkpoint;
        hadOffset.add(name);
      }
    } catch (error) {
      log.warn(`${name} cannot commit its offset now: ${describe(error)}`);
    }
    [this.#commitAt, this.#checkAt] = [performance.now() + COMMIT_INTERVAL, performance.now() + RESUME_INTERVAL];
  }

  #dropCursor() {
    this.#cursor = new Cursor(this.#member.store, this.#member, this.#place.topic, this.#place.partition);
    [this.#isPositioned, this.#resumeAt] = [false, 0];
  }

  /** @param {unknown} error @param {string} step */
  #backOff(error, step) {
    const { log, store } = this.#member;
    log.warn(`${this.#cursor.name} fails ${step}, and tries again in ${this.#pause} ms: ${summarize(store, error)}`);
    [this.#isPositioned, this.#resumeAt] = [false, performance.now() + this.#pause];
    this.#pause = Math.min(2 * this.#pause, LONGEST_PAUSE);
  }
}

exports.Partition = Partition;
exports.SHORTEST_PAUSE = SHORTEST_PAUSE;
