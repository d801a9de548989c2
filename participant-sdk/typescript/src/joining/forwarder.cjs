// Passes a request on to the replica that has its part, and returns that replica's response.
const { http, https, isIP, tls } = require("../shared/builtins.cjs");
const { describe } = require("../shared/errors.cjs");
const { Rejection } = require("./part.cjs");

/** @import { Agent, ClientRequest, IncomingMessage, ServerResponse } from "node:http" */
/** @import { SecureContextOptions } from "node:tls" */

const CONNECTION_WAIT = 2000;
const RESPONSE_WAIT = 600_000;
// A request is never repeated, so an idle connection must close before its server closes it.
const KEPT_CONNECTIONS = { keepAlive: true, timeout: 1000 };
const OF_ONE_HOP = /^(connection|keep-alive|proxy-.*|te|trailer|transfer-encoding|upgrade|expect|:.*)$/;
const INDISPENSABLE = /^(content-length|host|concordat-.*)$/;

/** @param {string} url */
const hostOf = (url) => new URL(url).hostname.replace(/^\[|\]$/g, "");

/** @param {IncomingMessage} request */
const hasBody = ({ headers }) => "transfer-encoding" in headers || Number(headers["content-length"]) > 0;

/** Tells whether a body parser has been faster. @param {IncomingMessage} request */
const hasLostBody = (request) => hasBody(request) && (request.readableDidRead || request.readableEnded);

/** Returns the headers as they came, without those of one hop. @param {IncomingMessage} message */
function headersOf({ rawHeaders, headers }) {
  const named = (headers.connection ?? "").toLowerCase().split(/\s*,\s*/);
  /** @type {Map<string, [string, string | string[]]>} */
  const kept = new Map();
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const [name = "", value = ""] = rawHeaders.slice(at, at + 2);
    const key = name.toLowerCase();
    if (OF_ONE_HOP.test(key) || (named.includes(key) && !INDISPENSABLE.test(key))) continue;
    const earlier = kept.get(key)?.[1];
    kept.set(key, [name, earlier === undefined ? value : [earlier, value].flat()]);
  }
  return Object.fromEntries(kept.values());
}

/** @param {ClientRequest} outgoing @param {string} connected the event of a socket that is ready */
function limitWaits(outgoing, connected) {
  /** @param {string} what @param {number} milliseconds */
  const limit = (what, milliseconds) =>
    setTimeout(() => outgoing.destroy(new Error(`no ${what} in time`)), milliseconds);
  const timers = [limit("connection", CONNECTION_WAIT), limit("response", RESPONSE_WAIT)];
  const stop = () => clearTimeout(timers[0]);
  outgoing.once("socket", (socket) => (outgoing.reusedSocket ? stop() : socket.once(connected, stop)));
  outgoing.once("close", () => timers.forEach(clearTimeout));
}

class Forwarder {
  #plain = new http.Agent(KEPT_CONNECTIONS);
  /** @type {Agent | undefined} */
  #secure;
  #serviceHost;
  #tls;

  /** @param {{ url?: string | undefined, tls?: SecureContextOptions | undefined }} options */
  constructor(options) {
    this.#serviceHost = options.url ? hostOf(options.url) : undefined;
    this.#tls = options.tls;
  }

  /** Replicas share the certificate of their service. @param {string} owner */
  #tlsOptions(owner) {
    const host = this.#serviceHost;
    this.#secure ??= new https.Agent({
      ...KEPT_CONNECTIONS,
      secureContext: tls.createSecureContext(this.#tls),
      ...(host && { checkServerIdentity: (_, certificate) => tls.checkServerIdentity(host, certificate) }),
    });
    // Without `servername` Node.js would take the name from the request's Host.
    const name = host ?? hostOf(owner);
    return { agent: this.#secure, servername: isIP(name) ? "" : name };
  }

  /**
   * Is fulfilled when the response has begun. Rejects with Rejection, and has then sent nothing.
   * @param {string} owner
   * @param {IncomingMessage & { originalUrl?: string }} request
   * @param {ServerResponse} response
   * @returns {Promise<void>}
   */
  send(owner, request, response) {
    const [isTls, encoding] = [owner.startsWith("https:"), request.headers["transfer-encoding"]];
    const headers = { ...headersOf(request), ...(encoding && { "Transfer-Encoding": encoding }) };
    /** @type {Promise<void>} */
    const answered = new Promise((resolve, reject) => {
      if (response.destroyed) throw new Error("the caller has hung up");
      const outgoing = (isTls ? https : http).request(owner, {
        method: request.method,
        path: request.originalUrl ?? request.url,
        headers: { ...headers, "Concordat-Forwarded": "1" },
        ...(isTls ? this.#tlsOptions(owner) : { agent: this.#plain }),
      });
      limitWaits(outgoing, isTls ? "secureConnect" : "connect");
      response.once("close", () => response.writableFinished || outgoing.destroy());
      outgoing.on("error", reject).once("close", () => request.unpipe(outgoing).resume());
      outgoing.once("response", (incoming) => {
        incoming.on("error", () => response.destroy());
        // A status or a header that Node.js reads may be one that it does not write.
        try {
          incoming.pipe(response.writeHead(incoming.statusCode ?? 0, headersOf(incoming)));
          resolve();
        } catch (error) {
          reject(error);
          outgoing.destroy();
        }
      });
      if (hasBody(request)) request.pipe(outgoing);
      else outgoing.end();
    });
    return answered.catch((cause) => {
      throw new Rejection("unavailable", `the replica that has the part does not answer: ${describe(cause)}`);
    });
  }
}

exports.Forwarder = Forwarder;
exports.hasLostBody = hasLostBody;
