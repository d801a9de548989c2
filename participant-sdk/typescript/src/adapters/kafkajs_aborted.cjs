// Hides the records of aborted Kafka transactions. KafkaJS lets them through if transactions overlap, or if a key looks
// like an abort marker. Its batches lack the list of these transactions, so this file filters the answers of the brokers.

/** @import { Broker, Cluster, Kafka } from "kafkajs" */

/**
 * @typedef {object} Fetched
 * @property {{ producerId: string, firstOffset: string }[]} [abortedTransactions]
 * @property {{ offset: string, isControlRecord: boolean, batchContext?: { producerId: string, inTransaction: boolean } }[]} messages
 */

/** @type {WeakSet<Broker>} */
const filtered = new WeakSet();

/** KafkaJS moves its position past control records, and does not deliver them. @param {Fetched} fetched */
function markAborted({ abortedTransactions = [], messages }) {
  const ahead = abortedTransactions.splice(0).sort((a, b) => Number(BigInt(b.firstOffset) - BigInt(a.firstOffset)));
  const aborting = new Set();
  for (const message of ahead.length > 0 ? messages : []) {
    for (let next; (next = ahead.at(-1)) && BigInt(next.firstOffset) <= BigInt(message.offset); ahead.pop())
      aborting.add(next.producerId);
    const { producerId, inTransaction } = message.batchContext ?? {};
    if (message.isControlRecord) aborting.delete(producerId);
    else if (inTransaction && aborting.has(producerId)) message.isControlRecord = true;
  }
}

/** @param {Broker} broker */
function filterFetches(broker) {
  if (filtered.has(broker)) return broker;
  filtered.add(broker);
  const fetch = broker.fetch.bind(broker);
  broker.fetch = async (request) => {
    const answer = await fetch(request);
    for (const { partitions } of answer.responses) partitions.forEach(markAborted);
    return answer;
  };
  return broker;
}

/** Returns a client with the filter, and leaves the application's as it is. @param {Kafka} kafka @returns {Kafka} */
function withoutAborted(kafka) {
  const key = Object.getOwnPropertySymbols(kafka).find((one) => one.description === "private:Kafka:createCluster");
  if (!key) throw new TypeError("a consumer needs a Kafka of KafkaJS 2");
  /** @param {object} options */
  const createCluster = (options) => {
    /** @type {Cluster} */
    const cluster = Reflect.get(kafka, key)(options);
    const findBroker = cluster.findBroker.bind(cluster);
    cluster.findBroker = (node) => findBroker(node).then(filterFetches);
    return cluster;
  };
  return Object.create(kafka, { [key]: { value: createCluster } });
}

exports.withoutAborted = withoutAborted;
