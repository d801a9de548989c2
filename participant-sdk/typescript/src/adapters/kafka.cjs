// A consumer on @platformatic/kafka that gives each record one effect in the database.
const { inboxOf } = require("../events/inbox.cjs");
const { RecentIds } = require("../events/recent_ids.cjs");
const { outsideTransaction } = require("../shared/context.cjs");
const { metricsOf, prometheusText } = require("../shared/metrics.cjs");
const { checkSpelling } = require("../shared/options.cjs");
const { deferred, ignore, repeat, settlesWithin } = require("../shared/waiting.cjs");
const { KafkaClient, describeKafkaError } = require("./kafka_client.cjs");
const { Partition, SHORTEST_PAUSE } = require("./kafka_partition.cjs");

/** @import { Store } from "../index.cjs" */
/** @import { ConsumerOptions, Handler } from "./kafka.cjs" */
/** @import { Assignment } from "./kafka_client.cjs" */

const LONGEST_FETCH = 500; // a partition that was paused waits for the running fetch of its broker
const REFRESH_INTERVAL = 3000;
const HEALTH_INTERVAL = 5000;

class Consumer {
  /** @type {Assignment | undefined} */
  #assignment;
  /** @type {Partition[]} */
  #partitions = [];
  /** The brokers with a running fetch. @type {Set<number>} */
  #fetching = new Set();
  #fetched = deferred();
  /** @type {Promise<void> | undefined} */
  #running;
  #member;
  #concurrency;

  /** @param {Store<any>} store @param {ConsumerOptions} options */
  constructor(store, options) {
    const { name = options.groupId, maxAttempts = Infinity, batchRecords = 1, log = console, ...others } = options;
    const { idOf, fromBeginning = true, keepDays = 8, partitionsConsumedConcurrently = 1, ...settings } = others;
    checkSpelling("consumer", options, log);
    if (!(maxAttempts >= 1)) throw new TypeError("maxAttempts must be at least 1, or Infinity");
    if (!Number.isInteger(batchRecords) || batchRecords < 1 || batchRecords > 10_000)
      throw new TypeError("batchRecords must be 1 to 10000");
    if (!(partitionsConsumedConcurrently >= 1))
      throw new TypeError("partitionsConsumedConcurrently must be at least 1");
    const state = { client: new KafkaClient(settings), recentIds: new RecentIds(store, log), hadOffset: new Set() };
    const chosen = { name, maxAttempts, batchRecords, fromBeginning, idOf, keepDays };
    this.#member = { ...state, ...chosen, log, store, isStopped: false };
    this.#concurrency = partitionsConsumedConcurrently;
  }

  /** @param {string[]} topics @param {Handler<any>} handler */
  async run(topics, handler) {
    if (!Array.isArray(topics) || topics.length === 0 || topics.some((topic) => typeof topic !== "string"))
      throw new TypeError("a consumer needs a list with the names of its topics");
    if (typeof handler !== "function") throw new TypeError("the handler must be a function");
    if (this.#running) throw new Error("a consumer runs only once");
    this.#member.client.subscribe(topics);
    await (this.#running = outsideTransaction(() => this.#run(handler)));
  }

  async stop() {
    this.#member.isStopped = true;
    await this.#running?.catch(ignore);
  }

  collectMetrics() {
    return metricsOf(this.#member.store).collect();
  }

  metrics() {
    return prometheusText(this.collectMetrics());
  }

  /** @param {Handler<any>} handler */
  async #run(handler) {
    const { client, log, name, store } = this.#member;
    const { upkeep } = inboxOf(store);
    /** @param {unknown} error */
    const warn = (error) => {
      if (!this.#member.isStopped)
        log.warn(`concordat: consumer ${name} waits for Kafka: ${describeKafkaError(error)}`);
    };
    const stopRefreshing = repeat(() => client.refresh().catch(warn), REFRESH_INTERVAL);
    const stopMeasuring = repeat(() => upkeep.measure(name), HEALTH_INTERVAL);
    try {
      while (!this.#member.isStopped) {
        await this.#turn(handler);
        if (upkeep.isTrimDue) await upkeep.trim(log);
      }
      await Promise.all(this.#partitions.map((partition) => partition.commit()));
    } finally {
      void stopRefreshing(); // a join can wait for other members, and closing the client ends it
      await Promise.all([stopMeasuring(), client.close().catch(ignore)]);
    }
  }

  /** @param {Handler<any>} handler */
  async #turn(handler) {
    const { assignment } = this.#member.client;
    if (assignment !== this.#assignment) {
      this.#assignment = assignment;
      this.#partitions = assignment?.places.map((place) => new Partition(this.#member, assignment, place)) ?? [];
    }
    const waiting = this.#partitions.values();
    const work = async () => {
      for (const partition of waiting) await partition.turn(handler);
    };
    await Promise.all(this.#partitions.slice(0, this.#concurrency).map(work));
    const isBusy = this.#partitions.some((partition) => partition.hasWork);
    this.#fetched = deferred();
    this.#fetch(isBusy ? 0 : LONGEST_FETCH);
    await settlesWithin(this.#fetched.promise, isBusy ? 0 : SHORTEST_PAUSE);
  }

  /** Starts a fetch at each broker that has none, so a slow broker delays only its own partitions. @param {number} wait */
  #fetch(wait) {
    const { client } = this.#member;
    for (const node of new Set(this.#partitions.map(({ place }) => client.leaderOf(place)))) {
      if (this.#fetching.has(node)) continue;
      const wanted = this.#partitions.flatMap((one) => (client.leaderOf(one.place) === node && one.beginFetch()) || []);
      if (wanted.length === 0) continue;
      this.#fetching.add(node);
      void client.fetch(node, wanted, wait).then((results) => {
        results.forEach((fetched, at) => wanted[at]?.deliver(fetched));
        this.#fetching.delete(node);
        this.#fetched.resolve();
      });
    }
  }
}

module.exports = { Consumer };
