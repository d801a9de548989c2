// A store on Drizzle with pg.
import { sql } from "drizzle-orm";
import { firstValue, outliveConnections } from "./store.mjs";

/** @import { Database, Transaction as DeclaredTransaction } from "./drizzle.mjs" */
/** @import { Store, Value } from "./index.mjs" */

/** @typedef {DeclaredTransaction<any>} Transaction */

/** @implements {Store<Transaction>} */
export class DrizzleStore {
  #db;

  /** @param {Database<any>} db */
  constructor(db) {
    this.#db = db;
    this.connections = db.$client.options.max;
    outliveConnections(db.$client);
  }

  /** @param {(tx: Transaction) => Promise<void>} work */
  transaction(work) {
    return this.#db.transaction(work);
  }

  /** @param {string} text @param {Value[]} values @param {Transaction} [tx] */
  async query(text, values, tx) {
    const parts = text
      .split(/\$(\d+)/)
      .map((part, index) => (index % 2 === 0 ? sql.raw(part) : sql`${values[Number(part) - 1]}`));
    return firstValue((await (tx ?? this.#db).execute(values.length > 0 ? sql.join(parts) : sql.raw(text))).rows?.[0]);
  }
}
