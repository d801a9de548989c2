// Sends one request to a group of coordinators, again and again: node after node, with pauses, until a deadline.
const { baseUrls, noResponse, request } = require("../http_calls.cjs");
const { Token } = require("../token.cjs");
const { traceHeaders } = require("../tracing.cjs");
const { ignore } = require("../waiting.cjs");

/** @import { Agents, HttpResponse } from "../http_calls.cjs" */
/** @import { ClientOptions } from "../../index.cjs" */

/**
 * @typedef {object} Request
 * @property {string} method
 * @property {string} path
 * @property {string} [body]
 * @property {string} [expects] a member that a node's answer has. Default: those of a transaction
 * @property {number} [wait] seconds for which a node may hold its answer back. Default: 2
 * @property {string | undefined} [prefer] a preference after that for the wait
 * @property {number} [timeout] milliseconds for one attempt
 * @property {AbortSignal | undefined} [signal] ends the attempts
 */

const LONGEST_PAUSE = 2000;
const SHORTEST_ATTEMPT = 1000; // a request that has less time would only make the outcome unknown
const LONGEST_ATTEMPT = 7000; // a node that is silent for longer is given up for the next one
const RETURN_INTERVAL = 60_000; // between two probes of the first node

/** The page of a proxy may have the status 200, too. @param {HttpResponse} response @param {string} [expects] */
const isAccepted = ({ status, body }, expects) =>
  status >= 200 && status < 300 && (expects ? expects in body : "state" in body || "outcome" in body);

/** @param {HttpResponse} response */
const isRejected = ({ status, body }) => status >= 400 && !(body.retryable ?? status >= 500);

/** A gateway asks for a repetition with these statuses. @param {HttpResponse} response */
const isFinal = (response) => isRejected(response) && ![408, 425, 429].includes(response.status);

/** @param {HttpResponse} response @returns {string} */
const reasonOf = (response) => response.body.detail ?? (isAccepted(response) ? "undecided" : response.why);

/** Writes a duration as the API reads it. @param {number | undefined} milliseconds */
const duration = (milliseconds) => (milliseconds === undefined ? undefined : `${Math.round(milliseconds)}ms`);

/** Pauses for a random time that grows with the round. @param {number} round @param {number} end */
function backOff(round, end) {
  const pause = Math.random() * Math.min(LONGEST_PAUSE, 50 * 2 ** Math.min(round, 10));
  return new Promise((resolve) => setTimeout(resolve, Math.min(pause, Math.max(0, end - performance.now()))));
}

class Exchange {
  #nodes;
  #token;
  #tls;
  #agents;
  #shortestAttempt;
  #preferred = 0; // the node that gets the next request
  #probeAt = 0;

  /** @param {Iterable<string>} coordinators @param {ClientOptions} options @param {Agents} [agents] */
  constructor(coordinators, { token, tokenFile, tls, deadline = 30_000 }, agents) {
    this.deadline = deadline;
    this.#nodes = baseUrls(coordinators);
    if (this.#nodes.length === 0) throw new TypeError("a client needs the URL of a coordinator");
    this.#token = new Token({ token, tokenFile });
    this.#tls = tls;
    this.#agents = agents;
    this.#shortestAttempt = Math.min(SHORTEST_ATTEMPT, deadline / 4);
  }

  /**
   * Sends one attempt. A node that works answers 202 after `wait` seconds.
   * @param {Request} what
   * @param {{ wait: number, timeout: number, node?: number }} how
   */
  async send({ method, path, body, prefer, signal }, { wait, timeout, node = this.#preferred }) {
    const headers = {
      ...this.#token.header(),
      ...traceHeaders(),
      Prefer: `wait=${wait}${prefer ? `, ${prefer}` : ""}`,
    };
    return request(method, this.#nodes[node] + path, {
      headers,
      body,
      timeout,
      signal,
      tls: this.#tls,
      agents: this.#agents,
    });
  }

  /** Returns the node for a new request. The first one may be the nearest, so it is probed once a minute. */
  #chooseNode() {
    const [node, now] = [this.#preferred, performance.now()];
    if (node !== 0 && now < this.#probeAt) return node;
    this.#probeAt = now + RETURN_INTERVAL;
    if (node !== 0) this.#tryToReturn().catch(ignore);
    return node;
  }

  async #tryToReturn() {
    if ((await request("GET", `${this.#nodes[0]}/healthz`, { tls: this.#tls })).status === 200) this.#preferred = 0;
  }

  /**
   * Yields the response to each attempt, until a node rejects the request or the time is up.
   * @param {Request} what
   * @param {number} end on the clock of performance.now()
   */
  async *attempts(what, end, isLast = isRejected) {
    const { wait = 2, expects, signal } = what;
    const [first, count] = [this.#chooseNode(), this.#nodes.length];
    for (let failures = 0, left; (left = end - performance.now()) > this.#shortestAttempt;) {
      const timeout = Math.min(Math.ceil(left), what.timeout ?? LONGEST_ATTEMPT);
      const node = (first + failures) % count;
      const response = await this.send(what, { wait, timeout, node });
      // Without a failure, a late answer would undo the return to the first node.
      if (failures > 0 && isAccepted(response, expects)) this.#preferred = node;
      yield response;
      if (isLast(response) || signal?.aborted) return;
      if (!isAccepted(response, expects) && ++failures % count === 0) await backOff(failures / count, end);
    }
  }

  /**
   * Returns the first answer of a node that accepts the request, or else the last failure.
   * @param {Request} what
   * @param {number} [limit] milliseconds
   * @returns {Promise<HttpResponse & { ok: boolean }>}
   */
  async request(what, limit = this.deadline) {
    let last = noResponse("there was no time");
    for await (last of this.attempts(what, performance.now() + limit, isFinal))
      if (isAccepted(last, what.expects)) return { ...last, ok: true };
    return { ...last, ok: false };
  }
}

exports.Exchange = Exchange;
exports.backOff = backOff;
exports.duration = duration;
exports.isAccepted = isAccepted;
exports.isFinal = isFinal;
exports.reasonOf = reasonOf;
