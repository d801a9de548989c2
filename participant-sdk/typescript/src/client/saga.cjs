// One run of a saga that is a function. Steps have names or numbers, so all runs share one history or stop.
const { duration, reasonOf } = require("../shared/coordinators/exchange.cjs");
const { abortedBy, checkCommitted } = require("../shared/coordinators/interactive.cjs");
const { CONFLICT_MARK, Conflict, Refused, describe } = require("../shared/errors.cjs");
const { validate } = require("../shared/json.cjs");
const { Aborted, AlreadyCommitted, OutcomeUnknown, SagaStopped, markedBy } = require("../shared/outcomes.cjs");
const { ignore } = require("../shared/waiting.cjs");

/** @import { Json, Saga, SagaOptions, Schema, StepOptions } from "../index.cjs" */
/** @import { Answer, Interactive } from "../shared/coordinators/interactive.cjs" */

/** @typedef {Pick<StepOptions<any>, "name" | "timeout"> & { result?: Schema<any> | true }} Options */

const DONE = ["done", "prepared", "committing", "committed"];

/** @param {StepOptions<unknown>["compensation"]} compensation */
function compensationOf(compensation) {
  if (compensation === "same") return {};
  if (compensation === "none") return null;
  if (compensation?.payload !== undefined) return { payload: compensation.payload };
  throw new TypeError('a step needs its compensation: "same", "none" or { payload }');
}

class SagaRun {
  #count = 0;
  /** @type {Set<string>} */
  #names = new Set();
  #underWay = 0;
  /** @type {string[]} */
  #done = [];
  /** Steps run one after the other, in the order of their calls. @type {Promise<unknown>} */
  #last = Promise.resolve();
  /** Its reason says why the run takes no more steps, and decides nothing. */
  #ended = new AbortController();
  #xid;
  #group;
  #json;

  /** @param {string} xid @param {Interactive} group @param {Json} json */
  constructor(xid, group, json) {
    this.#xid = xid;
    this.#group = group;
    this.#json = json;
  }

  /** @template T @param {(saga: Saga) => T | PromiseLike<T>} work @param {SagaOptions} options @returns {Promise<T>} */
  async run(work, { timeout, metadata, signal }) {
    const opened = await this.#group.open(this.#xid, { timeout, metadata, signal });
    if (opened.outcome === "aborted") throw abortedBy(this.#xid, opened);
    const cancel = () => this.#stop("the run was cancelled");
    if (signal?.aborted) throw cancel();
    signal?.addEventListener("abort", cancel);
    try {
      const value = await work(this.#saga(new Date(opened.created_at)));
      await this.#commit();
      return value;
    } catch (error) {
      const ending = error instanceof Refused ? await this.#abort(error) : error;
      const isForgotten = opened.outcome === "committed" && !opened.branches?.length;
      if (isForgotten && ending instanceof SagaStopped && ending.xid === this.#xid)
        throw new AlreadyCommitted(this.#xid, "the saga is already committed, and its results are forgotten");
      throw ending;
    } finally {
      signal?.removeEventListener("abort", cancel);
      this.#stop("the function has ended");
    }
  }

  /** @param {Date} started @returns {Saga} */
  #saga(started) {
    return {
      xid: this.#xid,
      started,
      step: (participant, payload = null, options) =>
        this.#enqueue({ participant, payload, compensation: compensationOf(options?.compensation) }, options),
      hold: (
        /** @type {string} */ participant,
        /** @type {unknown} */ payload = null,
        /** @type {Options} */ options = {},
      ) => this.#enqueue({ participant, payload, hold: true, ...(options.result && { result: true }) }, options),
    };
  }

  /** Ends the run, and returns the first reason for that. @param {Error} error @returns {Error} */
  #end(error) {
    this.#ended.abort(error);
    return this.#ended.signal.reason;
  }

  /** @param {string} reason */
  #stop(reason) {
    return this.#end(new SagaStopped(this.#xid, reason));
  }

  /** @param {object} members @param {Options} options @returns {Promise<any>} */
  #enqueue(members, { timeout, result, name: given }) {
    if (given && (/^\d+$/.test(given) || this.#names.has(given)))
      this.#stop(`the step name ${given} is a number, or is used twice`);
    const name = given || String(this.#count + 1);
    const body = String(this.#json.stringify({ name, ...members, timeout: duration(timeout) }));
    if (!given) this.#count += 1;
    this.#names.add(name);
    this.#underWay += 1;
    const schema = result === true ? undefined : result;
    const step = this.#last
      .then(() => this.#step(name, body, schema, "result" in members))
      .finally(() => (this.#underWay -= 1));
    this.#last = step.catch(ignore);
    return step;
  }

  /** @param {string} name @param {string} body @param {Schema<any> | undefined} schema @param {boolean} asks */
  async #step(name, body, schema, asks) {
    const { signal } = this.#ended;
    const answer = await this.#group.awaitStep(this.#xid, body, signal);
    signal.throwIfAborted();
    const phase = answer.ok && answer.body.phase;
    const reason = answer.body.last_error ?? "refused";
    if (phase === "refused") {
      const { refusal_code: code, details } = this.#json.parse(answer.text);
      throw new (reason.startsWith(CONFLICT_MARK) ? Conflict : Refused)(reason, { code, details });
    }
    if (!DONE.includes(phase)) {
      const stopped = new SagaStopped(this.#xid, `step ${name}: ${phase || reasonOf(answer)}`);
      throw this.#end((await this.#abortBehind(answer)) ?? (phase ? stopped : markedBy(answer, stopped)));
    }
    this.#done.push(name);
    if (asks && !("result" in answer.body)) throw this.#stop(`step ${name}: the coordinators do not know its result`);
    try {
      return await validate(schema, this.#json.parse(answer.text).result ?? null, "result");
    } catch (error) {
      // The step is done, so the function must not take this for a refusal.
      throw this.#stop(`step ${name}: ${error instanceof Refused ? error.message : describe(error)}`);
    }
  }

  /** Returns Aborted if that explains an unexpected answer. @param {Answer} answer */
  async #abortBehind({ ok, status }) {
    const read = ok || status === 409 ? await this.#group.read(this.#xid) : undefined;
    return read?.ok && read.body.outcome === "aborted" ? abortedBy(this.#xid, read.body) : undefined;
  }

  /** Throws if the run must not decide. No step starts after this. */
  #beginDecision() {
    this.#ended.signal.throwIfAborted();
    this.#stop("the function has ended");
  }

  async #commit() {
    if (this.#underWay > 0) this.#stop("a step was still under way when the function returned: await it");
    this.#beginDecision();
    const answer = await this.#group.commit(this.#xid, this.#done);
    const aborted = !answer.ok && (await this.#abortBehind(answer));
    if (aborted) throw aborted;
    if (answer.body.code === "steps-differ") throw new SagaStopped(this.#xid, reasonOf(answer));
    checkCommitted(this.#xid, answer);
  }

  /** Aborts, and returns the error for the caller. @param {InstanceType<typeof Refused>} cause */
  async #abort(cause) {
    this.#beginDecision();
    const xid = this.#xid;
    const answer = await this.#group.abort(xid, cause.message || "refused");
    if (answer.ok && answer.body.outcome === "aborted")
      return Object.assign(new Aborted(xid, cause.message, cause instanceof Conflict, cause), { cause });
    if (answer.body.code === "already-decided") return new SagaStopped(xid, "another run has committed the saga");
    return new OutcomeUnknown(xid, `the abort of ${xid} got no answer: ${reasonOf(answer)}`);
  }
}

exports.SagaRun = SagaRun;
