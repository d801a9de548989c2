// A consumer on KafkaJS that gives each record one effect in the database.
const { outsideTransaction } = require("../shared/context.cjs");
const { metricsOf, prometheusText } = require("../shared/metrics.cjs");
const { warnOfMisspellings } = require("../shared/options.cjs");
const { Pending, deferred, ignore, repeat } = require("../shared/waiting.cjs");
const { withoutAborted } = require("./kafkajs_aborted.cjs");
const { Partition, SHORTEST_PAUSE } = require("./kafkajs_partition.cjs");

/** @import { EachBatchPayload, Kafka } from "kafkajs" */
/** @import { Store } from "../index.cjs" */
/** @import { ConsumerOptions, Handler } from "./kafkajs.cjs" */

const LONGEST_FETCH = 500; // a seek takes effect only with the next fetch
const HEARTBEAT_CHECK = 500;
const TOPIC_RESOURCE = 2;

class Consumer {
  /** @type {Map<string, Partition>} */
  #partitions = new Map();
  /** Revoked partitions that may still be in a transaction, and running checks of topics. */
  #leaving = new Pending();
  #ended = deferred();
  #isStopped = false;
  /** @type {Set<string>} */
  #checkedTopics = new Set();
  /** @type {Promise<void> | undefined} */
  #running;
  #member;
  #concurrency;

  /** @param {Store<any>} store @param {Kafka} kafka @param {ConsumerOptions} options */
  constructor(store, kafka, options) {
    const { name = options.groupId, maxAttempts = 10, fromBeginning = true, log = console } = options;
    warnOfMisspellings("consumer", options, log);
    if (!(maxAttempts >= 1)) throw new TypeError("maxAttempts must be at least 1, or Infinity");
    const client = withoutAborted(kafka).consumer({
      maxWaitTimeInMs: LONGEST_FETCH,
      ...options,
      readUncommitted: false,
    });
    const [admin, hadOffset] = [kafka.admin(), new Set()];
    this.#member = { ...options, name, maxAttempts, fromBeginning, log, store, client, admin, hadOffset };
    this.#concurrency = options.partitionsConsumedConcurrently ?? 1;
    this.#ended.promise.catch(ignore); // run() awaits it only after the start
    client.on(client.events.GROUP_JOIN, ({ payload }) => this.#assign(payload.memberAssignment));
    client.on(client.events.REBALANCING, () => this.#assign({}));
    client.on(client.events.CRASH, ({ payload }) => {
      this.#assign({});
      if (!payload.restart) this.#ended.reject(payload.error);
    });
  }

  /** @param {(string | RegExp)[]} topics @param {Handler<any>} handler */
  async run(topics, handler) {
    if (typeof handler !== "function") throw new TypeError("the handler must be a function");
    if (this.#running) throw new Error("a consumer runs only once");
    await (this.#running = outsideTransaction(() => this.#run(topics, handler)));
  }

  async stop() {
    this.#isStopped = true;
    this.#ended.resolve();
    await this.#running?.catch(ignore);
  }

  collectMetrics() {
    return metricsOf(this.#member.store).collect();
  }

  metrics() {
    return prometheusText(this.collectMetrics());
  }

  /** @param {(string | RegExp)[]} topics @param {Handler<any>} handler */
  async #run(topics, handler) {
    const { client, admin } = this.#member;
    const stopTending = repeat(async () => {
      for (const partition of this.#partitions.values()) await partition.tend();
    }, SHORTEST_PAUSE);
    try {
      await admin.connect();
      await client.connect();
      // The client must not jump to the end when Kafka has deleted its offset.
      await client.subscribe({ topics, fromBeginning: true });
      await client.run({
        autoCommit: false,
        eachBatchAutoResolve: false,
        partitionsConsumedConcurrently: this.#concurrency,
        eachBatch: (payload) => this.#take(payload, handler),
      });
      await this.#ended.promise;
    } finally {
      await Promise.all([
        stopTending(),
        this.#leaving.drained(),
        ...[...this.#partitions.values()].map((one) => one.stop()),
      ]);
      await client.disconnect().finally(() => admin.disconnect());
    }
  }

  /** @param {EachBatchPayload} payload @param {Handler<any>} handler */
  async #take(payload, handler) {
    // KafkaJS sends no heartbeat while a handler waits for the database.
    const stopBeating = repeat(() => payload.heartbeat().catch(ignore), HEARTBEAT_CHECK);
    try {
      await this.#partitions.get(`${payload.batch.topic} ${payload.batch.partition}`)?.take(payload, handler);
    } finally {
      await stopBeating();
    }
  }

  /** Rejects if the client may not read the topic's configuration. @param {string} name */
  async #warnIfCompacted(name) {
    if (this.#checkedTopics.has(name)) return;
    this.#checkedTopics.add(name);
    const resources = [{ type: TOPIC_RESOURCE, name, configNames: ["cleanup.policy"] }];
    const answer = await this.#member.admin.describeConfigs({ resources, includeSynonyms: false });
    if (answer.resources[0]?.configEntries[0]?.configValue.includes("compact"))
      this.#member.log.warn(
        `concordat: the topic ${name} is compacted, and KafkaJS can stall at a batch that compaction has emptied: ` +
          "use the Consumer of concordat-sdk/kafka",
      );
  }

  /** @param {Record<string, number[]>} assignment */
  #assign(assignment) {
    for (const partition of this.#partitions.values()) {
      partition.isRevoked = true;
      this.#leaving.add(partition.stop());
    }
    this.#partitions = new Map();
    for (const [topic, numbers] of this.#isStopped ? [] : Object.entries(assignment)) {
      this.#leaving.add(this.#warnIfCompacted(topic));
      // A fetch before the first seek could be out of range, and KafkaJS would then overwrite the group's offset.
      this.#member.client.pause([{ topic, partitions: numbers }]);
      for (const number of numbers)
        this.#partitions.set(`${topic} ${number}`, new Partition(this.#member, topic, number));
    }
  }
}

module.exports = { Consumer };
