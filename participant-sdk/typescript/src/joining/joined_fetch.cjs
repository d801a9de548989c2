// A fetch that carries the joined transaction, and collects the receipts.
const { currentScope } = require("../shared/context.cjs");
const { checkSwitches } = require("../shared/options.cjs");
const { forwardedTrace } = require("../shared/tracing.cjs");
const { isRead } = require("./part.cjs");

/** @import { Part } from "./part.cjs" */

// Applications copy the headers of their own request.
const OF_INCOMING = ["Concordat-Open", "Concordat-Forwarded"];

/** A query may hold secrets, so errors name only the path. @param {string} url */
const pathOf = (url) => (URL.canParse(url) ? new URL(url).pathname : url.split("?")[0]);

/** @param {Part} part @param {RequestInit["headers"]} given */
function headersFor(part, given) {
  const headers = new Headers(given);
  for (const name of OF_INCOMING) headers.delete(name);
  for (const [name, value] of Object.entries(part.callHeaders)) headers.set(name, value);
  if (!headers.has("traceparent"))
    for (const [name, value] of Object.entries(forwardedTrace())) headers.set(name, value);
  return headers;
}

/** For a call outside a transaction. @param {RequestInit | undefined} init @param {RequestInit["headers"]} given */
function withoutCopies(init, given) {
  const headers = given && new Headers(given);
  if (!headers || !OF_INCOMING.some((name) => headers.has(name))) return init;
  for (const name of OF_INCOMING) headers.delete(name);
  return { ...init, headers };
}

/** Tests and instrumentations may replace the global function later. @type {typeof fetch} */
const globalFetch = (input, init) => fetch(input, init);

/** @param {typeof fetch} [send] @param {{ strict?: boolean | undefined }} [options] @returns {typeof fetch} */
function wrapFetch(send = globalFetch, options = {}) {
  checkSwitches(options);
  return async (input, init) => {
    const request = typeof input === "object" && "url" in input ? input : undefined;
    const method = (init?.method ?? request?.method ?? "GET").toUpperCase();
    const what = `${method} ${pathOf(request?.url ?? String(input))}`;
    const [scope, given] = [currentScope(), init?.headers ?? request?.headers];
    const part = scope?.part;
    if (!part || (part.isClosed && isRead(method))) {
      if (!part && scope && !scope.opened && (isRead(method) || !scope.handler))
        return send(input, withoutCopies(init, given));
      const harm = isRead(method) ? "miss uncommitted writes" : "commit by itself";
      throw new Error(`${what} has no transaction, and would ${harm}: if it should, use outsideTransaction()`);
    }
    const call = async () => {
      if (!isRead(method)) part.check(); // a repetition cannot save the transaction
      // Following a redirect would lose its receipt, and could show the xid to another host.
      const redirect = (init?.redirect ?? request?.redirect) === "error" ? "error" : "manual";
      const headers = headersFor(part, given);
      const response = await (async () => send(input, { ...init, headers, redirect }))().catch((error) => {
        if (isRead(method) && !part.isClosed) part.doubtReceipt(`${what} has failed`);
        throw error;
      });
      part.hasUnavailableCallee ||= response.status === 503;
      const mayHaveReceipt = response.status < 400 || (response.status === 404 && isRead(method));
      if (mayHaveReceipt && part.collect(response.headers)) return response;
      const problem = `${what} answered ${response.status} without a receipt`;
      if (!isRead(method)) part.fail(problem);
      else if (!part.isClosed) part.doubtReceipt(problem);
      return response;
    };
    return isRead(method) ? part.read(call, what) : part.nest(call, what);
  };
}

exports.wrapFetch = wrapFetch;
