import type { Sql, TransactionSql } from "postgres" with { "resolution-mode": "import" };
import type { Store, Value } from "../index.cjs";

/** Runs the work in a transaction of the service's own postgres.js. */
export class PostgresStore<Types extends Record<string, unknown> = Record<never, never>> implements Store<
  TransactionSql<Types>
> {
  /** Throws a TypeError unless it gets what `postgres()` returns. */
  constructor(sql: Sql<Types>);
  /** Runs the work in a transaction, and commits when it is fulfilled. Otherwise rolls back, and rejects. */
  transaction(work: (tx: TransactionSql<Types>) => Promise<void>): Promise<void>;
  /** Runs SQL in `tx`, or else by itself. Returns the first value of the first row. */
  query(sql: string, values: Value[], tx?: TransactionSql<Types>): Promise<unknown>;
}
