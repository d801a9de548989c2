// One service's share of a joined transaction: its calls, their receipts, and why it must not commit.
// docs/internals/joining.md has the protocol.
const { deferred } = require("../shared/waiting.cjs");
const { readTickets } = require("./tickets.cjs");

/** @import { Isolation } from "../index.cjs" */
/** @import { Context } from "../shared/context.cjs" */
/** @import { Doubts } from "../shared/doubts.cjs" */
/** @import { Lender } from "../shared/lending/lender.cjs" */
/** @import { Ticket, Tickets } from "./tickets.cjs" */
/** @import { IncomingHttpHeaders } from "node:http" */

const NAME = /^[a-z0-9-]{1,63}$/;
const RECEIPT = /^[a-z0-9-]{1,32}$/;
const MOST_CALLERS = 16;
const NESTED = "a nested transaction";
const NO_RECEIPT = "if the read is optional or its endpoint does not join, call it in outsideTransaction()";
const STATUSES = {
  "invalid-xid": 400,
  "invalid-ticket": 400,
  "endpoint-does-not-join": 400,
  "transaction-required": 400,
  "already-joined": 409,
  "out-of-turn": 409,
  "part-lost": 409,
  "transaction-closed": 409,
  "part-failed": 409,
  "response-too-large": 500,
  unavailable: 503,
};

/** The library fails a part. A callee answers with the problem document, and a caller aborts. */
class Rejection extends Error {
  /** @param {keyof typeof STATUSES} code @param {string} detail @param {ErrorOptions} [options] */
  constructor(code, detail, options) {
    super(detail, options);
    this.problem = { status: STATUSES[code], code, detail };
    /** A consumer's record waits after it. */
    this.isOutage = code === "unavailable";
  }
}

/** @param {string | undefined} method */
const isRead = (method) => method === "GET" || method === "HEAD";

/** @param {string} list */
const split = (list) => list.split(",").map((one) => one.trim());

class Part {
  /** @type {Set<string>} */
  receipts = new Set();
  isClosed = false;
  /** A GET has found nothing. It gets a receipt only if it has added no step. */
  isNotFound = false;
  isRedirect = false;
  /** A call has got 503. */
  hasUnavailableCallee = false;
  /** The locks whose fence it has passed. @type {Set<string>} */
  fenced = new Set();
  /** @type {Lender | undefined} */
  lender;
  /**
   * Whether the transaction has committed, or a function that finds that out.
   * @type {ReturnType<typeof deferred<boolean | (() => Promise<boolean>)>>}
   */
  outcome = deferred();
  /** Waits for its commit or abort hooks. None without hooks. @type {(() => Promise<void>) | undefined} */
  awaitHooks;
  /** @type {Promise<boolean> | undefined} */
  #hasCommitted;
  /** Calls and nested transactions. @type {Set<{ what: string, isRead?: boolean }>} */
  #underWay = new Set();
  /** @type {string | undefined} */
  #failure;
  /** An open part sends the same receipt each time, so their set may not grow. */
  #receiptsGot = 0;
  /** The ids in the tickets of the request. */
  #openBefore;

  /**
   * @param {string} xid
   * @param {string} participant
   * @param {object} request
   * @param {string} request.endpoint
   * @param {string} [request.method] none for a caller
   * @param {boolean | undefined} [request.independent]
   * @param {Isolation | undefined} [request.isolation]
   * @param {IncomingHttpHeaders} request.headers
   * @param {Tickets | undefined} request.tickets none if the caller's library knows no open parts
   * @param {Pick<Context, "block" | "others">} [request.surroundings] set for a block on a second database
   * @param {Doubts} doubts
   * @param {boolean} isFurther the request continues an open part
   */
  constructor(
    xid,
    participant,
    { endpoint, method, independent, isolation, headers, tickets, surroundings },
    doubts,
    isFurther,
  ) {
    this.xid = xid;
    this.participant = participant;
    this.endpoint = endpoint;
    this.isRead = isRead(method);
    this.access = independent ? "independent" : this.isRead ? "read" : "write";
    this.isolation = isolation;
    /** Its work is one transaction, and no series of them. */
    this.isOne = method === undefined || isolation !== undefined || surroundings !== undefined;
    this.isCaller = method === undefined;
    /** This process has begun it, as a caller or on a second database. */
    this.isLocal = this.isCaller || surroundings !== undefined;
    this.isFurther = isFurther;
    this.mayStayOpen = tickets !== undefined && !this.isCaller;
    this.tickets = tickets;
    this.#openBefore = new Set(tickets?.all.map(({ id }) => id));
    this.surroundings = surroundings;
    this.doubts = doubts;
    this.headers = headers;
    this.callers = split(this.header("concordat-callers") ?? "")
      .filter((name) => NAME.test(name))
      .slice(0, MOST_CALLERS);
  }

  /** @param {string} name in lower case @returns {string | undefined} */
  header(name) {
    return this.headers[name]?.toString();
  }

  /** Waits for the outcome. One that cannot be learned counts as an abort. */
  hasCommitted() {
    return (this.#hasCommitted ??= this.outcome.promise.then((is) => (typeof is === "function" ? is() : is)));
  }

  get hasOpenTransaction() {
    return this.lender?.isBusy === true || [...this.#underWay].some(({ what }) => what === NESTED);
  }

  get ownTickets() {
    return this.tickets?.all.filter(({ participant }) => participant === this.participant) ?? [];
  }

  /** The headers that each call of the part has. */
  get callHeaders() {
    return {
      "concordat-transaction": this.xid,
      "concordat-callers": [...this.callers, this.participant].join(","),
      ...(this.tickets && { "concordat-open": this.tickets.header }),
    };
  }

  /** The part stays open after this request. @param {Ticket} ticket */
  addTicket(ticket) {
    this.receipts.add(ticket.id);
    this.tickets?.add(ticket);
  }

  /** Keeps the part from succeeding. The first reason stays. @param {string} reason */
  fail(reason) {
    this.#failure ??= reason;
  }

  /** Throws if the part has failed. */
  check() {
    const failure = this.doubts.failure?.message ?? this.#failure;
    if (failure) throw new Rejection("part-failed", failure);
  }

  /** Tells whether an error only makes the framework answer a GET with 404, and notes that. @param {any} error */
  excuses(error) {
    const isNotFound = this.isRead && (error?.status ?? error?.statusCode) === 404;
    this.isNotFound ||= isNotFound;
    return isNotFound;
  }

  /** @param {string} problem of a GET or HEAD */
  doubtReceipt(problem) {
    this.doubts.raise("no-receipt", `${problem}: ${NO_RECEIPT}`);
  }

  /** Ends the work, and throws if the part has failed. */
  close() {
    this.isClosed = true;
    for (const { what, isRead } of this.#underWay)
      if (isRead) this.doubtReceipt(`${what} was still under way when the work ended`);
      else this.fail(`${what} was still under way when the work ended: await it`);
    if (this.isNotFound && !this.isFurther && [...this.receipts].some((name) => !this.#openBefore.has(name)))
      this.fail("the handler has answered 404 after a call that wrote");
    this.check();
  }

  /**
   * Runs something that must succeed before the work ends, even if the work catches its error.
   * @template T
   * @param {() => T | PromiseLike<T>} task
   * @returns {Promise<T>}
   */
  async nest(task, what = NESTED, isHandler = false) {
    const entry = { what };
    this.#underWay.add(entry);
    try {
      if (!this.isClosed) return await task();
      throw new Error(`${what} came after the end of the joined work: await it, or use outsideTransaction()`);
    } catch (error) {
      if (!isHandler || !this.excuses(error)) this.fail(`${what} has failed`);
      throw error;
    } finally {
      this.#underWay.delete(entry);
    }
  }

  /** Returns a function that tells whether the running part has committed a write or got a receipt since this call. */
  watchEffects() {
    const [receipts, hasWritten] = [this.#receiptsGot, this.lender?.watchWrites()];
    return async () => !this.isClosed && (this.#receiptsGot > receipts || (await hasWritten?.()) === true);
  }

  /** Runs a GET or HEAD. @template T @param {() => Promise<T>} call @param {string} what */
  read(call, what) {
    const entry = { what, isRead: true };
    this.#underWay.add(entry);
    return call().finally(() => this.#underWay.delete(entry));
  }

  /**
   * Keeps the receipts and the tickets of a response. Returns false if it has no receipt, or a header is invalid.
   * @param {Headers} headers
   */
  collect(headers) {
    const names = split(headers.get("Concordat-Steps") ?? "");
    const tickets = readTickets(headers.get("Concordat-Open") ?? "-");
    if (!tickets || !names.every((name) => RECEIPT.test(name))) return false;
    if (this.isClosed) return true;
    this.addReceipts(names.filter((name) => name !== "-"));
    this.tickets?.add(...tickets);
    return true;
  }

  /** @param {Iterable<string>} names */
  addReceipts(names) {
    for (const name of names) {
      this.receipts.add(name);
      this.#receiptsGot += 1;
    }
  }
}

exports.NAME = NAME;
exports.Part = Part;
exports.Rejection = Rejection;
exports.isRead = isRead;
