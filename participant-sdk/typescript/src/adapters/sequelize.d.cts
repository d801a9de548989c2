import type { Sequelize, Transaction } from "sequelize";
import type { Store, Value } from "../index.cjs";

/** Runs the work in a transaction of the service's own Sequelize 6.37. Its `afterCommit` follows the outcome. */
export class SequelizeStore implements Store<Transaction> {
  /** From now on, queries inside a function join its transaction unless they name another one, or `null`. */
  constructor(sequelize: Sequelize);
  /** Runs the work in a transaction, and commits when it is fulfilled. Otherwise rolls back, and rejects. */
  transaction(work: (tx: Transaction) => Promise<void>): Promise<void>;
  /** Runs SQL in `tx`, or else by itself. Returns the first value of the first row. */
  query(sql: string, values: Value[], tx?: Transaction): Promise<unknown>;
}
