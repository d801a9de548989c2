// Starts transactions. An abort is an error, so that no caller takes it for a success.
const { Joining } = require("../joining/joining.cjs");
const { currentScope } = require("../shared/context.cjs");
const { Exchange, backOff, duration, isAccepted, reasonOf } = require("../shared/coordinators/exchange.cjs");
const { Interactive } = require("../shared/coordinators/interactive.cjs");
const { mayHaveLongInteger } = require("../shared/integers.cjs");
const { DEFAULT_JSON } = require("../shared/json.cjs");
const { checkSpelling, checkSwitches } = require("../shared/options.cjs");
const { Aborted, NotBegun, OutcomeUnknown, XID, checkXid, markedBy } = require("../shared/outcomes.cjs");
const { inSpan } = require("../shared/tracing.cjs");
const { runCut } = require("./cuts.cjs");
const { BLOCKER, NUMBER, isReasonForgotten, nextXid, xidOfRun } = require("./runs.cjs");
const { SagaRun } = require("./saga.cjs");

/** @import { Request } from "../shared/coordinators/exchange.cjs" */
/** @import { HttpResponse } from "../shared/http_calls.cjs" */
/** @import { Client as Declared, ClientOptions, Handle, Result } from "../index.cjs" */
/** @import { Cut, CutOptions, Saga, SagaOptions, Status, Submission } from "../index.cjs" */

/**
 * A submission as text, so that each repetition sends the same.
 * @typedef {object} Order
 * @property {string} members the JSON object without `wait_for`
 * @property {string} ofRetries the same for the runs after a conflict, whose metadata names the first xid
 * @property {Submission["waitFor"]} waitFor
 * @property {number} runs
 * @property {number} limit milliseconds
 * @property {boolean} isBegun an earlier call has begun the first run
 */

const NESTED = "this transaction would stay if the transaction around it aborts: begin it in outsideTransaction()";
const RESERVED = "an xid that ends like .2 is reserved for retries by reserveRetryXids or strict: choose another xid";
const EXPIRED = "the record of the transaction has expired";
const TAKEN =
  "belongs to another request: look at it. If it is an earlier attempt at this work, take its outcome. " +
  "Otherwise submit the work under a new xid";

/** @implements {Declared} */
class Client {
  #exchange;
  #deadline;
  #json;
  #reservesRuns;

  /** @param {Iterable<string>} coordinators @param {ClientOptions} [options] */
  constructor(coordinators, { json = DEFAULT_JSON, reserveRetryXids = false, ...options } = {}) {
    checkSwitches(options);
    checkSpelling("client", options);
    this.#exchange = new Exchange(coordinators, options);
    this.#deadline = this.#exchange.deadline;
    this.#json = json;
    this.#reservesRuns = reserveRetryXids || Boolean(options.strict);
  }

  /** @param {string} xid @param {Submission} submission @returns {Promise<Result>} */
  async submit(xid, submission) {
    return this.#result(xid, this.#order(xid, submission));
  }

  /** @param {string} xid @param {Submission} submission @returns {Promise<Handle>} */
  async start(xid, submission) {
    const order = this.#order(xid, submission);
    const begin = () => this.#run(xid, { ...order, waitFor: "begun" }, performance.now() + this.#deadline);
    await inSpan("begin transaction", { "concordat.xid": xid }, {}, begin);
    const waitFor = order.waitFor === "begun" ? undefined : order.waitFor;
    return {
      xid,
      result: () => this.#result(xid, { ...order, waitFor, isBegun: true }),
      status: () => this.status(xid),
      abort: () => this.abort(xid),
    };
  }

  /** @template T @param {string} xid @param {(saga: Saga) => T | PromiseLike<T>} work @param {SagaOptions} [options] */
  async saga(xid, work, options = {}) {
    checkXid(xid);
    this.#checkNew(xid);
    checkSpelling("saga", options);
    const run = new SagaRun(xid, new Interactive(this.#exchange), this.#json);
    return inSpan("run saga", { "concordat.xid": xid }, {}, () => run.run(work, options));
  }

  /** @template T @param {(cut: Cut) => T | PromiseLike<T>} work @param {CutOptions} [options] */
  cut(work, options = {}) {
    return runCut(this.#exchange, work, options);
  }

  /** @param {string} name */
  joining(name) {
    return new Joining(name, new Interactive(this.#exchange));
  }

  /** @param {string} xid */
  async status(xid) {
    checkXid(xid);
    const end = performance.now() + this.#deadline;
    let status = await this.#read(xid, end);
    for (let run; this.#reservesRuns && (run = nextXid(status));) {
      const later = await this.#read(run, end);
      if (!later) break;
      status = later;
    }
    return status;
  }

  /** @param {string} xid */
  async abort(xid) {
    checkXid(xid);
    const end = performance.now() + this.#deadline;
    let status = await this.#abort(xid, end);
    for (let run; this.#reservesRuns && (run = nextXid(status));) {
      const block = { method: "PUT", path: `/v1/transactions/${run}`, body: BLOCKER }; // the run may still come
      const blocking = await this.#exchange.request(block, end - performance.now());
      status = await this.#abort(run, end);
      if (!status) throw new OutcomeUnknown(xid, reasonOf(blocking));
    }
    return status;
  }

  /** @param {string} xid @param {number} end */
  async #abort(xid, end) {
    const abort = { method: "POST", path: `/v1/transactions/${xid}/abort`, body: "{}" };
    let why = "there was no time";
    for await (const response of this.#exchange.attempts(abort, end)) {
      if (isAccepted(response) && response.body.outcome) return this.#statusOf(xid, response);
      if (response.body.code === "already-decided") return this.#read(xid, end);
      if (response.body.code === "transaction-not-found") return undefined;
      why = reasonOf(response);
    }
    throw new OutcomeUnknown(xid, why);
  }

  /** @param {string} xid */
  #checkNew(xid) {
    if (this.#reservesRuns && NUMBER.test(xid)) throw new NotBegun(xid, RESERVED);
    const { part, handler } = currentScope() ?? {};
    if (part || handler?.isWorking) throw new NotBegun(xid, NESTED);
  }

  /** @param {string} xid @param {Submission} submission @returns {Order} */
  #order(xid, submission) {
    // A program in JavaScript may spell `wait_for` as the API does.
    const members = /** @type {Submission & { wait_for?: Submission["waitFor"] }} */ (submission);
    const { timeout, wait_for: asInApi, waitFor = asInApi, conflictRetries = 0, ...rest } = members;
    checkXid(xid);
    if (!Number.isInteger(conflictRetries) || conflictRetries < 0)
      throw new NotBegun(xid, "conflictRetries must be a whole number from 0");
    if (!XID.test(xidOfRun(xid, conflictRetries + 1)))
      throw new NotBegun(xid, "the xid leaves no room for those of its repetitions");
    this.#checkNew(xid);
    const body = {
      ...(submission.steps && { protocol: "saga" }),
      ...rest,
      ...(timeout !== undefined && { timeout: duration(timeout) }),
    };
    const text = String(this.#json.stringify(body));
    const metadata = { ...rest.metadata, "concordat.first_xid": xid };
    const ofRetries = conflictRetries > 0 ? String(this.#json.stringify({ ...body, metadata })) : text;
    const limit = this.#deadline + (submission.steps ? (timeout ?? 0) : 0);
    return { members: text, ofRetries, waitFor, runs: conflictRetries + 1, limit, isBegun: false };
  }

  /** @param {string} xid @param {Order} order @returns {Promise<Result>} */
  #result(xid, order) {
    return inSpan("submit transaction", { "concordat.xid": xid }, {}, async () => {
      const end = performance.now() + order.limit;
      const status = await this.#repeatAfterConflicts(xid, order, end).catch((error) =>
        this.#readBlocked(xid, error, end),
      );
      const { outcome, completed, results, answer, resultOf } = status;
      if (outcome === "aborted") throw new Aborted(status.xid, status.reason ?? "aborted", status.isConflict, status);
      return hidingAccessor({ xid: status.xid, outcome, completed, results, answer, resultOf });
    });
  }

  /**
   * Returns the state of a run whose xid an abort has taken. Otherwise the caller must repeat the first xid.
   * @param {string} firstXid
   * @param {unknown} error
   * @param {number} end
   */
  async #readBlocked(firstXid, error, end) {
    if (!this.#reservesRuns || !(error instanceof OutcomeUnknown) || error.xid === firstXid) throw error;
    const status = await this.#read(error.xid, end).catch(() => undefined);
    if (status?.outcome === "aborted" && !nextXid(status)) return status;
    throw new OutcomeUnknown(firstXid, error.message);
  }

  /** @param {string} xid @param {Order} order @param {number} end */
  async #repeatAfterConflicts(xid, order, end) {
    let status = await this.#run(xid, order, end);
    for (let run = 2; run <= order.runs && status.outcome === "aborted"; run += 1) {
      const next = xidOfRun(xid, run);
      // If the forgotten reason was a conflict, the next run has taken place.
      const isBegun = isReasonForgotten(status) && (await this.#read(next, end)) !== undefined;
      if (!isBegun && !status.isConflict) break;
      if (!isBegun) await backOff(run, end);
      // Another call with the same xid may do this run, so no failure makes the conflict final.
      status = await this.#run(next, { ...order, members: order.ofRetries, isBegun: true }, end, xid);
    }
    return status;
  }

  /** Submits under one xid. @param {string} xid @param {Order} order @param {number} end @returns {Promise<Status>} */
  async #run(xid, { members, waitFor, isBegun }, end, firstXid = xid) {
    const body = withWaitFor(members, waitFor ?? "completion");
    const put = { method: "PUT", path: `/v1/transactions/${xid}`, body };
    let [mayBeBegun, why, last] = [isBegun, "there was no time", { status: 0, body: Object() }];
    /** @type {Status | undefined} */
    let decided;
    for await (const response of this.#exchange.attempts(put, end)) {
      mayBeBegun ||= response.isSent && response.body.effect !== "none";
      [why, last] = [reasonOf(response), response];
      if (!isAccepted(response)) continue;
      const status = this.#statusOf(xid, response);
      if (status.completed || waitFor === "begun") return status;
      if (status.outcome === "undecided") continue;
      if (waitFor === undefined && status.outcome === "committed") return this.#waitBriefly(put, status);
      if (waitFor !== "completion") return status;
      decided = status;
    }
    if (decided) return decided;
    // With reserved xids, an abort may have taken this one, which #readBlocked() finds out.
    if (NUMBER.test(xid) && last.body.code === "xid-reused")
      throw new OutcomeUnknown(this.#reservesRuns ? xid : firstXid, `${xid} ${TAKEN}`);
    throw mayBeBegun ? new OutcomeUnknown(xid, why) : markedBy(last, new NotBegun(xid, why));
  }

  /** Gives the participants one more second to commit. @param {Request} put @param {Status} decided */
  async #waitBriefly(put, decided) {
    const response = await this.#exchange.send(put, { wait: 1, timeout: 3000 });
    return response.body.outcome === "committed" ? this.#statusOf(decided.xid, response) : decided;
  }

  /** @param {string} xid @param {number} end */
  async #read(xid, end) {
    let why = "there was no time";
    for await (const response of this.#exchange.attempts({ method: "GET", path: `/v1/transactions/${xid}` }, end)) {
      if (isAccepted(response)) return this.#statusOf(xid, response);
      if (response.body.code === "transaction-not-found") return undefined;
      why = reasonOf(response);
    }
    throw new OutcomeUnknown(xid, why);
  }

  /** @param {string} xid @param {HttpResponse} response @returns {Status} */
  #statusOf(xid, { status, text, body: answer }) {
    const { state, reason, detail, conflict } = answer;
    const outcome = answer.outcome === "committed" || answer.outcome === "aborted" ? answer.outcome : "undecided";
    const mapped = this.#json === DEFAULT_JSON && !mayHaveLongInteger(text) ? answer : this.#json.parse(text);
    /** @type {Record<string, any>[]} */
    const branches = mapped.branches ?? [];
    const steps = branches.filter((one) => "step" in one && "result" in one);
    return hidingAccessor({
      xid,
      outcome,
      completed: outcome !== "undecided" && (state === undefined ? status === 200 : state === outcome),
      reason: detail ?? reason,
      isConflict: outcome === "aborted" && conflict === true,
      results: Object.fromEntries(steps.map((one) => [one.step, one.result])),
      answer,
      ...("refusal_code" in answer && { code: answer.refusal_code }),
      ...("details" in answer && { details: mapped.details }),
      resultOf(/** @type {number | string} */ which) {
        const branch = typeof which === "number" ? branches[which] : steps.find(({ step }) => step === which);
        if (branch && "result" in branch) return branch.result;
        const why = answer.details_expired ? EXPIRED : "it was not asked for, or none was returned";
        throw new Error(`the ${typeof which === "number" ? "branch" : "step"} ${which} has no result: ${why}`);
      },
    });
  }
}

/** Programs may compare the object, or clone it. @template T @param {T} value */
const hidingAccessor = (value) => Object.defineProperty(value, "resultOf", { enumerable: false });

/** @param {string} members a JSON object @param {string} waitFor */
function withWaitFor(members, waitFor) {
  const rest = members.trimStart().slice(1);
  return `{"wait_for":${JSON.stringify(waitFor)}${rest.trim() === "}" ? "" : ","}${rest}`;
}

exports.Client = Client;
