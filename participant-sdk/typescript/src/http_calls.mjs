// Requests to coordinators and to other participants: no proxies, no redirects, one connection each.
import { request as requestHttp } from "node:http";
import { request as requestHttps } from "node:https";

/** @import { SecureContextOptions } from "node:tls" */

/**
 * @typedef {object} Heard
 * @property {number} status 0: no answer
 * @property {Record<string, any>} body
 * @property {string} why there is no answer, or none that helps
 * @property {boolean} isSent at least a part of the request; else it has had no effect
 */
/**
 * @typedef {object} How
 * @property {Record<string, string>} [headers]
 * @property {string} [body]
 * @property {number} [timeout] milliseconds
 * @property {SecureContextOptions | undefined} [tls]
 */

/** @param {string} text @returns {Record<string, any>} */
function parsed(text) {
  try {
    const told = JSON.parse(text);
    return told instanceof Object && !Array.isArray(told) ? told : {};
  } catch {
    return {};
  }
}

/** Fulfilled whatever happens. @param {string} method @param {string} url @param {How} how @returns {Promise<Heard>} */
export function ask(method, url, { headers = {}, body, timeout = 3000, tls }) {
  const isTls = url.startsWith("https:"),
    { host } = new URL(url);
  const all =
    body === undefined
      ? headers
      : { "Content-Type": "application/json", "Content-Length": Buffer.byteLength(body), ...headers };
  return new Promise((resolve) => {
    let isSent = false;
    const fail = (/** @type {NodeJS.ErrnoException} */ error) =>
      resolve({
        status: 0,
        body: {},
        why: `${host}: ${error.name === "AbortError" ? "no answer in time" : error.message || error.code}`,
        isSent,
      });
    const request = (isTls ? requestHttps : requestHttp)(url, {
      method,
      headers: all,
      agent: false,
      signal: AbortSignal.timeout(timeout),
      ...tls,
    });
    request.on("socket", (socket) =>
      socket.once(isTls ? "secureConnect" : "connect", () => {
        isSent = true;
      }),
    );
    request.on("error", fail);
    request.on("response", async (reply) => {
      try {
        let text = "";
        for await (const part of reply.setEncoding("utf8")) text += part;
        resolve({
          status: reply.statusCode ?? 0,
          body: parsed(text),
          why: `${host} answered ${reply.statusCode}`,
          isSent,
        });
      } catch (error) {
        fail(/** @type {Error} */ (error));
      }
    });
    request.end(body);
  });
}

/** @param {string | undefined} token @returns {Record<string, string>} */
export const bearer = (token) => (token ? { Authorization: `Bearer ${token}` } : {});

/** @param {Iterable<string>} urls of coordinators */
export const withoutSlash = (urls) =>
  [...urls].map((url) => {
    if (!/^https?:\/\/[^/]/.test(url)) throw new TypeError(`${JSON.stringify(url)} is no http:// or https:// URL`);
    return url.replace(/\/+$/, "");
  });
