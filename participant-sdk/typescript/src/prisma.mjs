// A store on Prisma 7 with @prisma/adapter-pg.
import { firstValue } from "./store.mjs";

/** @import { Explanation, Store, Value } from "./index.mjs" */
/** @import { Client } from "./prisma.mjs" */

// The server cannot be reached, has closed the connection, or no connection was free in time.
const LOST = ["P1001", "P1002", "P1008", "P1017", "P2024", "P2028"];

/** @implements {Store<Client>} */
export class PrismaStore {
  #client;
  #timeout;

  /** @param {Client} client @param {{ timeout?: number }} [options] */
  constructor(client, { timeout = 9000 } = {}) {
    this.#client = client;
    this.#timeout = timeout;
  }

  /** @param {(tx: any) => Promise<void>} work */
  transaction(work) {
    return this.#client.$transaction(work, { timeout: this.#timeout });
  }

  /** @param {string} text @param {Value[]} values @param {Client} [tx] */
  async query(text, values, tx) {
    const on = tx ?? this.#client;
    if (values.length === 0) return void (await on.$executeRawUnsafe(text));
    const rows = /** @type {object[]} */ (await on.$queryRawUnsafe(text, ...values));
    return firstValue(rows[0]);
  }

  /** @param {any} error @returns {Explanation | undefined} */
  explain(error) {
    const { originalCode, originalMessage } = error?.meta?.driverAdapterError?.cause ?? error?.cause ?? {};
    if (originalCode) return { sqlstate: originalCode, message: originalMessage };
    return LOST.includes(error?.code) ? { sqlstate: "08006", message: error.message } : undefined;
  }
}
