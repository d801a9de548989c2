import type { Pool, PoolConnection } from "mysql2/promise";
import type { Store, Value } from "../index.cjs";

/** Runs the work on a connection of the service's own pool. */
export class Mysql2Store implements Store<PoolConnection> {
  /** Takes a pool of "mysql2/promise" or of "mysql2". Throws a TypeError for anything else. */
  constructor(pool: Pool | { promise(): Pool });
  readonly connections: number | undefined;
  /** Runs the work in a transaction, and commits when it is fulfilled. Otherwise rolls back, and rejects. */
  transaction(work: (tx: PoolConnection) => Promise<void>): Promise<void>;
  /** Runs SQL in `tx`, or else by itself. Returns the first value of the first row. */
  query(sql: string, values: Value[], tx?: PoolConnection): Promise<unknown>;
}
