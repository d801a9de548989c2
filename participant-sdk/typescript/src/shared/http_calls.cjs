// Requests to coordinators and to other participants: no proxies, no redirects, and by default one connection each.
const { http, https } = require("./builtins.cjs");
const { isObject } = require("./json.cjs");

/** @import { SecureContextOptions } from "node:tls" */

/**
 * @typedef {object} HttpResponse
 * @property {number} status 0 without an answer
 * @property {string} text
 * @property {Record<string, any>} body empty if the text is no JSON object
 * @property {string} why describes the status, or the failure
 * @property {boolean} isSent false if no byte has left, so that the request has had no effect
 */
/**
 * @typedef {object} RequestOptions
 * @property {Record<string, string>} [headers]
 * @property {string | undefined} [body]
 * @property {number} [timeout] milliseconds
 * @property {AbortSignal | undefined} [signal]
 * @property {SecureContextOptions | undefined} [tls]
 * @property {Agents | undefined} [agents] for requests that are safe to repeat, because a node may close a connection
 */
/** @typedef {ReturnType<typeof keepingAgents>} Agents */

/** They keep an idle connection for a second. */
function keepingAgents() {
  const options = { keepAlive: true, timeout: 1000 };
  return { http: new http.Agent(options), https: new https.Agent(options) };
}

/** @param {string} text @returns {Record<string, any>} */
function parseObject(text) {
  try {
    const value = JSON.parse(text);
    return isObject(value) ? value : {};
  } catch {
    return {};
  }
}

/** @param {string} why @returns {HttpResponse} */
const noResponse = (why, isSent = false) => ({ status: 0, text: "", body: {}, why, isSent });

/**
 * Sends one request. A failure of the network gives status 0.
 * @param {string} method
 * @param {string} url
 * @param {RequestOptions} options
 * @returns {Promise<HttpResponse>}
 */
function request(method, url, { headers = {}, body, timeout = 3000, signal, tls, agents }) {
  if (signal?.aborted) return Promise.resolve(noResponse("the call was cancelled"));
  const { host, protocol } = new URL(url);
  const isTls = protocol === "https:";
  const content = body !== undefined && {
    "Content-Type": "application/json",
    "Content-Length": Buffer.byteLength(body),
  };
  const agent = agents?.[isTls ? "https" : "http"] ?? false;
  const options = { method, headers: { ...content, ...headers }, agent, signal: AbortSignal.timeout(timeout) };
  return new Promise((resolve) => {
    let isSent = false;
    const fail = (/** @type {NodeJS.ErrnoException} */ error) => {
      const why = error.name === "AbortError" ? "no answer in time" : error.message || error.code;
      resolve(noResponse(`${host}: ${why}`, isSent));
    };
    // `request` is looked up for each call, because OpenTelemetry may patch it after this module has loaded.
    const outgoing = (isTls ? https : http).request(url, { ...options, ...tls });
    outgoing.on("socket", (socket) => {
      isSent = outgoing.reusedSocket;
      if (!isSent) socket.once(isTls ? "secureConnect" : "connect", () => (isSent = true));
    });
    outgoing.on("error", fail);
    outgoing.on("response", (incoming) => readResponse(incoming, host).then(resolve, fail));
    const cancel = () => outgoing.destroy(new Error("the call was cancelled"));
    signal?.addEventListener("abort", cancel);
    outgoing.on("close", () => signal?.removeEventListener("abort", cancel));
    outgoing.end(body);
  });
}

/** @param {import("node:http").IncomingMessage} incoming @param {string} host @returns {Promise<HttpResponse>} */
async function readResponse(incoming, host) {
  const status = incoming.statusCode ?? 0;
  let text = "";
  for await (const part of incoming.setEncoding("utf8")) text += part;
  return { status, text, body: parseObject(text), why: `${host} answered ${status}`, isSent: true };
}

/** Checks base URLs, and removes their last slashes. @param {Iterable<string>} urls */
const baseUrls = (urls) =>
  [...urls].map((url) => {
    if (!/^https?:\/\/[^/]/.test(url)) throw new TypeError(`${JSON.stringify(url)} is no http:// or https:// URL`);
    return url.replace(/\/+$/, "");
  });

exports.baseUrls = baseUrls;
exports.keepingAgents = keepingAgents;
exports.noResponse = noResponse;
exports.request = request;
