import type { Pool, PoolClient } from "pg";
import type { Store, Value } from "../index.cjs";

/**
 * Runs the work on a client of the service's own pool.
 *
 * The pool's listeners for `connect`, `acquire` and `release` also get the connections for decisions.
 */
export class PgStore implements Store<PoolClient> {
  /** Listens for the errors of the pool's connections. Throws a TypeError unless it gets a Pool. */
  constructor(pool: Pool);
  readonly connections: number;
  /** Runs the work in a transaction, and commits when it is fulfilled. Otherwise rolls back, and rejects. */
  transaction(work: (tx: PoolClient) => Promise<void>): Promise<void>;
  /** Runs SQL in `tx`, or else by itself. Returns the first value of the first row. */
  query(sql: string, values: Value[], tx?: PoolClient): Promise<unknown>;
}
