// Keeps the response of a joined request in memory until the service has voted.
const { deferred, ignore } = require("../shared/waiting.cjs");
const { Rejection } = require("./part.cjs");

/** @import { Part } from "./part.cjs" */
/** @import { ServerResponse } from "node:http" */

const LONGEST_BODY = 1 << 20;
const END_EVENTS = ["finish", "close"];

/** Replaces members of an object, and returns a function that restores them. @param {any} target @param {object} own */
function override(target, own) {
  const before = Object.keys(own).map((name) => ({ name, was: Object.getOwnPropertyDescriptor(target, name) }));
  Object.defineProperties(target, Object.getOwnPropertyDescriptors(own));
  return () => {
    for (const { name, was } of before)
      if (was) Object.defineProperty(target, name, was);
      else delete target[name];
  };
}

/** Reads the three forms that writeHead() takes. @param {any} headers @returns {[string, any][]} */
function headerEntries(headers) {
  if (!Array.isArray(headers)) return Object.entries(headers ?? {});
  if (Array.isArray(headers[0])) return headers;
  return headers.flatMap((name, at) => (at % 2 === 0 ? [/** @type {[string, any]} */ ([name, headers[at + 1]])] : []));
}

/** Replaces what the handler has set. @param {ServerResponse} response @param {Part} [part] none if it has failed */
function setReceipts(response, part) {
  for (const name of ["Concordat-Steps", "Concordat-Open"]) response.removeHeader(name);
  if (!part) return;
  response.setHeader("Concordat-Steps", [...part.receipts].join(",") || "-").setHeader("Cache-Control", "no-store");
  if (part.tickets?.all.length) response.setHeader("Concordat-Open", part.tickets.header);
}

class HeldResponse {
  /** The status with which the handler has begun its response, or 0. */
  status = 0;
  #ended = deferred();
  #failed = deferred();
  /** @type {Buffer[]} */
  #chunks = [];
  #size = 0;
  #state = { isBegun: false, isEnded: false };
  #response;
  #headersBefore;
  #listenersBefore;
  #restore;

  /** @param {ServerResponse} response */
  constructor(response) {
    this.#response = response;
    this.#failed.promise.catch(ignore);
    response.on("error", ignore); // a handler may write on after the library has answered
    response.once("close", () => this.fail(new Rejection("part-failed", "the caller has hung up")));
    this.#headersBefore = structuredClone(response.getHeaders());
    this.#listenersBefore = new Set(END_EVENTS.flatMap((event) => response.rawListeners(event)));
    const [state, setHeader] = [this.#state, response.setHeader.bind(response)];
    this.#restore = override(response, {
      writeHead: this.#writeHead,
      flushHeaders: this.#begin,
      write: this.#write,
      end: this.#end,
      setHeader(/** @type {string} */ name, /** @type {any} */ value) {
        if (state.isBegun) throw new Error(`the response has begun, so the header ${name} cannot be set`);
        return setHeader(name, value);
      },
      get headersSent() {
        return state.isBegun;
      },
      get writableEnded() {
        return state.isEnded;
      },
    });
  }

  /** @param {number} status @param {any[]} rest */
  #writeHead = (status, ...rest) => {
    const response = this.#response;
    if (this.#state.isBegun) throw new Error("the response has already begun");
    if (typeof rest[0] === "string") response.statusMessage = rest.shift();
    const entries = headerEntries(rest[0] ?? rest[1]);
    for (const [name] of entries) response.removeHeader(name);
    for (const [name, value] of entries) response.appendHeader(name, value);
    this.status = response.statusCode = status;
    this.#state.isBegun = true;
    return response;
  };

  #begin = () => void (this.#state.isBegun || this.#response.writeHead(this.#response.statusCode));

  /** @param {any[]} args */
  #write = (...args) => {
    if (typeof args.at(-1) === "function") process.nextTick(args.pop());
    this.#begin();
    if (this.#state.isEnded) return false;
    const chunk = Buffer.from(args[0] ?? "", args[1]);
    this.#size += chunk.length;
    if (this.#size <= LONGEST_BODY) this.#chunks.push(chunk);
    else this.fail(new Rejection("response-too-large", "the response of a joined request may have 1 MiB"));
    return this.#size <= LONGEST_BODY;
  };

  /** @param {any[]} args */
  #end = (...args) => {
    this.#write(...args);
    this.#state.isEnded = true;
    this.#ended.resolve();
    return this.#response;
  };

  /** Makes complete() reject. @param {unknown} error */
  fail = (error) => this.#failed.reject(error);

  /** Waits until the response has ended and the handler has returned. @param {() => unknown} handler */
  async complete(handler) {
    if (this.#response.destroyed) throw new Rejection("part-failed", "the caller has hung up");
    let isRunning = true;
    const returned = (async () => handler())().finally(() => (isRunning = false));
    this.#ended.promise.then(() => setImmediate(() => isRunning && this.#announceEnd()));
    await Promise.race([this.#failed.promise, Promise.all([returned, this.#ended.promise])]);
  }

  /** A handler that awaits pipeline() waits for events that would come only after the handler's own end. */
  #announceEnd() {
    for (const event of END_EVENTS)
      for (const listener of this.#response.rawListeners(event)) {
        if (this.#listenersBefore.has(listener)) continue;
        this.#response.removeListener(event, /** @type {any} */ (listener));
        listener.call(this.#response);
      }
  }

  /** Sends the handler's response. @param {Part} [part] gives its receipts */
  release(part) {
    const response = this.#response;
    this.#restore();
    response.statusCode = this.status;
    setReceipts(response, part);
    response.end(Buffer.concat(this.#chunks));
  }

  /** Makes room for another response. One that has begun loses its headers, cookies too. */
  discard() {
    const response = this.#response;
    this.#restore();
    setReceipts(response);
    if (!this.#state.isBegun) return;
    for (const name of response.getHeaderNames()) response.removeHeader(name);
    for (const [name, value] of headerEntries(this.#headersBefore)) response.setHeader(name, value);
    Object.assign(response, { statusCode: 500, statusMessage: undefined });
  }
}

/** @param {ServerResponse} response @param {Rejection} rejection */
function sendProblem(response, { problem }) {
  if (response.destroyed) return; // the handler may still answer, and must not fail for that
  const body = JSON.stringify(problem);
  response.writeHead(problem.status, {
    "Content-Type": "application/problem+json",
    "Content-Length": Buffer.byteLength(body),
  });
  response.end(body);
}

exports.HeldResponse = HeldResponse;
exports.override = override;
exports.sendProblem = sendProblem;
exports.setReceipts = setReceipts;
