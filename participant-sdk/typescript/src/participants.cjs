// The participants of a service: their functions, their routes, and their start and stop.
const { JoinedWork } = require("./joining/joined_work.cjs");
const { Joining, NO_COORDINATORS } = require("./joining/joining.cjs");
const { Owner } = require("./joining/owner.cjs");
const { Batches } = require("./participant/batches.cjs");
const { sharedQuestion } = require("./participant/blockers.cjs");
const { Facts } = require("./participant/facts.cjs");
const { Places } = require("./participant/places.cjs");
const { nameOf } = require("./participant/prepared_branches.cjs");
const { Protocol } = require("./participant/protocol.cjs");
const { Repetitions } = require("./participant/repetitions.cjs");
const { Reservations } = require("./participant/reservations.cjs");
const {
  OF_PEERS,
  isVote,
  isWork,
  readBody,
  readRoute,
  readStream,
  reply,
  routeOf,
} = require("./participant/routes.cjs");
const {
  DOES_NOT_REGISTER,
  checkDrawn,
  checkFile,
  readSecrets,
  secretProblem,
  withoutSecret,
} = require("./participant/secret.cjs");
const { Recovery } = require("./recovery/recovery.cjs");
const { outsideBranch } = require("./shared/context.cjs");
const { Exchange } = require("./shared/coordinators/exchange.cjs");
const { GroupList } = require("./shared/coordinators/group_list.cjs");
const { Interactive } = require("./shared/coordinators/interactive.cjs");
const { TryLater, Unavailable, describe } = require("./shared/errors.cjs");
const { explain, isPermanent, summarize, unavailable } = require("./shared/failures.cjs");
const { validate } = require("./shared/json.cjs");
const { prometheusText } = require("./shared/metrics.cjs");
const { checkSpelling, checkSwitches } = require("./shared/options.cjs");
const { NEEDS_MIGRATION } = require("./shared/schema_floor.cjs");
const { hookProblem } = require("./shared/stores/private_hooks.cjs");
const { inSpan } = require("./shared/tracing.cjs");
const { Pending, settlesWithin } = require("./shared/waiting.cjs");

/** @import { WhileOpen } from "./joining/joined_work.cjs" */
/** @import { Work } from "./participant/functions.cjs" */
/** @import { ParticipantOptions, Participants as Declared, Reply, Reservation, Schema, Store } from "./index.cjs" */
/** @import { Place } from "./participant/places.cjs" */
/** @import { Call } from "./participant/routes.cjs" */
/** @import { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http" */

/** @typedef {{ payload?: Schema<any>, result?: Schema<any> }} Schemas */

const SPARE_CONNECTIONS = 2; // of the application's pool, for its own requests and for calls that pass the places
const NOT_DONE = new Map([
  [409, "refused"],
  [500, "unknown"],
  [503, "later"],
]);
const SHARED_POOL =
  "decisions use the application's pool, and stand still while it is full: pass a second store as `decisions`";
const SHARED_POOLER =
  "decisions share the sessions of a pooler with requests, " +
  "so requests that wait for a prepared row can block its commit: " +
  "give `decisions` a direct connection";
const POOLER_WAIT = 5000;
const ROLLBACK_WAIT = 3000; // for open parts that a stop ends
const ALL_OPEN = "open parts have all its places: raise maxPrepares and the size of the pool";

/** Reads the arguments of on() and undo(). @param {Schemas | Work} first @param {Work} [second] @returns {Work} */
function typed(first, second) {
  if (typeof first === "function" && second === undefined) return first;
  if (typeof first !== "object" || "~standard" in first || typeof second !== "function")
    throw new TypeError("pass a function, or { payload: schema } and a function");
  /** @type {Work} */
  const work = async (tx, payload, result) =>
    second(tx, await validate(first.payload, payload, "payload"), await validate(first.result, result, "result"));
  return Object.assign(work, { schemas: first });
}

/** @template Tx @implements {Declared<Tx>} */
class Participants {
  #options;
  #groups;
  #secretFile;
  #places;
  #protocol;
  #owner;
  #reservations;
  #recovery;
  #batches;
  #facts;
  #replyHeaders;
  #works = new Pending();
  #repetitions = new Repetitions();
  /** @type {Promise<void> | undefined} */
  #started;

  /** @param {Store<Tx>} store @param {ParticipantOptions} [options] */
  constructor(store, options = {}) {
    checkSwitches(options);
    checkSpelling("service", options, options.log);
    const available = (store.connections ?? Infinity) - SPARE_CONNECTIONS;
    this.#options = { ...options, coordinators: [...(options.coordinators ?? [])] };
    this.#groups = options.groups?.length ? new GroupList(options.groups) : undefined;
    if (this.#groups && this.#options.coordinators.length > 0)
      throw new TypeError("set either `coordinators` or `groups`, not both");
    this.#secretFile = options.secretFile ?? undefined;
    const maxPrepares = Math.max(1, Math.min(options.maxPrepares ?? 8, available));
    this.#protocol = new Protocol(store, options, maxPrepares);
    const { database, prepared } = this.#protocol;
    // If decisions share the pool, no call passes the places: it would take their connection.
    const blockers = sharedQuestion(async () => (database.sharesPool ? undefined : database.blockers()));
    const mayTakeSparePlace = (/** @type {string} */ xid) => !database.sharesPool && prepared.hasBranchOf(xid);
    this.#places = new Places(maxPrepares, options.maxQueued ?? 1024, mayTakeSparePlace, blockers);
    this.#reservations = new Reservations(this.#protocol);
    this.#facts = new Facts(database, options);
    this.#recovery = new Recovery(this.#protocol, this.#options, this.#groups);
    this.#batches = options.batches
      ? new Batches(
          ({ path, headers, body }) => this.#serveCall("POST", path, headers, body),
          () => this.#busy(),
          blockers,
        )
      : undefined;
    this.#replyHeaders = {
      "Content-Type": "application/json",
      ...(this.#batches && { "Concordat-Batch": "requests", "Concordat-Batch-Prepares": "1" }),
    };
    this.#owner = (options.instanceUrl ?? null) === null ? undefined : new Owner(this.#protocol, options, readSecrets);
  }

  /** @param {string} name @param {Schemas | Work} schemas @param {Work} [work] */
  on(name, schemas, work) {
    const { functions } = this.#protocol;
    functions.add(functions.works, name, typed(schemas, work));
    return this;
  }

  /** @param {string} name @param {Schemas | Work} schemas @param {Work} [work] */
  undo(name, schemas, work) {
    const { functions } = this.#protocol;
    functions.add(functions.undoes, name, typed(schemas, work));
    return this;
  }

  /** @param {string} name @param {Reservation<Tx, any>} reservation */
  reservation(name, reservation) {
    checkSpelling("reservation", reservation, this.#options.log);
    if ([reservation.reserve, reservation.confirm, reservation.release].some((one) => typeof one !== "function"))
      throw new TypeError("a reservation needs the functions reserve, confirm and release");
    const { functions } = this.#protocol;
    functions.add(functions.reservations, name, reservation);
    return this;
  }

  /** @param {string} name @param {{ deadline?: number | undefined }} [options] */
  joining(name, { deadline } = {}) {
    const { coordinators, token, tokenFile, tls } = this.#options;
    const group =
      coordinators.length > 0
        ? new Interactive(new Exchange(coordinators, { token, tokenFile, tls, deadline }))
        : this.#groups?.joinedRequests({ token, tokenFile, tls, deadline });
    const local = new JoinedWork(
      this.#protocol,
      this.#owner,
      (part, task) => this.#inPlace(part, task),
      (path, headers, body) => this.#serveCarried(path, headers, body),
      () => this.#recovery.fetchDecisionsIfStopping(),
    );
    const joining = new Joining(name, group, this.#protocol, local);
    this.#protocol.functions.addJoined(name);
    return joining;
  }

  /**
   * Serves a call that came in an answer of the coordinators.
   * @param {string} path
   * @param {IncomingHttpHeaders} headers
   * @param {string} body
   */
  async #serveCarried(path, headers, body) {
    return (await this.#protocol.identity.rejection(headers)) ?? this.#serveCall("POST", path, headers, body);
  }

  /**
   * Runs joined work in a place. A stop refuses only the requests of other services, because the application may still
   * be draining the requests and records for which it begins parts itself.
   * @template T
   * @param {{ xid: string, isLocal: boolean }} part
   * @param {(whileOpen: WhileOpen) => Promise<T>} task
   */
  async #inPlace({ xid, isLocal }, task) {
    const taken = await this.#places.takeForPart(xid, !isLocal);
    const place = isLocal ? taken : this.#unlessStopping(taken);
    if (!place) throw new Unavailable(this.#overload() + (this.#places.isFullOfOpenParts ? `, and ${ALL_OPEN}` : ""));
    const work = () => task((waiting) => this.#places.whileOpen(place, waiting));
    return this.#work(place, isLocal ? () => this.#places.whileCalling(place, work) : work);
  }

  /** Gives a place back if the service has begun to stop. @param {Place | undefined} place */
  #unlessStopping(place) {
    return place && this.#recovery.isStopping ? void this.#places.release(place) : place;
  }

  /** Runs a task, and frees its place. @template T @param {Place} place @param {() => Promise<T>} task */
  #work(place, task) {
    const result = (async () => task())().finally(() => this.#places.release(place));
    this.#works.add(result);
    return result;
  }

  /** Returns why the service takes no work now, and counts that. */
  #overload() {
    const { isStopping } = this.#recovery;
    this.#protocol.metrics.count("notDone", "overloaded");
    return `the service is ${isStopping ? "stopping" : "busy"}`;
  }

  #busy() {
    return reply(503, this.#overload(), { retry_after_ms: 50 });
  }

  async problem() {
    return (await this.#installationProblem()) ?? this.#recovery.problem();
  }

  async #installationProblem() {
    const { database, functions, metadata, store } = this.#protocol;
    const other = (await secretProblem(this.#secretFile)) ?? (await database.problem());
    const problem = (await hookProblem(store)) ?? other; // some hooks show only after the first connection
    if (problem) return problem;
    if (metadata.keys.length > 0 && !database.hasMetadata) return NEEDS_MIGRATION;
    const hasNodes = this.#groups || this.#options.coordinators.length > 0;
    if (functions.joined.size > 0 && !hasNodes) return NO_COORDINATORS;
    const needsSecret = this.#secretFile === undefined && functions.names().length + functions.joined.size > 0;
    return needsSecret && !(hasNodes && this.#options.url) ? DOES_NOT_REGISTER : undefined;
  }

  #warnings() {
    const { store, database } = this.#protocol;
    const { connections = Infinity } = store;
    return [
      database.sharesPool && SHARED_POOL,
      connections <= SPARE_CONNECTIONS &&
        `with a pool of ${connections}, only one branch works at a time: give the pool 10 connections`,
      store.check?.().warning,
      this.#owner?.warning,
    ].filter(Boolean);
  }

  start() {
    if (this.#started) return;
    const { log, database, functions } = this.#protocol;
    for (const warning of this.#warnings()) log.warn(`concordat: ${warning}`);
    this.#recovery.start();
    this.#started = this.#installationProblem().then(async (problem) => {
      if (problem) log.error(`concordat: ${problem}`);
      if (!("sharesPooler" in database)) return functions.joined.size > 0 ? database.warnOfLevel() : undefined;
      const probe = database.sharesPooler().then((isShared) => {
        this.#facts.sharesPooler = isShared;
        if (isShared) log.warn(`concordat: ${SHARED_POOLER}`);
      });
      await settlesWithin(probe, POOLER_WAIT); // readiness reports the problems of the database
    });
  }

  async stop() {
    const { prepared, database, log } = this.#protocol;
    this.#recovery.isStopping = true;
    const drain = async () => {
      do {
        await this.#works.drained();
        await this.#owner?.ended();
        await prepared.drained();
        await prepared.running.drained();
      } while (this.#works.size + prepared.size > 0); // a caller has begun meanwhile
    };
    if (!(await settlesWithin(drain(), this.#options.stopTimeout ?? 10_000)) && prepared.size > 0)
      log.warn(`concordat: the service stops with prepared branches (${prepared.size}): recovery will end them`);
    const rolledBack = this.#owner?.stop().then(() => prepared.running.drained());
    if (rolledBack) await settlesWithin(rolledBack, ROLLBACK_WAIT);
    await Promise.all([this.#recovery.stop(), this.#started]);
    await database.close();
  }

  collectMetrics() {
    this.#protocol.metrics.set("cleanUpBehind", this.#recovery.cleanUp.status().behind_seconds);
    return this.#protocol.metrics.collect();
  }

  metrics() {
    return prometheusText(this.collectMetrics());
  }

  /**
   * @param {string} method
   * @param {string} path
   * @param {IncomingHttpHeaders} headers
   * @param {unknown} [body]
   * @returns {Promise<Reply>}
   */
  async serve(method, path, headers, body = "") {
    const route = routeOf(method, path);
    const batches = route === "batch" ? this.#batches : undefined;
    if (!route || (route === "batch" && !batches)) return reply(404, "no such path");
    const rejection = OF_PEERS.includes(route) ? undefined : await this.#checkSecret(headers);
    if (rejection) return rejection;
    if (route === "facts")
      return this.#facts.answer(
        String(headers["concordat-probe"] ?? ""),
        this.#recovery.failedRegistrations(),
        this.#recovery.cleanUp.status(),
      );
    return (
      (await this.#protocol.identity.rejection(headers)) ??
      (batches ? batches.serve(body) : this.#serveCall(method, path, withoutSecret(headers), body))
    );
  }

  /** @param {IncomingHttpHeaders} headers */
  async #checkSecret(headers) {
    if (this.#secretFile === undefined) return checkDrawn(this.#recovery.drawnSecrets(), headers);
    return checkFile(this.#secretFile, headers).catch((error) => {
      this.#protocol.log.error(`concordat: ${describe(error)}`);
      return reply(500, describe(error));
    });
  }

  /**
   * Serves a call whose secret and database have been checked.
   * @param {string} method
   * @param {string} path
   * @param {IncomingHttpHeaders} headers
   * @param {unknown} body
   * @returns {Promise<Reply>}
   */
  async #serveCall(method, path, headers, body) {
    const route = readRoute(method, path);
    if ("status" in route) return route;
    const { isOrder, ...target } = route;
    try {
      const content = readBody(body, isOrder ? target.operation : undefined, this.#options.json);
      if (content) return await this.#admit({ ...target, ...content, headers });
      return reply(
        400,
        "the body is no JSON object, lacks operation or epoch, or names another operation than the path",
      );
    } catch (error) {
      return this.#failed(target, error);
    }
  }

  /** @param {Pick<Call, "operation" | "xid" | "branch">} call @param {unknown} error */
  #failed(call, error, mayRefuse = true) {
    const { store, log, metrics } = this.#protocol;
    const [known, why] = [explain(store, error), summarize(store, error)];
    log.error(`concordat: ${call.operation} of ${nameOf(call)}: ${why}`, ...(known ? [] : [error]));
    // A missing right or table stays missing, so a prepare votes no. In one phase 409 means aborted, but an earlier
    // call may have committed.
    const isFinal = mayRefuse && call.operation === "prepare" && isPermanent(known);
    metrics.count("notDone", isFinal ? "refused" : "unknown");
    return reply(isFinal ? 409 : 500, why);
  }

  /** @param {Call} call */
  #admit(call) {
    // The branch of a vote may be prepared, so no error refuses it.
    if (isVote(call)) return this.#answer(call).catch((error) => this.#failed(call, error, false));
    if (!isWork(call)) return this.#answer(call);
    if (call.operation !== "prepare") return this.#admitWork(call);
    // A repeated prepare needs no place, because the work in all places may wait for the locks of its branch.
    const work = () => (this.#protocol.prepared.has(call) ? this.#answer(call) : this.#admitWork(call));
    return this.#repetitions.answer(call, this.#protocol.payloadText(call.payload), work);
  }

  /** @param {Call} call */
  async #admitWork(call) {
    this.#protocol.announce(call);
    try {
      const place = !this.#recovery.isStopping && this.#unlessStopping(await this.#places.takeForCall(call.xid));
      return place ? await this.#work(place, () => this.#answer(call)) : this.#busy();
    } finally {
      this.#protocol.entries.withdraw(call);
    }
  }

  /** @param {Call} call @returns {Promise<Reply>} */
  async #answer(call) {
    const { metrics } = this.#protocol;
    const attributes = { "concordat.xid": call.xid, "concordat.branch": call.branch };
    const dispatch = () => outsideBranch(() => this.#dispatch(call));
    const text = await inSpan(`${call.operation} branch`, attributes, call.headers, dispatch).catch((error) =>
      this.#putOff(call, error),
    );
    const { status = 200, vote, use } = JSON.parse(text);
    const why = NOT_DONE.get(status);
    if (vote) metrics.count("votes", vote);
    if (why) metrics.count("notDone", why);
    const isOwn = use === undefined || use === call.body.use; // the branch of another use contradicts no decision
    if (status === 409 && isOwn && (call.operation === "commit" || call.operation === "abort")) metrics.count("alarms");
    return { status, body: text };
  }

  /** @param {Call} call */
  async #dispatch(call) {
    const protocol = this.#protocol;
    const lack = isWork(call) && protocol.metadata.lack(call);
    if (lack) throw lack;
    const rejection = call.operation === "abort" ? await protocol.database.checkAbort(protocol.entry(call)) : null;
    return rejection ?? this.#reservations.answer(call) ?? protocol.answer(call);
  }

  /** Answers 503 if the error proves that the call had no effect. @param {Call} call @param {unknown} error */
  #putOff(call, error) {
    const { store, log } = this.#protocol;
    const later = error instanceof Unavailable ? unavailable(store, error) : error;
    if (!(later instanceof TryLater)) throw error;
    if (later !== error) log.warn(`concordat: ${call.operation} of ${nameOf(call)}: ${later.message}`);
    return reply(503, later.message, { retry_after_ms: later.milliseconds }).body;
  }

  /**
   * @param {string} operation
   * @param {string} xid
   * @param {number} branch
   * @param {Record<string, any>} members of the body, with the transaction's whole `metadata`, and a test's `role`
   * @param {IncomingHttpHeaders} [headers]
   */
  async carryOut(operation, xid, branch, { role, metadata: values, ...body }, headers = {}) {
    const { database, json, metadata, prepared } = this.#protocol;
    const content = readBody(json.stringify(body), undefined, this.#options.json);
    if (!content) throw new TypeError("the body must be an object");
    content.body.metadata = Object.fromEntries(metadata.keys.map((key) => [key, values?.[key] ?? null]));
    if (role) await database.allowPublishing(role);
    const answer = await this.#answer({ operation, xid, branch, ...content, headers, role });
    await prepared.running.drained();
    return answer;
  }

  /** @param {IncomingMessage & { body?: unknown }} request @param {ServerResponse} response */
  handler = async (request, response) => {
    const content = request.body === undefined ? await readStream(request) : request.body;
    const { status, body, headers } = await this.#serveContent(
      request.method ?? "",
      request.url ?? "",
      request.headers,
      content,
    );
    response.writeHead(status, { ...this.#replyHeaders, ...headers, "Content-Length": Buffer.byteLength(body) });
    response.end(body);
  };

  /** @param {Request} request */
  fetch = async (request) => {
    const [path, headers] = [new URL(request.url).pathname, Object.fromEntries(request.headers)];
    const content = await readStream(request.body ?? []);
    const { status, body, headers: more } = await this.#serveContent(request.method, path, headers, content);
    return new Response(body, { status, headers: { ...this.#replyHeaders, ...more } });
  };

  /** @param {string} method @param {string} path @param {IncomingHttpHeaders} headers @param {unknown} content */
  #serveContent(method, path, headers, content) {
    return content === undefined ? reply(413, "the body is too long") : this.serve(method, path, headers, content);
  }
}

exports.Participants = Participants;
