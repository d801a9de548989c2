// Keeps the ids of the service's database, and rejects requests that are meant for another database.
const { ignore } = require("../shared/waiting.cjs");
const { reply } = require("./routes.cjs");

/** @import { Database } from "./database.cjs" */
/** @import { Reply } from "../index.cjs" */
/** @import { IncomingHttpHeaders } from "node:http" */

const MOST_IN_HEADER = 16;
const POLL_PAUSE = 4000;
const MISS_PAUSE = 1000;
const PROBE = "f".repeat(16); // no database has it, so the leader asks for the ids with it
const VALID = /^[0-9a-f]{16}$/;

/** @param {string | undefined} ids @returns {Record<string, string>} */
const databaseHeader = (ids) => (ids ? { "Concordat-Database": ids } : {});

class Identity {
  /** @type {string[] | undefined} */
  #ids;
  #readAt = -Infinity;
  #database;

  /** @param {Database} database */
  constructor(database) {
    this.#database = database;
  }

  /** The value of the header. It is undefined until the database has answered. */
  get header() {
    return this.#ids?.slice(0, MOST_IN_HEADER).join(",");
  }

  /** Reads the ids if they are unknown or old. After an error they stay as they are. */
  poll() {
    return this.#refresh(this.#ids ? POLL_PAUSE : 0);
  }

  /** @param {IncomingHttpHeaders} headers @returns {Promise<Reply | undefined>} undefined if the request may pass */
  async rejection(headers) {
    const wanted = headers["concordat-database"]?.toString();
    if (!wanted || this.#ids?.includes(wanted)) return undefined;
    const isValid = VALID.test(wanted);
    if (isValid && wanted !== PROBE) await this.#refresh(MISS_PAUSE).catch(ignore); // recovery logs the errors
    if (!this.#ids) return reply(503, "the database is not available", { retry_after_ms: 250 });
    if (this.#ids.includes(wanted)) return undefined;
    const theirs = isValid ? `database ${wanted}` : "an invalid database id";
    return {
      ...reply(421, `the call is for ${theirs}, and this is database ${this.header}`),
      headers: databaseHeader(this.header),
    };
  }

  /** @param {number} pause since the last query */
  async #refresh(pause) {
    if (performance.now() - this.#readAt < pause) return;
    this.#readAt = performance.now();
    const text = await this.#database.call("identify", [this.header ?? ""]);
    if (text) this.#ids = String(text).split(",");
  }
}

exports.Identity = Identity;
exports.databaseHeader = databaseHeader;
