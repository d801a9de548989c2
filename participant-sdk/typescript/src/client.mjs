// Starts transactions. An abort is an error, so that nobody takes it for a success.
import { setTimeout as pause } from "node:timers/promises";
import { ask, bearer, withoutSlash } from "./http_calls.mjs";

/** @import { Client as DeclaredClient, Committed, Submission } from "./index.mjs" */
/** @import { SecureContextOptions } from "node:tls" */

const LONGEST_PAUSE = 2000;
const SHORTEST_ATTEMPT = 1000; // a request that has less time would only make the outcome unknown
const LONGEST_ATTEMPT = 7000; // a node that is silent for longer is given up for the next one
const PREFER = { Prefer: "wait=2" }; // a node that works answers 202 after this time
const XID = /^[A-Za-z0-9._-]{1,64}$/;

export class TransactionError extends Error {
  /** @param {string} xid @param {string} reason */
  constructor(xid, reason) {
    super(reason);
    this.name = new.target.name;
    this.xid = xid;
  }
}

export class Aborted extends TransactionError {
  #conflict;

  /** @param {string} xid @param {string} reason @param {boolean} [conflict] */
  constructor(xid, reason, conflict) {
    super(xid, reason);
    this.#conflict = conflict;
  }

  get isConflict() {
    // Nodes before 0.5.0 say it only in the text, directly after the participant's name.
    return this.#conflict ?? /^[^:]*: retryable: /.test(this.message);
  }
}

export class OutcomeUnknown extends TransactionError {}

export class NotBegun extends TransactionError {}

/** @implements {DeclaredClient} */
export class Client {
  #coordinators;
  #headers;
  #tls;
  #deadline;
  #first = 0; // the node that answered last

  /**
   * @param {Iterable<string>} coordinators
   * @param {{ token?: string, tls?: SecureContextOptions, deadline?: number }} [options]
   */
  constructor(coordinators, { token, tls, deadline = 30_000 } = {}) {
    this.#coordinators = withoutSlash(coordinators);
    if (this.#coordinators.length === 0) throw new TypeError("a client needs the URL of a coordinator");
    this.#headers = { ...bearer(token), ...PREFER };
    this.#tls = tls;
    this.#deadline = deadline;
  }

  /** @param {string} xid @param {Submission} submission @returns {Promise<Committed>} */
  async submit(xid, submission) {
    // The pattern alone would accept undefined, as a text.
    if (typeof xid !== "string" || !XID.test(xid))
      throw new NotBegun(xid, `the xid ${JSON.stringify(xid)} does not match [A-Za-z0-9._-]{1,64}`);
    const { timeout, waitFor, ...told } = submission;
    const body = JSON.stringify({
      ...(submission.steps && { protocol: "saga" }),
      ...told,
      ...(timeout !== undefined && { timeout: `${Math.round(timeout)}ms` }),
      ...(waitFor && { wait_for: waitFor }),
    });
    const end = performance.now() + this.#deadline + (submission.steps ? (timeout ?? 0) : 0),
      nodes = this.#coordinators.length;
    const lastStart = end - Math.min(SHORTEST_ATTEMPT, this.#deadline / 4),
      first = this.#first;
    let mayBeBegun = false,
      why = "there was no time";
    for (let failures = 0, now; (now = performance.now()) < lastStart;) {
      const node = (first + failures) % nodes,
        url = `${this.#coordinators[node]}/v1/transactions/${xid}`;
      const said = await ask("PUT", url, {
        headers: this.#headers,
        body,
        timeout: Math.min(Math.ceil(end - now), LONGEST_ATTEMPT),
        tls: this.#tls,
      });
      const { outcome, detail, effect, retryable = said.status >= 500 } = said.body,
        isTaken = said.status >= 200 && said.status < 300;
      if (isTaken) this.#first = node;
      if (outcome === "committed" || (isTaken && waitFor === "begun"))
        return { xid, results: resultsOf(said.body), answer: said.body };
      why = detail ?? (isTaken ? "undecided" : said.why);
      if (outcome === "aborted") throw new Aborted(xid, why, conflictOf(said.body));
      mayBeBegun ||= isTaken || (said.isSent && effect !== "none");
      if (said.status >= 400 && !retryable) break;
      if (!isTaken && ++failures % nodes === 0) {
        const longest = Math.min(LONGEST_PAUSE, 50 * 2 ** Math.min(failures / nodes, 10));
        await pause(Math.min(Math.random() * longest, Math.max(0, end - performance.now())));
      }
    }
    throw new (mayBeBegun ? OutcomeUnknown : NotBegun)(xid, why);
  }
}

/** Undefined if only the text can tell. @param {Record<string, any>} answer @returns {boolean | undefined} */
const conflictOf = ({ conflict, reason }) => conflict ?? (reason === "participant_refused" ? undefined : false);

/** Of steps, by their names. @param {Record<string, any>} answer @returns {Record<string, any>} */
const resultsOf = ({ branches = [] }) =>
  Object.fromEntries(
    branches
      .filter((/** @type {object} */ one) => "step" in one && "result" in one)
      .map((/** @type {any} */ one) => [one.step, one.result]),
  );
