import type { BaseOptions, GroupOptions } from "@platformatic/kafka" with { "resolution-mode": "import" };
import type { Log, Metric, Store } from "../index.cjs";

/** A record as Kafka stores it. The handler decodes its bytes. */
export interface ConsumedRecord {
  topic: string;
  partition: number;
  offset: bigint;
  /** Milliseconds since 1970. */
  timestamp: bigint;
  /** Whether the broker has set the timestamp, because the topic has `LogAppendTime`. */
  isAppendTime: boolean;
  key: Buffer | null;
  value: Buffer | null;
  /** The last value of each header. */
  headers: Map<string, Buffer | null>;
  /** All headers, in their order. */
  headerEntries: [string, Buffer | null][];
}

/** The options for connections and groups are those of `@platformatic/kafka`, such as `tls` and `sasl`. */
export interface ConsumerOptions extends BaseOptions, GroupOptions {
  groupId: string;
  /** The consumer in the inbox. Default: `groupId`. */
  name?: string | undefined;
  /** Parks a record after so many failures, and lets later ones overtake it. Default: `Infinity`, so it blocks. */
  maxAttempts?: number | undefined;
  /**
   * How many waiting records of a partition may share one transaction, up to 10,000. Their handlers then share its locks
   * and settings. If it fails, each record is tried alone. Default: 1.
   */
  batchRecords?: number | undefined;
  /** With false, the consumer's first start on a topic skips the existing records. Default: true. */
  fromBeginning?: boolean | undefined;
  /** Each of them takes a connection of the pool. Default: 1. */
  partitionsConsumedConcurrently?: number | undefined;
  /** Returns the id of a record, in place of its id header. A record with an empty id is identified by its position. */
  idOf?: ((record: ConsumedRecord) => string | Uint8Array | null | undefined) | undefined;
  /** For how long the inbox keeps ids. Default: 8. */
  keepDays?: number;
  /** Default: `console`. */
  log?: Log | undefined;
}

export type Handler<Tx> = (tx: Tx, record: ConsumedRecord) => unknown;

/**
 * Processes each record once, in the order of its partition. It waits while Kafka or the database is away, and reads
 * again what the database has lost.
 */
export class Consumer<Tx> {
  constructor(store: Store<Tx>, options: ConsumerOptions);
  /** Runs the handler in a transaction for each new record, until `stop()`. It waits until all topics exist. */
  run(topics: string[], handler: Handler<Tx>): Promise<void>;
  /** Finishes the running records, commits the offsets and leaves the group. A handler must not await it. */
  stop(): Promise<void>;
  /** Returns the metrics of the store in the Prometheus text format. */
  metrics(): string;
  collectMetrics(): Metric[];
}
