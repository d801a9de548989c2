// The requests of an interactive saga. Each of them may be repeated.
const { orderedXid } = require("../xids.cjs");
const { Aborted, NotBegun, OutcomeUnknown, markedBy } = require("../outcomes.cjs");
const { duration, isFinal, reasonOf } = require("./exchange.cjs");

/** @import { Exchange } from "./exchange.cjs" */
/** @import { TransactionOptions } from "../../index.cjs" */

const COMPLETION_WAIT = 3; // seconds
const POLL_ATTEMPT = 3500; // the leader gives an open part up after 5 s without a request
const INQUIRY_PAUSE = 200;
const FAILURE_WAIT = 2500;

/** Cuts a text to 200 bytes, between two characters. @param {string} text */
const shorten = (text) => new TextDecoder().decode(Buffer.from(text).subarray(0, 200), { stream: true });

/** @param {string} xid @param {Record<string, any>} answer a transaction or a problem */
const abortedBy = (xid, { detail, reason, conflict, refusal_code: code, details }) =>
  new Aborted(xid, detail ?? reason ?? "aborted", conflict === true, { code, details });

/** Throws unless the answer to a commit says committed. @param {string} xid @param {Answer} answer */
function checkCommitted(xid, answer) {
  const outcome = answer.ok && answer.body.outcome;
  if (outcome === "aborted" || answer.body.code === "already-decided") throw abortedBy(xid, answer.body);
  if (outcome !== "committed") throw new OutcomeUnknown(xid, `the outcome of ${xid} is unknown: ${reasonOf(answer)}`);
}

/** @param {string} xid @param {string} body */
const stepRequest = (xid, body) => ({ method: "POST", path: `/v1/transactions/${xid}/steps`, body, expects: "phase" });

/** @typedef {Awaited<ReturnType<Exchange["request"]>>} Answer */

class Interactive {
  #exchange;

  /** @param {Pick<Exchange, "request" | "deadline">} exchange @param {() => string} [newXid] for a joined transaction */
  constructor(exchange, newXid = orderedXid) {
    this.#exchange = exchange;
    this.newXid = newXid;
  }

  /**
   * Returns the transaction. Rejects with NotBegun.
   * @param {string} xid
   * @param {TransactionOptions & { joined?: true, signal?: AbortSignal | undefined }} options
   */
  async open(xid, { timeout, metadata, joined, signal }) {
    const body = JSON.stringify({
      protocol: "saga",
      mode: "interactive",
      joined,
      timeout: duration(timeout),
      metadata,
    });
    const answer = await this.#exchange.request({ method: "PUT", path: `/v1/transactions/${xid}`, body, signal });
    if (!answer.ok || (joined && answer.status !== 201)) throw markedBy(answer, new NotBegun(xid, reasonOf(answer)));
    return answer.body;
  }

  /** @param {string} xid */
  read(xid) {
    return this.#exchange.request({ method: "GET", path: `/v1/transactions/${xid}`, wait: 0 });
  }

  /** Asks until there is an outcome, or a node refuses to tell it. @param {string} xid */
  async hasCommitted(xid) {
    for (;;) {
      const answer = await this.#exchange.request({ method: "GET", path: `/v1/inquiry/${xid}`, expects: "xid" });
      if (answer.ok ? answer.body.outcome !== "undecided" : isFinal(answer)) return answer.body.outcome === "committed";
      // Coordinators that stay away must not keep a stopped service from exiting.
      await new Promise((resolve) => setTimeout(resolve, INQUIRY_PAUSE)[answer.ok ? "ref" : "unref"]());
    }
  }

  /**
   * Returns when the step is durable.
   * @param {string} xid
   * @param {string} body
   * @param {AbortSignal} [signal]
   * @param {string} [prefer]
   */
  addStep(xid, body, signal, prefer, wait = 0) {
    return this.#exchange.request({ ...stepRequest(xid, body), wait, prefer, signal });
  }

  /**
   * Asks whether the caller has closed an open part.
   * @param {string} xid
   * @param {string} body
   * @param {AbortSignal} signal
   * @param {string} prefer
   */
  pollStep(xid, body, signal, prefer) {
    return this.#exchange.request({ ...stepRequest(xid, body), wait: 2, prefer, signal, timeout: POLL_ATTEMPT });
  }

  /** Reports that an open part is rolled back. @param {string} xid @param {string} body */
  failStep(xid, body) {
    return this.#exchange.request({ ...stepRequest(xid, body), wait: 0 }, FAILURE_WAIT);
  }

  /**
   * Waits for a step as long as nodes answer.
   * @param {string} xid
   * @param {string} body
   * @param {AbortSignal} [signal]
   * @param {string} [prefer]
   */
  async awaitStep(xid, body, signal, prefer) {
    for (;;) {
      const answer = await this.addStep(xid, body, signal, prefer, 2);
      if (!answer.ok || answer.status !== 202) return answer;
    }
  }

  /** @param {string} xid @param {string[]} steps @param {Record<string, number>} [counts] of open parts */
  commit(xid, steps, counts) {
    return this.#decide(`${xid}/commit`, { steps, counts });
  }

  /** @param {string} xid @param {string} reason @param {number} [limit] milliseconds */
  abort(xid, reason, limit) {
    return this.#decide(`${xid}/abort`, { reason: shorten(reason) }, limit);
  }

  /** Asks until there is an outcome, a rejection, or no time. @param {string} route @param {object} members */
  async #decide(route, members, limit = this.#exchange.deadline) {
    const body = JSON.stringify({ ...members, wait_for: "completion" });
    const request = { method: "POST", path: `/v1/transactions/${route}`, body, wait: COMPLETION_WAIT };
    for (const end = performance.now() + limit; ;) {
      const answer = await this.#exchange.request(request, end - performance.now());
      if (!answer.ok || answer.body.outcome) return answer;
    }
  }
}

exports.Interactive = Interactive;
exports.abortedBy = abortedBy;
exports.checkCommitted = checkCommitted;
exports.shorten = shorten;
