// Keeps the ids of the service's database, and rejects requests that are meant for another database.
const { ignore } = require("../shared/waiting.cjs");
const { reply } = require("./routes.cjs");

/** @import { Database } from "./database.cjs" */
/** @import { Log, Reply } from "../index.cjs" */
/** @import { IncomingHttpHeaders } from "node:http" */

const MOST_IN_HEADER = 16;
const POLL_PAUSE = 4000;
const MISS_PAUSE = 1000;
const PROBE = "f".repeat(16); // no database has it, so the leader asks for the ids with it
const VALID = /^[0-9a-f]{16}$/;
const NO_IDS =
  "the database has no id, so coordinators cannot tell it from another: " +
  "run concordat schema apply --database URL --grant service=ROLE";

/** @param {string | undefined} ids @returns {Record<string, string>} */
const databaseHeader = (ids) => (ids ? { "Concordat-Database": ids } : {});

class Identity {
  /** @type {string[] | undefined} */
  #ids;
  #readAt = -Infinity;
  #database;
  #log;

  /** @param {Database} database @param {Log} log */
  constructor(database, log) {
    this.#database = database;
    this.#log = log;
  }

  /** The value of the header. It is empty without ids, and undefined until the database has answered. */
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
    const own = this.header ? `this is database ${this.header}` : "this database has no id";
    return { ...reply(421, `the call is for ${theirs}, and ${own}`), headers: databaseHeader(this.header) };
  }

  /** @param {number} pause since the last query */
  async #refresh(pause) {
    if (performance.now() - this.#readAt < pause) return;
    this.#readAt = performance.now();
    if (await this.#database.hasIdentity()) {
      const text = await this.#database.call("identify", [this.header ?? ""]);
      if (text) this.#ids = String(text).split(",");
    } else if (this.header !== "") {
      this.#ids = [];
      this.#log.warn(`concordat: ${NO_IDS}`);
    }
  }
}

exports.Identity = Identity;
exports.databaseHeader = databaseHeader;
