// Finds the outcomes of branches in doubt: from coordinators, from the other participants, or by a ballot.
const { databaseHeader } = require("../participant/identity.cjs");
const { baseUrls, noResponse, request } = require("../shared/http_calls.cjs");

/** @import { HttpResponse } from "../shared/http_calls.cjs" */
/** @import { ParticipantOptions } from "../index.cjs" */
/** @import { Protocol } from "../participant/protocol.cjs" */
/** @import { Token } from "../shared/token.cjs" */

/**
 * @typedef {object} Doubt
 * @property {string} xid
 * @property {number} branch
 * @property {number} age_ms
 * @property {Record<string, any> | null} context the call that prepared the branch
 * @property {string | null} [outcome] of a reservation that was refused, and needs its release
 */
/** @typedef {Pick<ParticipantOptions, "tls"> & { token: Token, coordinators: string[], grace: number }} Settings */
/** @typedef {{ outcome: string, by: "coordinator" | "peers" | "ballot" }} Decision */

const REGISTRATION = { timeout: 5000 }; // the node may first ask the holder of the name for 3 s
const STAMP_PATH = /\/v1\/g\/[^/]+$/;

/** @param {unknown} outcome @returns {outcome is string} */
const isOutcome = (outcome) => outcome === "committed" || outcome === "aborted";

/** Lives for one poll, in which a silent host costs one time-out. */
class Inquiry {
  /** The base URLs that did not answer about the latest branch. @type {string[]} */
  silentPeers = [];
  /** @type {Set<string>} */
  #silent = new Set();
  #protocol;
  #settings;

  /** @param {Protocol} protocol @param {Settings} settings */
  constructor(protocol, settings) {
    this.#protocol = protocol;
    this.#settings = settings;
  }

  /**
   * @param {string} method
   * @param {string} url
   * @param {Record<string, string>} headers
   * @param {string} [body]
   * @returns {Promise<HttpResponse>}
   */
  request = async (method, url, headers, body) => {
    const { host } = new URL(url);
    if (this.#silent.has(host)) return noResponse(`${host} does not answer`);
    const options = { headers, body, tls: this.#settings.tls, ...(method === "PUT" && REGISTRATION) };
    const response = await request(method, url, options);
    if (response.status === 0) this.#silent.add(host);
    return response;
  };

  /** @param {Doubt} doubt @returns {Promise<Decision | undefined>} */
  async find(doubt) {
    this.silentPeers = [];
    this.#protocol.metrics.count("inquiries");
    const known = await this.#queryCoordinators(doubt, {});
    // A joined branch gets its context with the vote. Without a vote it is no part of a commit.
    if (!doubt.context) return known === "aborted" ? decision(known, "coordinator") : undefined;
    if (known !== "unknown" && known !== "silent") return decision(known, "coordinator");
    const states = await this.#queryPeers(doubt);
    if (states.some(isOutcome)) return decision(states.find(isOutcome), "peers");
    if (doubt.context?.protocol === "3pc") return decision(await this.#ballot(doubt), "ballot");
    if (known === "silent" || states.includes(undefined)) return undefined;
    return decision(await this.#queryCoordinators(doubt, { "Concordat-Peers": "undecided" }), "coordinator");
  }

  /** Asks only the coordinators, for a part that is not in doubt yet. @param {Doubt} part */
  async decisionOf(part) {
    const known = await this.#queryCoordinators(part, {});
    return known === "aborted" || (known === "committed" && part.context) ? known : undefined;
  }

  /**
   * The group may have moved to the configured nodes. Only a stamp keeps another group there from answering.
   * @param {Doubt} doubt
   */
  #coordinatorsOf({ context }) {
    const configured = this.#settings.coordinators;
    if (!context?.coordinators?.length)
      return context?.use ? configured.map((node) => `${node}/v1/g/${context.use.split(".")[0]}`) : configured;
    const stored = baseUrls(context.coordinators);
    const stamp = stored[0]?.match(STAMP_PATH)?.[0];
    return stamp ? [...new Set([...stored, ...configured.map((node) => node + stamp)])] : stored;
  }

  /** The age keeps the group from presuming the abort of a transaction that it has forgotten. @param {Doubt} doubt */
  #groupHeaders({ age_ms: age }) {
    return { ...this.#settings.token.header(), "Concordat-Branch-Age": String(Math.max(0, Math.floor(age / 1000))) };
  }

  /**
   * Returns the outcome or "undecided"; "unknown" if the group may have lost it; "silent" if no node answers.
   * @param {Doubt} doubt
   * @param {Record<string, string>} more headers
   */
  async #queryCoordinators(doubt, more) {
    const name = doubt.context?.participant ?? this.#protocol.functions.names()[0] ?? "";
    const branch = doubt.context && { "Concordat-Branch": `${doubt.branch} ${name}` };
    const headers = { ...branch, ...this.#groupHeaders(doubt), ...more };
    let known = "silent";
    for (const coordinator of this.#coordinatorsOf(doubt)) {
      const { status, body } = await this.request("GET", `${coordinator}/v1/inquiry/${doubt.xid}`, headers);
      if (status === 200 || status === 202) return String(body.outcome ?? "undecided");
      if (status === 404) known = "unknown";
    }
    return known;
  }

  /** @param {Doubt} doubt @returns {Promise<(string | undefined)[]>} */
  #queryPeers({ xid, context }) {
    const headers = { "Concordat-Capability": context?.capability ?? "" };
    const stateOf = async (/** @type {{ base_url: string, branch: number, database?: string }} */ peer) => {
      if (!peer.base_url) return undefined; // a step on hold has a peer without an address
      const url = `${peer.base_url.replace(/\/+$/, "")}/v1/branches/${xid}/${peer.branch}`;
      const { state } = (await this.request("GET", url, { ...headers, ...databaseHeader(peer.database) })).body;
      if (state === undefined) this.silentPeers.push(peer.base_url);
      return state;
    };
    return Promise.all((context?.participants ?? []).map(stateOf));
  }

  /** Carries the messages of a ballot. The SQL functions make its decisions. @param {Doubt} doubt */
  async #ballot(doubt) {
    const { database, metrics } = this.#protocol;
    const overdue = Math.round(Math.min(Math.max(0, doubt.age_ms - this.#settings.grace), 2 ** 31 - 1));
    let round = JSON.parse(await database.call("propose", [doubt.xid, doubt.branch, overdue]));
    if (round.requests) metrics.count("ballots");
    while (round.requests) {
      const answers = await Promise.all(round.requests.map((/** @type {any} */ one) => this.#deliver(doubt, one)));
      const values = [doubt.xid, doubt.branch, round.ballot, JSON.stringify(answers.filter(Boolean))];
      round = JSON.parse(await database.call("tally", values));
    }
    return round.outcome;
  }

  /**
   * @param {Doubt} doubt
   * @param {{ acceptor: number, base_url?: string, database?: string, path: string, body: string }} message
   */
  async #deliver(doubt, { acceptor, base_url: peer, database, path, body }) {
    const headers = peer ? databaseHeader(database) : this.#groupHeaders(doubt); // other participants never see the token
    for (const base of peer ? [peer] : this.#coordinatorsOf(doubt)) {
      const response = await this.request("POST", base + path, headers, body);
      if (response.status === 200) return { acceptor, answer: response.body };
    }
    return undefined;
  }
}

/** @param {unknown} outcome @param {Decision["by"]} by */
const decision = (outcome, by) => (isOutcome(outcome) ? { outcome, by } : undefined);

exports.Inquiry = Inquiry;
