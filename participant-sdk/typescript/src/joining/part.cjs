// One service's share of a joined transaction: its calls, their receipts, and why it must not commit.
// docs/internals/joining.md has the protocol.

/** @import { IncomingHttpHeaders } from "node:http" */

const NAME = /^[a-z0-9-]{1,63}$/;
const RECEIPT = /^[a-z0-9-]{1,32}$/;
const MOST_CALLERS = 16;
const STATUSES = {
  "invalid-xid": 400,
  "endpoint-does-not-join": 400,
  "already-joined": 409,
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
  /** Calls that may write, and nested transactions. @type {Set<{ what: string }>} */
  #underWay = new Set();
  /** @type {string | undefined} */
  #failure;

  /**
   * @param {string} xid
   * @param {string} participant
   * @param {{ endpoint: string, access: "read" | "write" | "independent", headers: IncomingHttpHeaders }} request
   */
  constructor(xid, participant, { endpoint, access, headers }) {
    this.xid = xid;
    this.participant = participant;
    this.endpoint = endpoint;
    this.access = access;
    this.headers = headers;
    this.callers = split(this.header("concordat-callers") ?? "")
      .filter((name) => NAME.test(name))
      .slice(0, MOST_CALLERS);
  }

  /** @param {string} name in lower case @returns {string | undefined} */
  header(name) {
    return this.headers[name]?.toString();
  }

  /** Keeps the part from succeeding. The first reason stays. @param {string} reason */
  fail(reason) {
    this.#failure ??= reason;
  }

  /** Throws if the part has failed. */
  check() {
    if (this.#failure) throw new Rejection("part-failed", this.#failure);
  }

  /** Ends the work, and throws if the part has failed. */
  close() {
    this.isClosed = true;
    for (const { what } of this.#underWay) this.fail(`${what} was still under way when the work ended: await it`);
    this.check();
  }

  /**
   * Runs something that must succeed before the work ends, even if the work catches its error.
   * @template T
   * @param {() => T | PromiseLike<T>} task
   * @returns {Promise<T>}
   */
  async nest(task, what = "a nested transaction") {
    const entry = { what };
    this.#underWay.add(entry);
    try {
      if (!this.isClosed) return await task();
      throw new Error(`${what} came after the end of the joined work: await it, or use outsideTransaction()`);
    } catch (error) {
      this.fail(`${what} has failed`);
      throw error;
    } finally {
      this.#underWay.delete(entry);
    }
  }

  /**
   * Keeps the receipts of a response. Returns false if the header is absent or invalid.
   * @param {string | null} header
   */
  collect(header) {
    const names = split(header ?? "");
    if (!names.every((name) => RECEIPT.test(name))) return false;
    for (const name of names) if (name !== "-" && !this.isClosed) this.receipts.add(name);
    return true;
  }
}

exports.NAME = NAME;
exports.Part = Part;
exports.Rejection = Rejection;
exports.isRead = isRead;
