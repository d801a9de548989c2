// Notices a request of a transaction that reaches a route without endpoint(). Its writes would commit by themselves.
const { http, subscribeToRequests } = require("../shared/builtins.cjs");
const { currentContext, within } = require("../shared/context.cjs");
const { inUnwrappedRoute } = require("../shared/lending/watch.cjs");

/** @import { Context } from "../shared/context.cjs" */
/** @import { Doubts } from "../shared/doubts.cjs" */
/** @import { IncomingMessage, ServerResponse } from "node:http" */

/** @typedef {{ stack?: { handle: Function, method?: string }[], methods?: Record<string, boolean> }} Route */
/** @typedef {IncomingMessage & { route?: Route }} Routed */
/** @typedef {(request: IncomingMessage) => Doubts} DoubtsOf */

const UNWRAPPED =
  "a route that does not join serves a request of a transaction, so its writes would commit by themselves: " +
  "wrap its handler with endpoint() outermost, or mount it after rejectOthers. " +
  "Middleware can write in outsideTransaction()";

/** The handlers that endpoint() has returned. @type {WeakSet<Function>} */
const endpoints = new WeakSet();
/** Requests that have joined, or that another replica serves. @type {WeakSet<IncomingMessage>} */
const taken = new WeakSet();
/** Requests that have raised the doubt. @type {WeakSet<IncomingMessage>} */
const doubted = new WeakSet();
/** That of the service with the latest endpoint. @type {DoubtsOf | undefined} */
let doubtsOfProcess;

/** @param {IncomingMessage} request */
const xidOf = (request) => request.headers["concordat-transaction"]?.toString();

/** Runs for each request of the process. @param {{ request: IncomingMessage, response: ServerResponse }} message */
function onRequest({ request, response }) {
  if (xidOf(request) === undefined || request.method === "GET" || request.method === "HEAD") return;
  response.once("finish", () => {
    if (taken.has(request) || doubted.has(request)) return;
    if (response.statusCode < 300 && !response.hasHeader("Concordat-Steps"))
      doubtsOfProcess?.(request).report("bypass", UNWRAPPED);
  });
}

/**
 * Notes an endpoint. From then on, a success that no endpoint has given to a request of a transaction is a doubt.
 * @template {Function} Handler
 * @param {Handler} handler
 * @param {DoubtsOf} doubtsOf
 */
function addEndpoint(handler, doubtsOf) {
  if (!doubtsOfProcess) subscribeToRequests(onRequest);
  doubtsOfProcess = doubtsOf;
  endpoints.add(handler);
  return handler;
}

/**
 * Tells whether the request's route has handlers for its method, and no endpoint among them. A route for all methods
 * counts as middleware: all() of a router adds layers without a method, and that of an application adds each method.
 * @param {Routed} request
 */
function isUnwrapped({ route, method }) {
  const { stack = [], methods = {} } = route ?? {};
  const served = method === "HEAD" && !methods.head ? "get" : method?.toLowerCase();
  const layers = stack.filter((layer) => !layer.method || layer.method === served);
  if (layers.some(({ handle }) => endpoints.has(handle))) return false;
  return layers.some((layer) => layer.method) && !http.METHODS.every((name) => methods[name.toLowerCase()]);
}

/**
 * Runs the rest of an Express application. A write in a route without an endpoint raises the doubt before it is sent.
 * Middleware, such as authentication, may write.
 * @param {Routed} request
 * @param {ServerResponse} response
 * @param {DoubtsOf} doubtsOf
 * @param {() => void} next
 */
function watchRoutes(request, response, doubtsOf, next) {
  const isActive = () => !taken.has(request) && !response.writableEnded && isUnwrapped(request);
  const raise = () => {
    doubted.add(request);
    doubtsOf(request).raise("bypass", UNWRAPPED); // only now does the request know its route
  };
  runMiddleware(request, { watch: inUnwrappedRoute(isActive, raise, doubtsOf(request).isStrict) }, next);
}

/**
 * Adds to the context of the code that runs until an endpoint takes the request.
 * @param {IncomingMessage} request
 * @param {Context} added
 * @param {() => void} next
 */
function runMiddleware(request, added, next) {
  const emit = request.emit.bind(request);
  // An old body parser goes on in an event of the request, which lacks this context.
  request.emit = (/** @type {string} */ event, /** @type {unknown[]} */ ...args) =>
    taken.has(request) ? emit(event, ...args) : within({ ...currentContext(), ...added }, () => emit(event, ...args));
  within({ ...currentContext(), ...added }, next);
}

exports.addEndpoint = addEndpoint;
exports.runMiddleware = runMiddleware;
exports.taken = taken;
exports.watchRoutes = watchRoutes;
exports.xidOf = xidOf;
