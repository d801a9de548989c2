// A store on pg.
import { firstValue, outliveConnections } from "./store.mjs";

/** @import { Store, Value } from "./index.mjs" */
/** @import { Pool, PoolClient } from "pg" */

/** @implements {Store<PoolClient>} */
export class PgStore {
  #pool;

  /** @param {Pool} pool */
  constructor(pool) {
    this.#pool = pool;
    this.connections = pool.options.max;
    outliveConnections(pool);
  }

  /** @param {(tx: PoolClient) => Promise<void>} work */
  async transaction(work) {
    const client = await this.#pool.connect();
    /** @type {Error | undefined} */
    let broken;
    try {
      await client.query("BEGIN");
      await work(client);
      await client.query("COMMIT");
    } catch (error) {
      await client.query("ROLLBACK").catch((why) => {
        broken = why;
      });
      throw error;
    } finally {
      client.release(broken);
    }
  }

  /** @param {string} text @param {Value[]} values @param {PoolClient} [tx] */
  async query(text, values, tx) {
    return firstValue((await (tx ?? this.#pool).query(text, values)).rows?.[0]);
  }
}
