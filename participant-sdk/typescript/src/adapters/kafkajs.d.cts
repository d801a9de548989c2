import type { ConsumerConfig, Kafka, KafkaMessage } from "kafkajs";
import type { Metric, OnceOptions, Store } from "../index.cjs";

export interface ConsumerOptions extends Omit<ConsumerConfig, "readUncommitted">, Omit<OnceOptions, "strict"> {
  /** The consumer in the inbox. Default: `groupId`. */
  name?: string | undefined;
  /** How often the handler may fail before its record is parked. `Infinity` never parks a record. Default: 10. */
  maxAttempts?: number | undefined;
  /** With false, a group without offsets starts at the inbox's position, or else at the end. Default: true. */
  fromBeginning?: boolean | undefined;
  /** Each of them takes a connection of the pool. Default: 1. */
  partitionsConsumedConcurrently?: number | undefined;
}

export type Handler<Tx> = (tx: Tx, record: { topic: string; partition: number; message: KafkaMessage }) => unknown;

/**
 * Processes each record once, in the order of its partition. It waits while the database is away, and reads again what
 * the database has lost. It is always strict.
 */
export class Consumer<Tx> {
  constructor(store: Store<Tx>, kafka: Kafka, options: ConsumerOptions);
  /** Runs the handler in a transaction for each new record, until `stop()`. Rejects if KafkaJS gives up. */
  run(topics: (string | RegExp)[], handler: Handler<Tx>): Promise<void>;
  /** Finishes the running records, commits the offsets and leaves the group. A handler must not await it. */
  stop(): Promise<void>;
  /** Returns the metrics of the store in the Prometheus text format. */
  metrics(): string;
  collectMetrics(): Metric[];
}
