// Drizzle's classes have other types for `import` than for `require`, so drizzle.d.cts and drizzle.d.mts are equal.
import type { MySql2Database } from "drizzle-orm/mysql2";
import type { NodePgDatabase } from "drizzle-orm/node-postgres";
import type { Pool } from "pg";
import type { Store, Value } from "../index.cjs";

export type Database<Schema extends Record<string, unknown>> = NodePgDatabase<Schema> & { $client: Pool };
export type Transaction<Schema extends Record<string, unknown>> = Parameters<
  Parameters<NodePgDatabase<Schema>["transaction"]>[0]
>[0];

/** Runs the work in a transaction of the service's own database object. */
export class DrizzleStore<Schema extends Record<string, unknown> = Record<string, never>> implements Store<
  Transaction<Schema>
> {
  /** Listens for the errors of the pool's connections. Throws a TypeError unless `db` has a Pool of pg. */
  constructor(db: Database<Schema>);
  readonly connections: number;
  /** Runs the work in a transaction, and commits when it is fulfilled. Otherwise rolls back, and rejects. */
  transaction(work: (tx: Transaction<Schema>) => Promise<void>): Promise<void>;
  /** Runs SQL in `tx`, or else by itself. Returns the first value of the first row. */
  query(sql: string, values: Value[], tx?: Transaction<Schema>): Promise<unknown>;
}

export type MysqlTransaction<Schema extends Record<string, unknown>> = Parameters<
  Parameters<MySql2Database<Schema>["transaction"]>[0]
>[0];

/** The same store with the types of drizzle-orm/mysql2, for MySQL and MariaDB. */
export class DrizzleMysqlStore<Schema extends Record<string, unknown> = Record<string, never>> {
  /** Throws a TypeError unless `db` has a pool of mysql2. */
  constructor(db: MySql2Database<Schema>);
  /** Runs the work in a transaction, and commits when it is fulfilled. Otherwise rolls back, and rejects. */
  transaction(work: (tx: MysqlTransaction<Schema>) => Promise<void>): Promise<void>;
  /** Runs SQL in `tx`, or else by itself. Returns the first value of the first row. */
  query(sql: string, values: Value[], tx?: MysqlTransaction<Schema>): Promise<unknown>;
}
