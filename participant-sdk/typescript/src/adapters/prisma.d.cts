import type { Explanation, Store, Value } from "../index.cjs";

/** What the package needs of a generated client. */
export interface Client {
  $transaction(work: (tx: any) => Promise<void>, options?: { timeout?: number }): Promise<void>;
  $queryRawUnsafe(sql: string, ...values: any[]): PromiseLike<unknown>;
  $executeRawUnsafe(sql: string, ...values: any[]): PromiseLike<number>;
}
export type Transaction<Generated extends Client> = Omit<
  Generated,
  "$connect" | "$disconnect" | "$on" | "$transaction" | "$extends"
>;

/**
 * Runs the work in an interactive transaction of the service's own client.
 *
 * On MySQL and MariaDB, leave `disposeExternalPool` off, and set `maxPrepares` for a pool of fewer than 10 connections.
 * Prisma cannot read the type `void`, so cast your own calls of `concordat_fence` and `concordat_fenced` to text.
 */
export class PrismaStore<Generated extends Client> implements Store<Transaction<Generated>> {
  /** @param options `timeout`: milliseconds until the work ends with a conflict. Default: 9000 */
  constructor(client: Generated, options?: { timeout?: number });
  /** Runs the work in a transaction, and commits when it is fulfilled. Otherwise rolls back, and rejects. */
  transaction(work: (tx: Transaction<Generated>) => Promise<void>): Promise<void>;
  /** Runs SQL in `tx`, or else by itself. Returns the first value of the first row. */
  query(sql: string, values: Value[], tx?: Transaction<Generated>): Promise<unknown>;
  /** Finds the SQLSTATE in an error of Prisma. */
  explain(error: unknown): Explanation | undefined;
}
