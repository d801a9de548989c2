// Serves POST /v1/branches/batch, which brings several calls in one request.
const { AsyncResource } = require("../shared/builtins.cjs");
const { isObject } = require("../shared/json.cjs");
const { reply } = require("./routes.cjs");

/** @import { Reply } from "../index.cjs" */

/** @typedef {{ path: string, headers: Record<string, string>, body: string }} BatchedRequest */

const MOST_CALLS = 256; // in one batch, and unfinished in all batches
const PATIENCE = 50;
const ROUTE = /(?:^|\/branches)\/batch$/;
const STILL_RUNNING = reply(500, "still running"); // 503 would say that the call has no effect

/** @param {string} method @param {string} path */
const isBatch = (method, path) => method === "POST" && ROUTE.test(path.split("?")[0] ?? "");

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
  #unfinished = 0;
  #serve;
  #busy;

  /**
   * @param {(request: BatchedRequest) => Promise<Reply>} serve must not reject
   * @param {() => Reply} busy
   */
  constructor(serve, busy) {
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
   * Runs the calls at the same time. A call that waits for a lock must not delay the others. So the
   * wait ends when some calls have ended and then none for a while. The remaining calls go on.
   * @param {BatchedRequest[]} requests
   * @returns {Promise<Reply[]>}
   */
  #collect(requests) {
    /** @type {Map<BatchedRequest, Reply>} */
    const ended = new Map();
    /** @type {NodeJS.Timeout | undefined} */
    let patience;
    return new Promise((resolve) => {
      const finish = () => resolve(requests.map((request) => ended.get(request) ?? STILL_RUNNING));
      for (const request of requests)
        void this.#start(request).then((answer) => {
          ended.set(request, answer);
          clearTimeout(patience);
          if (ended.size === requests.length) finish();
          else patience = setTimeout(finish, PATIENCE);
        });
    });
  }

  /** @param {BatchedRequest} request */
  async #start(request) {
    if (this.#unfinished >= MOST_CALLS) return this.#busy();
    this.#unfinished += 1;
    try {
      return await this.#outsideRequests.runInAsyncScope(() => this.#serve(request));
    } finally {
      this.#unfinished -= 1;
    }
  }
}

exports.Batches = Batches;
exports.isBatch = isBatch;
