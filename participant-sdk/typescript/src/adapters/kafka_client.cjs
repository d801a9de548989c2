// The consumer's requests to Kafka. The stream of @platformatic/kafka cannot pause or rewind one partition, and its
// commit() sends no metadata. This file therefore uses fetch(), and the package's functions for single requests.
const kafka = require("@platformatic/kafka");
const { describe } = require("../shared/errors.cjs");

/** @import { ConsumedRecord, ConsumerOptions } from "./kafka.cjs" */

/** @typedef {{ topic: string, partition: number }} Place */
/** @typedef {{ generationId: number, memberId: string, places: Place[] }} Assignment */
/** @typedef {{ records: ConsumedRecord[], next: bigint } | { error: unknown, isOutOfRange: boolean }} Fetched */

const OLDEST_VERSION = "2.15.0";
const PARTITION_BYTES = 2 ** 20; // a broker still sends a larger batch if it is the first in its answer
const HAS_APPEND_TIME = 0x08;
const IS_CONTROL = 0x20;

/** The client's outer errors say only how often it has tried. @param {any} error @returns {any} */
const innermost = (error) => (error?.errors?.length ? innermost(error.errors.at(-1)) : error);

/** @param {unknown} error */
const describeKafkaError = (error) => describe(innermost(error));

/** Returns the last answer of a broker inside an error. @param {any} error @returns {any} */
const answerIn = (error) => error && (error.response ?? answerIn(error.errors?.at(-1)));

/** @param {Place} place @param {kafka.RecordsBatch} batch @returns {ConsumedRecord[]} */
function recordsOf({ topic, partition }, { attributes, firstOffset, firstTimestamp, maxTimestamp, records }) {
  const isAppendTime = (attributes & HAS_APPEND_TIME) !== 0;
  return (attributes & IS_CONTROL ? [] : records).map(({ offsetDelta, timestampDelta, key, value, headers }) => {
    /** @type {ConsumedRecord["headerEntries"]} */
    const headerEntries = headers.map(([name, bytes]) => [String(name), bytes]);
    const offset = firstOffset + BigInt(offsetDelta);
    const timestamp = isAppendTime ? maxTimestamp : firstTimestamp + timestampDelta;
    return {
      topic,
      partition,
      offset,
      timestamp,
      isAppendTime,
      key,
      value,
      headers: new Map(headerEntries),
      headerEntries,
    };
  });
}

class KafkaClient {
  #member;
  /**
   * Fetches have connections of their own, so that no other request waits behind them. This client knows no topics and
   * no rack, so it asks the given leader. With its own list of partitions it would throw at a new one.
   */
  #reader;
  /** @type {Assignment | undefined} */
  #assignment;
  /** The ids and sizes of the topics at the last join. It is empty if the client must join. */
  #joinedWith = "";
  /** @type {kafka.ClusterMetadata["topics"]} */
  #topics = new Map();

  /** @param {ConsumerOptions} options */
  constructor(options) {
    if (kafka.clientSoftwareVersion.localeCompare(OLDEST_VERSION, "en", { numeric: true }) < 0)
      throw new Error(
        `the consumer needs @platformatic/kafka >= ${OLDEST_VERSION}, but has ${kafka.clientSoftwareVersion}`,
      );
    const isolationLevel = kafka.FetchIsolationLevels.READ_COMMITTED;
    const settings = { ...options, isolationLevel, groupProtocol: /** @type {const} */ ("classic") };
    this.#member = new kafka.Consumer(settings);
    const forFetches = { ...settings, retries: 1, retryDelay: 0 }; // the retry renews a fetch session
    Reflect.deleteProperty(forFetches, "clientRack");
    this.#reader = new kafka.Consumer(forFetches);
    this.#member.on("consumer:group:join", () => {
      const { generationId, memberId, assignments } = this.#member;
      // The group's leader assigns its own topics to all members, also to an older replica that lacks one.
      const subscribed = (assignments ?? []).filter(({ topic }) => this.#member.topics.current.includes(topic));
      const places = subscribed.flatMap(({ topic, partitions }) =>
        partitions.map((partition) => ({ topic, partition })),
      );
      this.#assignment = { generationId, memberId: String(memberId), places };
    });
    this.#member.on("error", () => (this.#joinedWith = "")); // the client has given up a rebalance
  }

  /** Is undefined during a rebalance, and a new object after it. */
  get assignment() {
    return this.#member.isActive() ? this.#assignment : undefined;
  }

  /** @param {string[]} topics */
  subscribe(topics) {
    this.#member.topics.trackAll(...topics);
  }

  /** Reads the leaders, and joins the group if needed. The client itself notices no new partition or recreated topic. */
  async refresh() {
    const { topics } = await this.#member.metadata({ topics: this.#member.topics.current, forceUpdate: true });
    const shape = [...topics.values()]
      .map(({ id, partitionsCount }) => `${id} ${partitionsCount}`)
      .sort()
      .join();
    this.#topics = topics;
    const isRebalancing = this.#joinedWith && !this.#member.isActive();
    if (shape === this.#joinedWith || isRebalancing) return;
    [this.#joinedWith, this.#assignment] = ["", undefined];
    await this.#member.joinGroup({});
    this.#joinedWith = shape;
  }

  /** @param {Place} place */
  partitionCount({ topic }) {
    return this.#topics.get(topic)?.partitionsCount ?? 0;
  }

  /** Returns -1 if the partition has no known leader. @param {Place} place */
  leaderOf({ topic, partition }) {
    return this.#topics.get(topic)?.partitions[partition]?.leader ?? -1;
  }

  /** Returns the first offset and the end of a partition. @param {Place} place */
  async range({ topic, partition }) {
    /** @param {bigint} timestamp */
    const offsetAt = async (timestamp) => {
      const found = await this.#member.listOffsets({
        topics: [topic],
        partitions: { [topic]: [partition] },
        timestamp,
      });
      return String(found.get(topic)?.[partition]);
    };
    const { EARLIEST, LATEST } = kafka.ListOffsetTimestamps;
    return { first: await offsetAt(EARLIEST), end: await offsetAt(LATEST) };
  }

  /** Returns the group's offset, if it has one. @param {Place} place */
  async committed({ topic, partition }) {
    const group = {
      groupId: this.#member.groupId,
      memberEpoch: -1,
      topics: [{ name: topic, partitionIndexes: [partition] }],
    };
    const answer = await kafka.offsetFetchV8.api.async(await this.#coordinator(), [group], false);
    const found = answer.groups[0]?.topics[0]?.partitions[0];
    if (!found) throw new Error("Kafka has not listed the partition");
    if (found.committedOffset < 0) return undefined;
    // Another program may have left metadata that the database cannot take as text.
    return {
      offset: String(found.committedOffset),
      checkpoint: /^[!-~]+$/.test(found.metadata ?? "") ? String(found.metadata) : null,
    };
  }

  /**
   * Kafka rejects the commit if the assignment is out of date.
   * @param {Assignment} assignment
   * @param {Place} place
   * @param {string} offset
   * @param {string | null} committedMetadata
   */
  async commit({ generationId, memberId }, { topic, partition }, offset, committedMetadata) {
    const { groupId, groupInstanceId } = this.#member;
    const entry = {
      partitionIndex: partition,
      committedOffset: BigInt(offset),
      committedLeaderEpoch: -1,
      committedMetadata,
    };
    const [connection, topics] = [await this.#coordinator(), [{ name: topic, partitions: [entry] }]];
    await kafka.offsetCommitV8.api.async(connection, groupId, generationId, memberId, groupInstanceId, topics);
  }

  /**
   * Reads partitions of one broker, and returns a result for each. Never rejects.
   * @param {number} node
   * @param {(Place & { position: bigint })[]} wanted
   * @param {number} maxWaitTime
   * @returns {Promise<Fetched[]>}
   */
  async fetch(node, wanted, maxWaitTime) {
    const ids = wanted.map(({ topic }) => String(this.#topics.get(topic)?.id));
    const fixed = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, partitionMaxBytes: PARTITION_BYTES };
    const topics = [...new Set(ids)].map((topicId) => ({
      topicId,
      partitions: wanted
        .filter((_, at) => ids[at] === topicId)
        .map(({ partition, position }) => ({ ...fixed, partition, fetchOffset: position })),
    }));
    /** @type {unknown} */
    let error;
    /** @type {kafka.fetchV17.FetchResponse | undefined} */
    const answer = await this.#reader
      .fetch({ node, topics, maxWaitTime })
      .catch((thrown) => answerIn((error = thrown)));
    if (error) this.#reader.clearMetadata(); // a broker may be new, or have a new address
    return wanted.map(({ position, ...place }, at) => {
      if (!answer?.responses || answer.errorCode) return { error: innermost(error), isOutOfRange: false };
      const found = answer.responses
        .flatMap(({ topicId, partitions }) => (topicId === ids[at] ? partitions : []))
        .find(({ partitionIndex }) => partitionIndex === place.partition);
      if (found?.errorCode) {
        const own = new kafka.ProtocolError(found.errorCode);
        return { error: own, isOutOfRange: own.apiId === "OFFSET_OUT_OF_RANGE" };
      }
      // After an error in any partition, the client has not removed the records of aborted transactions.
      const batches = error ? [] : (found?.records ?? []);
      const records = batches.flatMap((batch) => recordsOf(place, batch)).filter(({ offset }) => offset >= position);
      // A batch keeps its last offset even if compaction has emptied it.
      const last = batches.at(-1);
      return { records, next: last ? last.firstOffset + BigInt(last.lastOffsetDelta + 1) : position };
    });
  }

  async close() {
    await Promise.all([this.#member.close(), this.#reader.close()]);
  }

  async #coordinator() {
    const node = await this.#member.findGroupCoordinator();
    const connection = (await this.#member.connectToBrokers([node])).get(node);
    if (!connection) throw new Error("Kafka has not listed the group's coordinator");
    return connection;
  }
}

exports.KafkaClient = KafkaClient;
exports.describeKafkaError = describeKafkaError;
