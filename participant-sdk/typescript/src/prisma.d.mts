import type { Explanation, Store, Value } from "./index.mjs";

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

/** On the service's own client. `timeout`: milliseconds that the work may take; the coordinator waits for 10 s. */
export class PrismaStore<Generated extends Client> implements Store<Transaction<Generated>> {
  constructor(client: Generated, options?: { timeout?: number });
  transaction(work: (tx: Transaction<Generated>) => Promise<void>): Promise<void>;
  query(sql: string, values: Value[], tx?: Transaction<Generated>): Promise<unknown>;
  explain(error: unknown): Explanation | undefined;
}
