// Runs a part in a transaction of the store: the work, its step, the prepare, and the wait for the vote.
const { randomUUID } = require("../shared/builtins.cjs");
const { runInScope } = require("../shared/context.cjs");
const { reasonOf } = require("../shared/coordinators/exchange.cjs");
const { shorten } = require("../shared/coordinators/interactive.cjs");
const { Unavailable } = require("../shared/errors.cjs");
const { summarize } = require("../shared/failures.cjs");
const { Rejection } = require("./part.cjs");

/** @import { Attempt, Plan } from "../participant/attempt.cjs" */
/** @import { Answer, Interactive } from "../shared/coordinators/interactive.cjs" */
/** @import { Reply } from "../index.cjs" */
/** @import { Part } from "./part.cjs" */
/** @import { Protocol } from "../participant/protocol.cjs" */

/** @typedef {(tx: any) => Promise<void>} Work */
/** @typedef {{ database: string, prefer: string, body: string }} Carried the call that asks for the vote */
/** @typedef {{ body: string, branch: number, prepare?: Carried, isRehearsed?: boolean }} Step */
/** @typedef {(path: string, headers: Record<string, string>, body: string) => Promise<Reply>} Serve */

const UNSEEN = "an independent request has written rows that this one cannot see: read before that request";
const LATE = "a query came after the end of the joined work: await it, or use outsideTransaction()";

/** Returns the step that a node has answered with. @param {Answer} answer */
function stepIn(answer) {
  if (answer.ok) return answer.body;
  const isClosed = [404, 409, 410].includes(answer.status) && answer.body.code !== "participant-paused";
  const code = isClosed ? "transaction-closed" : "unavailable";
  throw new Rejection(code, `the coordinators did not take the step: ${reasonOf(answer)}`);
}

/** Work that goes on after its end is incomplete. @param {Part} part @param {Attempt} attempt */
function checkComplete(part, attempt) {
  if (attempt.hasLateStatement) part.fail(LATE);
  part.check();
}

class JoinedWork {
  #hasWarned = false;
  #inPlace;
  #serve;

  /**
   * @param {Protocol} protocol
   * @param {(xid: string, task: () => Promise<Attempt>) => Promise<Attempt>} inPlace
   * @param {Serve} serve
   */
  constructor(protocol, inPlace, serve) {
    this.#serve = serve;
    this.protocol = protocol;
    this.#inPlace = inPlace;
  }

  /**
   * Adds the part's own receipt if it needs a step. Rejects with Rejection.
   * @param {Interactive} group
   * @param {Part} part
   * @param {Work} work
   */
  async run(group, part, work) {
    const problem = (await this.protocol.database.joiningProblem()) ?? (await this.#refusal());
    if (problem) throw new Rejection("unavailable", problem);
    const { xid, participant, callers } = part;
    const name = randomUUID().replaceAll("-", "");
    /** @type {Step} */
    const step = {
      body: JSON.stringify({ name, participant, joined: { callers, endpoint: shorten(part.endpoint) } }),
      branch: -1,
    };
    const attempt = await this.#inPlace(xid, () => this.#attempt(group, part, step, work)).catch((error) => {
      throw error instanceof Unavailable ? new Rejection("unavailable", error.message) : error;
    });
    if (attempt.stage === "prepared") {
      const voted = await this.#vote(xid, step);
      const { phase } = stepIn(await runInScope({ part }, () => group.awaitStep(xid, step.body, undefined, voted)));
      if (phase !== "prepared") throw new Rejection("transaction-closed", `the step of ${participant} is ${phase}`);
      part.receipts.add(name);
    }
    checkComplete(part, attempt);
  }

  /** Returns the preference that carries a yes. Without it the leader calls. @param {string} xid @param {Step} step */
  async #vote(xid, { branch, prepare }) {
    if (!prepare) return undefined;
    const headers = { "concordat-database": prepare.database };
    const { status, body } = await this.#serve(`/${xid}/${branch}/prepare`, headers, prepare.body);
    return status === 200 && JSON.parse(body).vote === "yes" ? prepare.prefer : undefined;
  }

  async #refusal() {
    const refusal = await this.protocol.database.refusal();
    if (!refusal) return undefined;
    const problem = `endpoints need prepared transactions to join: ${refusal}`;
    if (!this.#hasWarned) this.protocol.log.warn(`concordat: ${problem}`);
    this.#hasWarned = true;
    return problem;
  }

  /** @param {Interactive} group @param {Part} part @param {Step} step @param {Work} work */
  async #attempt(group, part, step, work) {
    const { prepared } = this.protocol;
    const { xid, participant, headers } = part;
    const call = { operation: "prepare", xid, branch: -1, body: { participant }, payload: null, headers };
    const attempt = await this.protocol.attempt(call, { ...this.#plan(group, part, step), work, scope: { part } });
    // Without a receipt the branch cannot commit, even if the prepare has only lost its answer.
    if (attempt.stage === "prepared") prepared.add({ xid, branch: step.branch }, attempt.hooks, !step.isRehearsed);
    else if (attempt.stage !== "working") prepared.runHooks(call, attempt.hooks, "aborted");
    if (attempt.failure) throw this.#rejection(attempt);
    return attempt;
  }

  /**
   * @param {Interactive} group
   * @param {Part} part
   * @param {Step} step
   * @returns {Omit<Plan, "branch" | "work" | "doubts">}
   */
  #plan(group, part, step) {
    const { xid, participant } = part;
    return {
      async claim(calls) {
        if (part.isClosed) throw new Rejection("part-failed", "the store cannot run joined work a second time");
        const joined = await calls.join(part);
        if (joined?.missesWrite) part.doubts.raise("unseen-write", UNSEEN);
        if (joined) return true;
        throw new Rejection(
          "already-joined",
          `${participant} already takes part: read first, and write in one request`,
        );
      },
      async needsPrepare(calls, attempt) {
        if (!(await calls.needsStep(part, attempt.hasHooks && !part.isNotFound))) return false;
        if (part.isNotFound) part.fail("the handler has answered 404 after a write");
        checkComplete(part, attempt);
        const added = stepIn(await runInScope({ part }, () => group.addStep(xid, step.body, undefined, "carry-vote")));
        Object.assign(step, { branch: added.branch, prepare: added.prepare, isRehearsed: added.is_rehearsed });
        if (await calls.claimJoined(xid, step.branch)) return true;
        throw new Rejection("transaction-closed", "the transaction is aborted");
      },
    };
  }

  /** @param {Attempt} attempt */
  #rejection({ failure, stage, isBroken }) {
    const cause = failure?.error;
    if (cause instanceof Rejection) return cause;
    const code = isBroken || stage === "connecting" || stage === "claiming" ? "unavailable" : "part-failed";
    return new Rejection(code, summarize(this.protocol.store, cause), { cause });
  }
}

exports.JoinedWork = JoinedWork;
