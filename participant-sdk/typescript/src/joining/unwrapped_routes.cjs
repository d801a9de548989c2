// Notices a request of a transaction that reaches a route without endpoint(). Its writes would commit by themselves.
const { http, subscribeToRequests } = require("../shared/builtins.cjs");
const { currentContext, within } = require("../shared/context.cjs");
const { inUnwrappedRoute } = require("../shared/lending/watch.cjs");

/** @import { Context } from "../shared/context.cjs" */
/** @import { Doubts } from "../shared/doubts.cjs" */
/** @import { IncomingMessage, ServerResponse } from "node:http" */

/** @typedef {{ stack?: { handle: Function, method?: string }[], methods?: Record<string, boolean> }} Route */
/** @typedef {IncomingMessage & { route?: Route, app?: any, baseUrl?: string, path?: string }} Routed */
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
 * Returns "unwrapped" if a route has handlers for the method, and no endpoint among them. A route for all methods may
 * be middleware: all() of a router adds layers without a method, and that of an application adds each method.
 * @param {Route | undefined} route
 * @param {string | undefined} method
 */
function kindOf({ stack = [], methods = {} } = {}, method) {
  const served = method === "HEAD" && !methods.head ? "get" : method?.toLowerCase();
  const layers = stack.filter((layer) => !layer.method || layer.method === served);
  if (layers.some(({ handle }) => endpoints.has(handle))) return "endpoint";
  const isOwn = layers.some((layer) => layer.method) && !http.METHODS.every((name) => methods[name.toLowerCase()]);
  return isOwn ? "unwrapped" : undefined;
}

/**
 * Tells whether a request matches more than handlers of use() and all(). Those are then middleware.
 * @param {any[]} stack the layers of a router of Express
 * @param {string} path
 * @param {string | undefined} method
 * @returns {boolean}
 */
const hasTarget = (stack, path, method) =>
  stack.some((original) => {
    const layer = Object.create(original); // before Express 5.3, match() stores its result in the layer
    const match = layer.match(path);
    if (!match) return false;
    const rest = path.slice((match.path ?? layer.path)?.length) || "/";
    if (layer.route) return kindOf(layer.route, method) !== undefined;
    if (layer.handle.stack) return hasTarget(layer.handle.stack, rest, method);
    return endpoints.has(layer.handle) || /^(mounted_)?app$/.test(layer.name); // an application hides its routes
  });

/**
 * Runs the rest of an Express application. A write in a route without an endpoint raises the doubt before it is sent.
 * Middleware, such as authentication, may write.
 * @param {Routed} request
 * @param {ServerResponse} response
 * @param {DoubtsOf} doubtsOf
 * @param {() => void} next
 */
function watchRoutes(request, response, doubtsOf, next) {
  const { app, baseUrl } = request;
  const stack = baseUrl || app?.parent ? undefined : (app?._router ?? app?.router)?.stack; // of Express 4 and 5
  const isUnwrapped = () =>
    kindOf(request.route, request.method) === "unwrapped" ||
    (stack !== undefined && !hasTarget(stack, `${request.baseUrl}${request.path}`, request.method));
  const isActive = () => !taken.has(request) && !response.writableEnded && isUnwrapped();
  const raise = () => {
    doubted.add(request);
    doubtsOf(request).raise("bypass", UNWRAPPED); // only now does the request know its route
  };
  runMiddleware(request, { watch: inUnwrappedRoute(isActive, raise) }, next);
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
