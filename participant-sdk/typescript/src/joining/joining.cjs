// The two ways into a joined transaction: as its caller, and as an endpoint.
const { AsyncResource } = require("../shared/builtins.cjs");
const { orderedXid } = require("../shared/xids.cjs");
const {
  currentContext,
  currentScope,
  outsideBranch,
  runInScope,
  surroundings,
  within,
} = require("../shared/context.cjs");
const { checkCommitted } = require("../shared/coordinators/interactive.cjs");
const { Doubts } = require("../shared/doubts.cjs");
const { checkIsolation } = require("../shared/lending/statement.cjs");
const { beforeResponse } = require("../shared/lending/watch.cjs");
const { checkSpelling } = require("../shared/options.cjs");
const { Aborted, NotBegun, XID, marked } = require("../shared/outcomes.cjs");
const { contextOf, inOpenTransaction, withTransaction } = require("../shared/stores/ambient.cjs");
const { inSpan } = require("../shared/tracing.cjs");
const { awaitQueries, settlesWithin } = require("../shared/waiting.cjs");
const { HeldResponse, override, sendProblem, setReceipts } = require("./held_response.cjs");
const { NAME, Part, Rejection } = require("./part.cjs");
const { Tickets, readTickets } = require("./tickets.cjs");
const { addEndpoint, runMiddleware, taken, watchRoutes, xidOf } = require("./unwrapped_routes.cjs");

/** @import { EndpointOptions, Isolation, Joining as Declared, Log, TransactionOptions } from "../index.cjs" */
/** @import { Interactive } from "../shared/coordinators/interactive.cjs" */
/** @import { JoinedWork } from "./joined_work.cjs" */
/** @import { IncomingMessage, ServerResponse } from "node:http" */

/** @typedef {IncomingMessage & { baseUrl?: string, route?: { path: unknown } }} Incoming */
/** @typedef {(error?: any) => void} Next */

const ABORT_WAIT = 3000;
const HOOK_WAIT = 5000; // a hook may itself wait for the code that follows the transaction
const NO_COORDINATORS = "joined transactions need the URL of a coordinator: set `coordinators`";
const NESTED =
  "a joined transaction cannot be part of a branch or a local transaction: " +
  "begin it in outsideTransaction(), or around the local transaction";
const NOT_INDEPENDENT =
  "with instanceUrl, a further request could miss the writes of an independent endpoint: make it an ordinary one";

/** Rolls back the work of a handler that has answered with a failure. */
class ErrorStatus extends Error {}

/** Reads the headers of a request that has a transaction. Throws Rejection. @param {IncomingMessage} request */
function transactionOf(request) {
  const [xid, open] = [xidOf(request) ?? "", request.headers["concordat-open"]?.toString()];
  if (!XID.test(xid) || xid === "." || xid === "..")
    throw new Rejection("invalid-xid", "Concordat-Transaction is no xid");
  const tickets = open === undefined ? undefined : readTickets(open);
  if (open !== undefined && !tickets) throw new Rejection("invalid-ticket", "Concordat-Open is no list of tickets");
  return { xid, tickets };
}

/** @param {Incoming} request */
const routeOf = ({ baseUrl = "", route, url = "" }) => baseUrl + String(route?.path ?? url.split("?")[0]);

const notListed = () => new Rejection("endpoint-does-not-join", "this endpoint does not join transactions");

const noTransaction = () =>
  new Rejection(
    "transaction-required",
    "this endpoint runs only in a distributed transaction: call it inside one, through an HTTP client that has Concordat's hook",
  );

/** The scopes of requests without a transaction. @type {WeakMap<object, { opened: number }>} */
const unjoined = new WeakMap();

/**
 * Runs middleware or a handler whose request has no transaction.
 * @template T
 * @param {IncomingMessage | undefined} request
 * @param {() => T} task
 */
function runUnjoined(request, task) {
  const known = request && unjoined.get(request);
  const scope = known ?? { opened: 0 };
  if (known || !request?.emit) return runInScope(scope, task); // a unit test may pass a plain object
  unjoined.set(request, scope);
  const emit = request.emit.bind(request);
  // This costs less than bindEvents().
  request.emit = (/** @type {string} */ event, /** @type {unknown[]} */ ...args) =>
    runInScope(scope, () => emit(event, ...args));
  return runInScope(scope, task);
}

/** Listeners for the body would run in the context of the socket. @param {IncomingMessage} request */
const bindEvents = (request) => override(request, { emit: AsyncResource.bind(request.emit.bind(request)) });

/** @implements {Declared<any>} */
class Joining {
  #options;

  /**
   * @param {string} name
   * @param {Interactive} [group]
   * @param {{ log?: Log }} [options]
   * @param {JoinedWork} [local] none without a database
   */
  constructor(name, group, options = {}, local = undefined) {
    if (typeof name !== "string" || !NAME.test(name))
      throw new TypeError(`the name ${JSON.stringify(name)} does not match [a-z0-9-]{1,63}`);
    this.name = name;
    this.group = group;
    this.local = local;
    this.#options = options;
  }

  /** @param {string} xid @param {ConstructorParameters<typeof Part>[2]} request */
  #newPart(xid, request) {
    const hasTicket = request.tickets?.all.some(({ participant }) => participant === this.name) === true;
    const isFurther = hasTicket && this.local !== undefined;
    const doubts = new Doubts(this.local?.protocol.store ?? this, this.#options, request.endpoint);
    return new Part(xid, this.name, request, doubts, isFurther);
  }

  /** For a request that has not joined. @param {Incoming} request */
  #doubtsOf = (request) =>
    new Doubts(this.local?.protocol.store ?? this, this.#options, `${request.method} ${routeOf(request)}`);

  /**
   * Runs code that comes between the work and its response.
   * @template T
   * @param {ServerResponse} response
   * @param {() => T} task
   */
  afterWork(response, task) {
    return within({ ...currentContext(), watch: beforeResponse(response, this.#options.log ?? console) }, task);
  }

  /** @param {(tx: any) => any} work @param {TransactionOptions} [options] */
  async transaction(work, options = {}) {
    checkSpelling("transaction", options, this.#options.log);
    const [scope, isolation] = [currentScope(), checkIsolation(options.isolation)];
    if (scope?.part) return this.#nest(scope.part, (tx) => awaitQueries(work(tx)), isolation);
    const xid = this.group?.newXid() ?? orderedXid();
    if (currentContext()?.store) throw new NotBegun(xid, NESTED);
    if (scope?.opened !== undefined) scope.opened += 1;
    try {
      return await inSpan("joined transaction", { "concordat.xid": xid }, {}, () => this.#call(xid, work, options));
    } finally {
      if (scope?.opened !== undefined) scope.opened -= 1;
      await this.local?.afterCaller();
    }
  }

  /** @param {Part} part @param {(tx: any) => Promise<unknown>} work @param {Isolation | undefined} isolation */
  #nest(part, work, isolation) {
    const store = this.local?.protocol.store;
    if (!store) return part.nest(() => work(undefined));
    const context = contextOf(store);
    if (!context) return part.nest(() => this.#runSecond(part, work, isolation));
    const { isOne } = context.work ?? part;
    return isOne ? inOpenTransaction(context, work, isolation) : withTransaction(store, work, { isolation });
  }

  /**
   * Runs a block on a second database, as if the enclosing work had called this service.
   * @param {Part} outer
   * @param {(tx: any) => Promise<unknown>} work
   * @param {Isolation | undefined} isolation
   */
  async #runSecond(outer, work, isolation) {
    const { xid, endpoint, tickets } = outer;
    const [method, headers] = [outer.isRead ? "GET" : "POST", { ...outer.headers, ...outer.callHeaders }];
    const request = { endpoint, method, isolation, headers, tickets, surroundings: surroundings() };
    const part = this.#newPart(xid, request);
    const value = await this.#run(part, work).finally(() => {
      outer.hasUnavailableCallee ||= part.hasUnavailableCallee;
    });
    outer.addReceipts(part.receipts);
    return value;
  }

  /** @param {string} xid @param {(tx: any) => unknown} work @param {TransactionOptions} options */
  async #call(xid, work, { timeout, metadata, isolation, name = work.name || "transaction" }) {
    const { group } = this;
    if (!group) throw new NotBegun(xid, NO_COORDINATORS);
    await group.open(xid, { timeout, metadata, joined: true });
    const part = this.#newPart(xid, { endpoint: name, isolation, headers: {}, tickets: new Tickets() });
    const awaitHooks = () => part.awaitHooks && settlesWithin(part.awaitHooks(), HOOK_WAIT);
    const value = await this.#run(part, work).catch(async (error) => {
      // No commit was sent, so the outcome is certain without an answer.
      await group.abort(xid, error instanceof Rejection ? error.message : "the caller has failed", ABORT_WAIT);
      await awaitHooks();
      if (part.hasUnavailableCallee && error instanceof Error) marked(error, true);
      if (!(error instanceof Rejection)) throw error;
      const aborted = Object.assign(new Aborted(xid, error.message, false), { cause: error.cause });
      throw marked(aborted, error.isOutage || part.hasUnavailableCallee);
    });
    const answer = await group.commit(xid, [...part.receipts], part.tickets?.counts);
    if (answer.body.outcome || answer.body.code === "already-decided") await awaitHooks();
    checkCommitted(xid, answer);
    return value;
  }

  /** Rejects with the error of the work, or with Rejection. @param {Part} part @param {(tx: any) => unknown} work */
  async #run(part, work) {
    /** @type {Promise<any> | undefined} */
    let result;
    const { group, local } = this;
    const run = async (/** @type {unknown} */ tx) => {
      result = (async () => awaitQueries(work(tx)))();
      await result.catch((error) => {
        part.isClosed = true;
        throw error;
      });
    };
    try {
      if (!local) await runInScope({ part }, () => run(undefined).then(() => part.close()));
      else if (group) await outsideBranch(() => local.run(group, part, run));
      else throw new Rejection("unavailable", NO_COORDINATORS);
    } catch (error) {
      part.isClosed = true;
      if (part.doubts.failure) part.check();
      await result; // the error of the work comes first
      throw error;
    }
    return result;
  }

  /**
   * Runs the handler of a request with the header, and sends its response. Rejects with the handler's error or with
   * Rejection, and has then sent nothing.
   * @param {Incoming} request
   * @param {ServerResponse} response
   * @param {(fail: Next) => unknown} handler
   * @param {EndpointOptions} options
   */
  async serve(request, response, handler, { independent, isolation, route = routeOf(request) }) {
    taken.add(request);
    const [joined, { method = "", headers }, owner] = [transactionOf(request), request, this.local?.owner];
    if (owner && (await owner.forwards(this.name, joined, request, response))) return;
    const [{ xid }, tickets] = [joined, joined.tickets && new Tickets().add(...joined.tickets)];
    const part = this.#newPart(xid, {
      endpoint: `${method} ${route}`,
      method,
      independent,
      isolation,
      headers,
      tickets,
    });
    const held = new HeldResponse(response);
    /** The error with which the framework will answer 404. @type {{ error: unknown } | undefined} */
    let notFound;
    /** @type {Next} */
    const fail = (error) => {
      if (!part.excuses(error)) part.fail("the handler has failed");
      held.fail(error);
    };
    let isErrorStatus = false;
    const work = async () => {
      const unbind = bindEvents(request);
      await held
        .complete(() => handler(fail))
        .catch((error) => (part.excuses(error) ? (notFound = { error }) : Promise.reject(error)))
        .finally(unbind);
      part.isRedirect = !notFound && held.status >= 300 && held.status < 400;
      isErrorStatus = !notFound && held.status >= 400;
      if (isErrorStatus && !part.excuses(held)) throw new ErrorStatus();
    };
    try {
      await inSpan("join transaction", { "concordat.xid": xid }, headers, () =>
        outsideBranch(() => this.#run(part, work)),
      );
    } catch (error) {
      if (isErrorStatus && !part.doubts.failure) return held.release();
      held.discard();
      throw notFound && !part.doubts.failure ? notFound.error : error;
    }
    if (notFound) {
      held.discard();
      setReceipts(response, part);
      throw notFound.error;
    }
    // A redirect without a step may lead to a login page.
    const isBareRedirect = part.isRedirect && part.receipts.size === 0;
    this.afterWork(response, () => held.release(isBareRedirect ? undefined : part));
  }

  /** @param {(request: any, response: any, next: any) => unknown} handler @param {EndpointOptions} [options] */
  endpoint(handler, options = {}) {
    if (typeof handler !== "function") throw new TypeError("endpoint() takes the handler of a route");
    checkIsolation(options.isolation);
    checkSpelling("endpoint", options, this.#options.log);
    if (options.independent && this.local?.owner) throw new TypeError(NOT_INDEPENDENT);
    /** @param {IncomingMessage} request @param {ServerResponse} response @param {Next} [next] */
    const wrapped = async (request, response, next) => {
      // Error handlers run after the rollback, so that no answer of theirs gets a receipt.
      /** @param {Next} fail @returns {Next} */
      const nextOr = (fail) => (error) => (error && error !== "route" && error !== "router" ? fail : next)?.(error);
      try {
        if (xidOf(request) === undefined && options.required) throw noTransaction();
        if (xidOf(request) === undefined) await runUnjoined(request, () => handler(request, response, next));
        else await this.serve(request, response, (fail) => handler(request, response, nextOr(fail)), options);
      } catch (error) {
        if (error instanceof Rejection) sendProblem(response, error);
        else if (next) next(error || new Error("the handler has failed"));
        else throw error;
      }
    };
    return addEndpoint(wrapped, this.#doubtsOf);
  }

  /** @type {Declared["forward"]} */
  forward = (request, response, next) => {
    if (xidOf(request) === undefined) return runUnjoined(request, next);
    this.forwardToOwner(request, response, () => watchRoutes(request, response, this.#doubtsOf, next));
  };

  /** `forward` for Nest, whose interceptor rejects the routes that do not join. @type {Declared["forward"]} */
  forwardToOwner = (request, response, next) => {
    const owner = this.local?.owner;
    if (xidOf(request) === undefined) return runUnjoined(request, next);
    if (!owner) return next();
    const findParts = async () => {
      const joined = transactionOf(request);
      const isForwarded = await owner.forwards(this.name, joined, request, response);
      return isForwarded ? undefined : owner.readersOf(joined.xid, joined.tickets);
    };
    taken.add(request); // a forwarded response may end before the promise is fulfilled
    findParts().then(
      (parts) => {
        if (!parts) return;
        taken.delete(request);
        runMiddleware(request, { parts }, next);
      },
      (rejection) => sendProblem(response, rejection),
    );
  };

  /** @type {Declared["rejectOthers"]} */
  rejectOthers = (request, response, next) =>
    xidOf(request) === undefined ? runUnjoined(request, next) : sendProblem(response, notListed());
}

exports.Joining = Joining;
exports.NOT_INDEPENDENT = NOT_INDEPENDENT;
exports.NO_COORDINATORS = NO_COORDINATORS;
exports.noTransaction = noTransaction;
exports.notListed = notListed;
exports.runUnjoined = runUnjoined;
exports.xidOf = xidOf;
