// Serves POST /v1/branches/batch, which brings several calls in one request. docs/internals/places.md has the rules.
const { AsyncResource } = require("../shared/builtins.cjs");
const { isObject } = require("../shared/json.cjs");
const { STILL_PREPARING, reply } = require("./routes.cjs");

/** @import { Reply } from "../index.cjs" */
/** @import { Blockers } from "./blockers.cjs" */

/** @typedef {{ path: string, headers: Record<string, string>, body: string }} BatchedRequest */

const MOST_CALLS = 256; // in one batch, and unfinished of each kind in all batches
const PATIENCE = 50;
const LONGEST_PATIENCE = 500;
const WORK = /\/(prepare|commit-one-phase)$/;
const STILL_RUNNING = reply(500, "still running"); // 503 would say that a step or a decision has no effect

/** @param {any} content text, bytes, or what a framework has parsed */
function requestsIn(content) {
  try {
    const isRaw = typeof content === "string" || ArrayBuffer.isView(content);
    return (isRaw ? JSON.parse(Buffer.from(/** @type {any} */ (content)).toString()) : content).requests;
  } catch {
    return undefined;
  }
}

/** @param {any} one */
const isRequest = (one) =>
  isObject(one) &&
  isObject(one.headers) &&
  [one.path, one.body, ...Object.values(one.headers)].every((text) => typeof text === "string");

class Batches {
  /** The context in which the service was made. Calls run in it, so they share nothing that middleware has made. */
  #outsideRequests = new AsyncResource("concordat");
  /** Work has a limit of its own, so that it cannot hold decisions up. */
  #unfinished = { work: 0, other: 0 };
  #serve;
  #busy;
  #blockers;

  /**
   * @param {(request: BatchedRequest) => Promise<Reply>} serve must not reject, and announces a prepare at once
   * @param {() => Reply} busy
   * @param {() => Promise<Blockers>} blockers must not reject
   */
  constructor(serve, busy, blockers) {
    this.#blockers = blockers;
    this.#serve = serve;
    this.#busy = busy;
  }

  /** @param {unknown} content @returns {Promise<Reply>} */
  async serve(content) {
    const requests = requestsIn(content);
    if (!Array.isArray(requests) || !requests[0] || requests.length > MOST_CALLS || !requests.every(isRequest))
      return reply(400, "the body needs 1 to 256 requests, each with path, headers and body");
    const replies = await this.#collect(requests);
    return { status: 200, body: `{"answers": [${replies.map(({ body }) => body).join(", ")}]}` };
  }

  /**
   * Runs the calls at the same time. A call that waits for a lock must not delay the others. It goes on after the answer.
   * @param {BatchedRequest[]} requests
   * @returns {Promise<Reply[]>}
   */
  #collect(requests) {
    const replies = requests.map(({ path }) => (path.endsWith("/prepare") ? STILL_PREPARING : STILL_RUNNING));
    let [left, progressAt, isAsking] = [requests.length, 0, false];
    /** @type {NodeJS.Timeout | undefined} */
    let patience;
    return new Promise((resolve) => {
      const finish = () => {
        left = 0;
        clearTimeout(patience);
        resolve(replies);
      };
      const check = async () => {
        if (performance.now() - progressAt >= LONGEST_PATIENCE) return finish();
        patience?.refresh();
        if (isAsking) return;
        isAsking = true;
        const { xids, isExact } = await this.#blockers();
        isAsking = false;
        if (xids.length > 0 || !isExact) finish();
      };
      const hear = (/** @type {number} */ position, /** @type {Reply} */ answer) => {
        if (left === 0) return;
        replies[position] = answer;
        [left, progressAt] = [left - 1, performance.now()];
        if (left === 0) finish();
        else patience = patience?.refresh() ?? setTimeout(check, PATIENCE);
      };
      requests.forEach((request, position) => void this.#start(request).then((answer) => hear(position, answer)));
    });
  }

  /** @param {BatchedRequest} request */
  async #start(request) {
    const kind = WORK.test(request.path) ? "work" : "other";
    if (this.#unfinished[kind] >= MOST_CALLS) return this.#busy();
    this.#unfinished[kind] += 1;
    try {
      return await this.#outsideRequests.runInAsyncScope(() => this.#serve(request));
    } finally {
      this.#unfinished[kind] -= 1;
    }
  }
}

exports.Batches = Batches;
