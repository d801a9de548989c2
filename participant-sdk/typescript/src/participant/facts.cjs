// Answers GET /v1/branches/facts, from which `concordat check` judges a service and its database.
const { outsideBranch } = require("../shared/context.cjs");
const { explain, isPermanent, summarize } = require("../shared/failures.cjs");
const { untraced } = require("../shared/tracing.cjs");
const { settlesWithin } = require("../shared/waiting.cjs");

/** @import { Database } from "./database.cjs" */
/** @import { ParticipantOptions, Reply } from "../index.cjs" */

const ROUTE = /(?:^|\/branches)\/facts$/;
const LONGEST_WAIT = 3000;
const LATE = { problem: "the database has not answered within 3 s: check the server and its connections" };
const MISSING =
  "concordat_facts() is missing or not granted: run `concordat schema apply`, and GRANT EXECUTE to the service's user";

/** The application may have removed the prefix of the path. @param {string} method @param {string} path */
const asksForFacts = (method, path) => method === "GET" && ROUTE.test(path.split("?")[0] ?? "");

/** Requests share the read that is under way, so a silent database costs one connection for decisions. */
class Facts {
  #database;
  #service;
  /** @type {Promise<object> | undefined} */
  #open;

  /** @param {Database} database @param {ParticipantOptions} options */
  constructor(database, { strict, secretFile, groups }) {
    this.#database = database;
    const hasSecret = (secretFile ?? undefined) !== undefined;
    this.#service = {
      library: "typescript",
      strict: Boolean(strict),
      has_secret: hasSecret,
      groups: groups?.length || 1,
    };
  }

  /** Never rejects. @returns {Promise<Reply>} */
  async answer() {
    const read = (this.#open ??= outsideBranch(() => untraced(this.#read)).finally(() => (this.#open = undefined)));
    const found = (await settlesWithin(read, LONGEST_WAIT)) ? await read : LATE;
    return { status: 200, body: JSON.stringify({ status: 200, service: this.#service, ...found }) };
  }

  #read = async () => {
    const { store } = this.#database;
    try {
      return { database: JSON.parse(await this.#database.facts()) };
    } catch (error) {
      const isMissing = isPermanent(explain(store, error));
      return { problem: isMissing ? MISSING : `the facts cannot be read: ${summarize(store, error)}` };
    }
  };
}

exports.Facts = Facts;
exports.asksForFacts = asksForFacts;
