// A participant's side of the protocol. Each answer is the JSON text of a response.
const { Doubts } = require("../shared/doubts.cjs");
const { Refused, TryLater, Unavailable, describe, firstLine } = require("../shared/errors.cjs");
const { classify, explain, summarize, unavailable } = require("../shared/failures.cjs");
const { stringifyExactly } = require("../shared/integers.cjs");
const { DEFAULT_JSON, acceptable } = require("../shared/json.cjs");
const { metricsOf } = require("../shared/metrics.cjs");
const { awaitQueries } = require("../shared/waiting.cjs");
const { Attempt } = require("./attempt.cjs");
const { branchOf, isUndo } = require("./branch.cjs");
const { databaseOf } = require("./database.cjs");
const { Entries } = require("./entries.cjs");
const { Functions } = require("./functions.cjs");
const { Identity } = require("./identity.cjs");
const { Metadata } = require("./metadata.cjs");
const { PreparedBranches, nameOf } = require("./prepared_branches.cjs");
const { checkIntegers, isVote, isWork } = require("./routes.cjs");

/** @import { Plan } from "./attempt.cjs" */
/** @import { Entry, WorkCalls } from "./database.cjs" */
/** @import { Refusal } from "../shared/failures.cjs" */
/** @import { ParticipantOptions, Store, TransactionControl } from "../index.cjs" */
/** @import { BranchId } from "./prepared_branches.cjs" */
/** @import { Call } from "./routes.cjs" */

/** @typedef {BranchId & { operation: string } & Partial<Call>} Request */

const LONGEST_VOTE_PAUSE = 64;
const IN_FAILED_TRANSACTION = "25P02"; // an earlier user has left the connection so
const YES = '"vote": "yes"';
const COMMITTED = '"outcome": "committed"';

/** @param {string} member @param {string | null} [result] JSON text */
const success = (member, result) => `{"status": 200, ${member}${result ? `, "result": ${result}` : ""}}`;

/** Adds the use that is stored with fresh work. @param {string} answer @param {Attempt} attempt */
function withUse(answer, { calls, stage }) {
  const use = calls?.claimed?.use;
  return use ? `${answer.slice(0, -1)}, "use": ${JSON.stringify(use)}, "state": "${stage}"}` : answer;
}

class Protocol {
  functions = new Functions();
  entries = new Entries(async (calls) => this.database.enterAll(calls.map((call) => this.entry(call))));

  /** @param {Store<any>} store @param {ParticipantOptions} options @param {number} maxPrepares */
  constructor(store, options, maxPrepares, isMigrating = false) {
    const { log = console, json = DEFAULT_JSON } = options;
    this.store = store;
    this.log = log;
    this.json = json;
    this.metadata = new Metadata(store, options, log);
    this.metrics = metricsOf(store);
    this.database = databaseOf(store, { ...options, maxPrepares, log, isMigrating });
    this.identity = new Identity(this.database);
    this.prepared = new PreparedBranches(log);
  }

  /** Rejects with TryLater or Unavailable if the call had no effect. @param {Call} call @returns {Promise<string>} */
  async answer(call) {
    const { operation, xid, branch, body, headers } = call;
    if (isVote(call)) return this.#vote(call);
    if (isWork(call)) return operation === "prepare" ? this.#prepare(call) : this.#commitInOnePhase(call);
    if (operation === "commit" || operation === "abort") return this.finish(operation, call);
    const capability = (body.capability ?? headers["concordat-capability"]) || null;
    return this.database.call("serve", [operation, xid, branch, JSON.stringify(body), capability]);
  }

  /** Lets a prepare share the statement for its record. @param {Call} call */
  announce(call) {
    const isReservation = this.functions.reservations.has(this.functions.resolve(call.body.participant));
    if (call.operation === "prepare" && !isReservation && !this.metadata.lack(call)) this.entries.announce(call);
  }

  /** @param {Request} call @returns {Entry} */
  entry({ operation, xid, branch, body, payload, headers }) {
    const payloadText = () => this.payloadText(payload);
    const undoes = body?.step_age === undefined ? undefined : body.payload?.branch;
    const work = headers?.["concordat-work"]?.toString() || null;
    return {
      operation,
      xid,
      branch,
      body: JSON.stringify({ ...body, payload: undefined, undoes }),
      hasUse: body?.use !== undefined,
      wantsResult: body?.wants_result === true,
      hasCode: (body?.code ?? body?.details) !== undefined,
      needsStep: undoes !== undefined,
      work,
      needsNoPayload: work !== null && body?.attempt === 1,
      epoch: body?.epoch,
      use: body?.use,
      get payload() {
        return payloadText();
      },
    };
  }

  /** @param {unknown} payload @returns {string} */
  payloadText(payload) {
    return (this.json === DEFAULT_JSON ? stringifyExactly(payload) : this.json.stringify(payload)) ?? "null";
  }

  /** Returns the JSON of a function's value, or null if the call needs none. @param {Call} call @param {unknown} value */
  resultText(call, value = null) {
    const isAsked = call.body.wants_result === true;
    const isWritten = value !== null && (isAsked || (call.operation === "commit-one-phase" && !isUndo(call)));
    return (isWritten ? this.json.stringify(value) : null) ?? (isAsked ? "null" : null);
  }

  /**
   * Throws Refused if an undo lacks its step, or a setting its value.
   * @param {Call} call
   * @param {Entry} entry
   * @param {WorkCalls} calls
   * @param {TransactionControl} control
   */
  async #claim(call, entry, calls, control) {
    const isClaimed = await calls.claim(entry);
    if (calls.claimed?.refusal) throw new Refused(calls.claimed.refusal);
    if (isClaimed) await this.metadata.apply(call, control);
    return isClaimed;
  }

  /** Votes on a joined branch, which any replica may be about to prepare. @param {Call} call */
  async #vote(call) {
    for (let pause = 1; ; pause *= 2) {
      const answer = await this.database.vote(this.entry(call));
      if (JSON.parse(answer).status !== 503 || pause > LONGEST_VOTE_PAUSE) return answer;
      await new Promise((resolve) => setTimeout(resolve, pause));
    }
  }

  /** @param {Call} call */
  async #prepare(call) {
    const [reason, entry] = [await this.database.refusal(), this.entry(call)];
    if (reason) return this.recorded(call, { reason });
    return this.#workAndPrepare(call, entry).catch(async (error) => {
      if (!(error instanceof Unavailable)) throw error;
      // The pool may be waiting for the rows of this very branch, whose first vote was lost.
      const vote = await this.database.knownVote(entry).catch(() => null);
      if (vote === null) throw error;
      return vote;
    });
  }

  /** @param {Call} call @param {Entry} entry */
  async #workAndPrepare(call, entry) {
    const known = (await this.entries.enter(call)) ? null : await this.database.enter(entry);
    if (known !== null) return known;
    /** @type {string | null} */
    let result = null;
    const attempt = await this.attempt(call, {
      claim: (calls, control) => this.#claim(call, entry, calls, control),
      work: async (tx) => void (result = this.resultText(call, await this.#work(call, tx))),
      keep: async (calls) => result && calls.keepResult(entry, result),
    });
    const cause = attempt.failure?.error;
    if (attempt.stage === "connecting") throw new Unavailable(describe(cause), { cause });
    if (attempt.failure) return this.refuse(call, attempt);
    if (attempt.stage === "unclaimed") return this.recorded(call);
    this.prepared.add(call, attempt.hooks);
    return (await this.#needsConfirmation(attempt)) ? this.recorded(call) : withUse(success(YES, result), attempt);
  }

  /** A standby may have become synchronous since the database was last asked. @param {Attempt} attempt */
  async #needsConfirmation(attempt) {
    return attempt.missesStandby || this.database.needsConfirmation();
  }

  /** @param {Call} call */
  async #commitInOnePhase(call) {
    const entry = this.entry(call);
    const undone = isUndo(call) ? call.body.payload.branch : null;
    /** @type {string | null} */
    let result = null;
    const attempt = await this.attempt(call, {
      claim: (calls, control) => this.#claim(call, entry, calls, control),
      work: async (tx) => void (result = this.resultText(call, await this.#work(call, tx))),
      leave: (calls) => calls.leave(entry, undone, result),
    });
    if (attempt.failure) return this.refuse(call, attempt);
    if (attempt.stage === "unclaimed") return this.recorded(call);
    const isCertain = attempt.isControlled && !(await this.#needsConfirmation(attempt));
    const answer = isCertain ? withUse(success(COMMITTED, result), attempt) : await this.recorded(call);
    if (isCertain || JSON.parse(answer).outcome === "committed") {
      this.metrics.count("outcomes", "committed");
      this.prepared.runHooks(call, attempt.hooks, "committed");
    }
    return answer;
  }

  /** @param {Call} call @param {unknown} tx */
  async #work(call, tx) {
    const name = this.functions.resolve(call.body.participant);
    const work = (isUndo(call) ? this.functions.undoes : this.functions.works).get(name);
    let { payload } = call;
    if (!isUndo(call)) checkIntegers(call, work?.schemas?.payload);
    else if (call.longIntegers === "exact")
      payload = {
        payload: await acceptable(work?.schemas?.payload, payload.payload),
        result: await acceptable(work?.schemas?.result, payload.result),
      };
    if (work) return awaitQueries(isUndo(call) ? work(tx, payload.payload, payload.result) : work(tx, payload));
    throw new Refused(`this service has no ${this.functions.names().includes(name) ? "undo" : "participant"} ${name}`);
  }

  /** Runs a function in a transaction of the store. @param {Call} call @param {Omit<Plan, "branch" | "doubts">} plan */
  async attempt(call, plan) {
    const { database, json } = this;
    await database.info();
    const participant = call.body.participant ?? this.functions.resolve(undefined);
    /** @type {Plan["branch"]} */
    const branch = (attempt, tx) => branchOf(call, { participant, attempt, tx, database, json, log: this.log });
    const doubts = plan.scope?.part?.doubts ?? new Doubts(this.store, this, participant);
    const attempt = await new Attempt(database, { ...plan, branch, doubts }).run();
    const isRolledBack = attempt.failure && attempt.stage === "working" && !plan.continues;
    if (isRolledBack) this.prepared.runHooks(call, attempt.hooks, "aborted");
    return attempt;
  }

  /** Answers a call whose attempt has failed. @param {Call} call @param {Attempt} attempt */
  async refuse(call, attempt) {
    const error = attempt.failure?.error;
    const verdict = this.#verdict(attempt);
    if (!(error instanceof Refused || error instanceof TryLater)) {
      const reason = verdict instanceof TryLater ? verdict.message : summarize(this.store, error);
      const hasUsefulStack = !(verdict instanceof TryLater) && !explain(this.store, error);
      this.log.warn(`concordat: ${nameOf(call)}: ${reason}`, ...(hasUsefulStack ? [error] : []));
    }
    if (verdict instanceof TryLater) throw verdict;
    const answer = await this.recorded(this.#withCode(call, error), verdict);
    const { vote, outcome } = JSON.parse(answer);
    if (outcome === "aborted") this.metrics.count("outcomes", "aborted");
    if (attempt.stage === "ending" && (vote === "no" || outcome === "aborted"))
      this.prepared.runHooks(call, attempt.hooks, "aborted");
    return answer;
  }

  /** Adds a refusal's code and details as the SQL takes them. @param {Call} call @param {unknown} error */
  #withCode(call, error) {
    if (!(error instanceof Refused) || !this.database.hasMetadata) return call; // old SQL would store them
    /** @type {Call["body"]} */
    const body = { ...call.body, code: error.code ? firstLine(error.code).toWellFormed() : undefined };
    try {
      if (error.details !== undefined) body.details = this.json.stringify(error.details);
    } catch {
      this.log.warn(`concordat: ${nameOf(call)}: the refusal's details cannot be written as JSON`);
    }
    return { ...call, body };
  }

  /** Classifies a failure by where it arose. Throws if its effect is unknown. @param {Attempt} attempt */
  #verdict({ stage, failure, isBroken, calls }) {
    const error = failure?.error;
    const known = explain(this.store, error);
    if (stage === "ending" && calls?.mayHaveEnded(known)) throw error;
    const hasNotBegun = known ? known.sqlstate === IN_FAILED_TRANSACTION : !(error instanceof Refused);
    if (stage === "connecting" || isBroken || (stage === "claiming" && hasNotBegun))
      return unavailable(this.store, error);
    return classify(this.store, error);
  }

  /**
   * Answers from what the database knows. With a refusal it refuses the branch first.
   * @param {Request} call
   * @param {Refusal} [refusal]
   * @returns {Promise<string>}
   */
  async recorded(call, refusal) {
    try {
      return await this.database.answer(this.entry(call), refusal);
    } catch (error) {
      // The work may have taken effect, so the answer must not say that nothing was done.
      throw error instanceof Unavailable ? new Error(error.message, { cause: error.cause }) : error;
    }
  }

  /**
   * Commits or aborts a branch, whatever its state.
   * @param {"commit" | "abort"} operation
   * @param {BranchId & Partial<Call>} id
   * @returns {Promise<string>}
   */
  async finish(operation, { xid, branch, body }) {
    const call = { operation, xid, branch, body: { use: body?.use } };
    const isPart = this.prepared.hasPart(call);
    const { isEnded, answer: given } = await this.database.finishPrepared(operation, this.entry(call), isPart);
    if (isEnded) this.metrics.count("outcomes", operation === "commit" ? "committed" : "aborted");
    const isCertain = isEnded && operation === "commit" && !(await this.database.needsConfirmation());
    const answer = given ?? (isCertain ? success(COMMITTED) : await this.recorded(call));
    this.prepared.settle({ xid, branch }, JSON.parse(answer).outcome);
    return answer;
  }
}

exports.Protocol = Protocol;
