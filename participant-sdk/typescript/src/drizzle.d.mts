import type { NodePgDatabase } from "drizzle-orm/node-postgres";
import type { Pool } from "pg";
import type { Store, Value } from "./index.mjs";

export type Database<Schema extends Record<string, unknown>> = NodePgDatabase<Schema> & { $client: Pool };
export type Transaction<Schema extends Record<string, unknown>> = Parameters<
  Parameters<NodePgDatabase<Schema>["transaction"]>[0]
>[0];

/** On the service's own database object. The work gets a transaction of it. */
export class DrizzleStore<Schema extends Record<string, unknown> = Record<string, never>> implements Store<
  Transaction<Schema>
> {
  constructor(db: Database<Schema>);
  readonly connections: number;
  transaction(work: (tx: Transaction<Schema>) => Promise<void>): Promise<void>;
  query(sql: string, values: Value[], tx?: Transaction<Schema>): Promise<unknown>;
}
