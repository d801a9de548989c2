// Answers GET /v1/branches/facts, from which `concordat check` judges a service and its database.
const { outsideBranch } = require("../shared/context.cjs");
const { explain, isPermanent, summarize } = require("../shared/failures.cjs");
const { request } = require("../shared/http_calls.cjs");
const { untraced } = require("../shared/tracing.cjs");
const { settlesWithin } = require("../shared/waiting.cjs");

/** @import { Database } from "./database.cjs" */
/** @import { ParticipantOptions, Reply } from "../index.cjs" */

const LONGEST_WAIT = 3000;
const PROBE_WAIT = 2000;
const LATE = { problem: "the database has not answered within 3 s: check the server and its connections" };
const MISSING =
  "concordat_facts() is missing or not granted: run `concordat schema apply --database URL --grant service=ROLE`";

/** Requests share the read that is under way, so a silent database costs one connection for decisions. */
class Facts {
  sharesPooler = false;
  #tls;
  #registers;
  #database;
  #service;
  /** @type {Promise<object> | undefined} */
  #open;

  /** @param {Database} database @param {ParticipantOptions} options */
  constructor(database, { groups, tls, url }) {
    this.#registers = Boolean(url);
    this.#tls = tls;
    this.#database = database;
    this.#service = {
      library: "typescript",
      strict: true,
      has_secret: true,
      groups: groups?.length || 1,
    };
  }

  /**
   * Never rejects.
   * @param {string} probes the header Concordat-Probe: the URLs of nodes and peers, separated by spaces
   * @param {object[]} failedRegistrations
   * @param {object} cleanUp
   * @returns {Promise<Reply>}
   */
  async answer(probes, failedRegistrations, cleanUp) {
    const unreachable = outsideBranch(() => untraced(() => this.#probe(probes)));
    const read = (this.#open ??= outsideBranch(() => untraced(this.#read)).finally(() => (this.#open = undefined)));
    const found = (await settlesWithin(read, LONGEST_WAIT)) ? await read : LATE;
    const connections = {
      registers: this.#registers,
      failed_registrations: failedRegistrations,
      unreachable: await unreachable,
      shares_pooler: this.sharesPooler,
    };
    return {
      status: 200,
      body: JSON.stringify({ status: 200, service: this.#service, ...connections, clean_up: cleanUp, ...found }),
    };
  }

  /** Returns the errors by URL. @param {string} urls */
  async #probe(urls) {
    /** @type {Record<string, string>} */
    const errors = {};
    const probes = urls
      .split(" ")
      .filter(Boolean)
      .map(async (url) => {
        try {
          const { status, why } = await request("GET", url, { timeout: PROBE_WAIT, tls: this.#tls });
          if (status === 0 || status >= 500) errors[url] = why;
        } catch (invalid) {
          errors[url] = String(invalid); // another service has registered this URL
        }
      });
    await Promise.all(probes);
    return errors;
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
