import type { Knex } from "knex";
import type { Store, Value } from "../index.cjs";

/** Runs the work in a transaction of the service's own Knex. Its `executionPromise` follows the outcome. */
export class KnexStore implements Store<Knex.Transaction> {
  /** Takes a Knex with the client "pg", "mysql2" or "mariadb". */
  constructor(knex: Knex);
  /** Runs the work in a transaction, and commits when it is fulfilled. Otherwise rolls back, and rejects. */
  transaction(work: (tx: Knex.Transaction) => Promise<void>): Promise<void>;
  /** Runs SQL in `tx`, or else by itself. Returns the first value of the first row. */
  query(sql: string, values: Value[], tx?: Knex.Transaction): Promise<unknown>;
}
