import type { DataSource, EntityManager } from "typeorm";
import type { Store, Value, withRecovery } from "../index.cjs";

/**
 * Runs the work in a transaction of the service's own data source. Its subscribers hear the outcome.
 *
 * `beforeTransactionCommit` runs before the prepare, and its queries belong to the branch. After the outcome, query
 * through `event.manager`. A savepoint sends only the events of a rollback. So does joined work that writes nothing. On
 * MySQL the branch is refused if a subscriber writes before the function, because XA replaces that transaction.
 */
export class TypeOrmStore implements Store<EntityManager> {
  /** From now on, all repositories of the data source join the transaction of the function that calls them. */
  constructor(dataSource: DataSource);
  /** Runs the work in a transaction, and commits when it is fulfilled. Otherwise rolls back, and rejects. */
  transaction(work: (tx: EntityManager) => Promise<void>): Promise<void>;
  /** Runs SQL in `tx`, or else by itself. Returns the first value of the first row. */
  query(sql: string, values: Value[], tx?: EntityManager): Promise<unknown>;
}

/**
 * Initializes a data source, and meanwhile ends the branches that earlier processes have left prepared. Their locks
 * would block `migrationsRun` and `synchronize` for ever. Rejects as `DataSource.initialize` does.
 */
export function initializeWithRecovery(
  dataSource: DataSource,
  options?: Parameters<typeof withRecovery>[2],
): Promise<DataSource>;
