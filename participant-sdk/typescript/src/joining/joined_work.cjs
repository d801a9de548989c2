// Runs a part in a transaction of the store: the work, its step, further requests, the prepare, and the vote.
const { Unavailable, describe } = require("../shared/errors.cjs");
const { summarize } = require("../shared/failures.cjs");
const { traitsOf } = require("../shared/stores/traits.cjs");
const { deferred, ignore } = require("../shared/waiting.cjs");
const { OpenPart } = require("./open_part.cjs");
const { Rejection } = require("./part.cjs");
const { Step } = require("./step.cjs");
const { signTicket } = require("./tickets.cjs");

/** @import { Attempt, Plan } from "../participant/attempt.cjs" */
/** @import { Interactive } from "../shared/coordinators/interactive.cjs" */
/** @import { Lender } from "../shared/lending/lender.cjs" */
/** @import { Reply } from "../index.cjs" */
/** @import { Owner } from "./owner.cjs" */
/** @import { Part } from "./part.cjs" */
/** @import { Protocol } from "../participant/protocol.cjs" */

/** @typedef {(tx: any) => Promise<void>} Work */
/** @typedef {(path: string, headers: Record<string, string>, body: string) => Promise<Reply>} Serve */
/** @typedef {(waiting: Promise<void>) => Promise<void>} WhileOpen counts the place as that of an open part */
/** @typedef {(attempt: Attempt, whileOpen: WhileOpen) => Promise<void>} AddStep adds it, and may keep the part open */

const UNSEEN = "an independent request has written rows that this one cannot see: read before that request";
const LATE = "a query came after the end of the joined work: await it, or use outsideTransaction()";
const BARE_REDIRECT = "a redirect without a write may lead to a login page";
const REPEATED = "the store cannot run joined work a second time";

/** Work that goes on after its end is incomplete. @param {Part} part @param {Attempt} attempt */
function checkComplete(part, attempt) {
  if (attempt.hasLateStatement) part.fail(LATE);
  part.check();
}

/** What the work knows of its branch. @param {Part} part */
const callOf = ({ xid, participant, headers }) => ({
  operation: "prepare",
  xid,
  branch: -1,
  body: { participant },
  payload: null,
  headers,
});

class JoinedWork {
  #hasWarned = false;
  #hasWarnedOfHook = false;
  #inPlace;
  #serve;

  /**
   * @param {Protocol} protocol
   * @param {Owner | undefined} owner none without `instanceUrl`
   * @param {(part: Part, task: (whileOpen: WhileOpen) => Promise<Attempt>) => Promise<Attempt>} inPlace
   * @param {Serve} serve
   * @param {() => Promise<void>} afterCaller runs when a caller's transaction has ended, and never rejects
   */
  constructor(protocol, owner, inPlace, serve, afterCaller) {
    this.afterCaller = afterCaller;
    this.#serve = serve;
    this.protocol = protocol;
    this.owner = owner;
    this.#inPlace = inPlace;
  }

  /**
   * Adds the part's own receipt if it needs a step, and its ticket if it stays open. Rejects with Rejection.
   * @param {Interactive} group
   * @param {Part} part
   * @param {Work} work
   */
  async run(group, part, work) {
    if (part.isFurther) return this.#continue(part, work);
    const problem = await this.protocol.database.info().then(() => this.#refusal(), describe);
    if (problem) throw new Rejection("unavailable", problem);
    const step = new Step(group, part);
    if (this.owner && part.mayStayOpen) return this.#runOpen(this.owner, step, work);
    return this.#complete(step, work, async () => void (await step.add(false)));
  }

  /** Returns when the part has voted, or has begun to stay open. @param {Owner} owner @param {Step} step */
  async #runOpen(owner, step, /** @type {Work} */ work) {
    const { part, name: id } = step;
    const [opened, ended] = [deferred(), deferred()];
    /** @type {OpenPart | undefined} */
    let open;
    /** @type {AddStep} */
    const addStep = async (attempt, whileOpen) => {
      const { lender, participant } = part;
      if (!lender || !attempt.calls?.keepsOthersOut || this.#keepsTenant(lender)) return void (await step.add(false));
      const [secret] = await owner.secrets();
      const openness = await step.add(true);
      if (!openness) return;
      open = new OpenPart(step, attempt, openness.remaining_ms, ended.promise);
      await lender.endRequest(open.remaining);
      checkComplete(part, attempt);
      part.addTicket(signTicket(secret, part.xid, { participant, id, count: 1, owner: owner.url }));
      owner.add(id, open);
      opened.resolve();
      await whileOpen(open.hold());
      step.isClosed = true;
    };
    const completed = this.#complete(step, work, addStep, true);
    completed
      .catch((error) => open && this.#report(step, open, error))
      .catch(ignore)
      .finally(ended.resolve);
    await Promise.race([completed, opened.promise]);
  }

  /** Tells whether a further request could run as the tenant of the first one, and warns. @param {Lender} lender */
  #keepsTenant(lender) {
    const { store, log } = this.protocol;
    const hook = lender.hasLastingSetup ? "statements of the store" : traitsOf(store).borrowingHook?.();
    if (hook && !this.#hasWarnedOfHook)
      log.warn(
        "concordat: a transaction can write here only once in spite of instanceUrl, because a further request would " +
          `keep the tenant or role that the first one got from ${hook}. Set those in each transaction of the handler`,
      );
    this.#hasWarnedOfHook ||= hook !== undefined;
    return hook !== undefined;
  }

  /** Aborts the transaction of an open part that is rolled back. @param {Step} step @param {OpenPart} open */
  async #report(step, { ending, attempt, xid }, /** @type {Error} */ error) {
    if (!ending || attempt.stage === "prepared") return;
    if (ending.failure) return step.reportFailure(ending.failure);
    if (ending.rejection) return;
    this.protocol.log.warn(`concordat: the part of ${xid} cannot be prepared: ${error.message}`);
    await step.reportFailure("its prepare has failed: see the log of the service");
  }

  /** Runs a further request on the connection of its part. @param {Part} part @param {Work} work */
  async #continue(part, work) {
    if (!this.owner) throw new Rejection("part-lost", "another replica has the part, and this one lacks instanceUrl");
    const { open, ticket, secret } = await this.owner.find(part.xid, part.ownTickets);
    const first = open.attempt;
    part.outcome.resolve(() => open.part.hasCommitted());
    await open.serve(ticket.count, async () => {
      let writesBefore = 0;
      const attempt = await this.protocol.attempt(callOf(part), {
        scope: { part },
        continues: first.tx,
        claim: async () => (part.isClosed ? Promise.reject(new Rejection("part-failed", REPEATED)) : true),
        work: async (tx) => {
          if (!part.lender?.isFurther) throw new Error("the store's transaction() has lost the asynchronous context");
          writesBefore = part.lender.seen.writes;
          await part.lender.beginRequest(part.isolation);
          await work(tx);
        },
        async needsPrepare(_, { hasHooks }) {
          const hasEffect = hasHooks || part.receipts.size > 0 || part.lender?.seen.writes !== writesBefore;
          if (part.isRedirect && !hasEffect) throw new Rejection("part-failed", BARE_REDIRECT);
          await part.lender?.endRequest(open.remaining);
          return false;
        },
      });
      first.hooks.afterCommit.push(...attempt.hooks.afterCommit);
      first.hooks.afterAbort.push(...attempt.hooks.afterAbort);
      if (attempt.failure) throw this.#rejection(attempt);
      checkComplete(part, attempt);
    });
    part.addTicket(signTicket(secret, part.xid, { ...ticket, count: ticket.count + 1 }));
  }

  /** Runs a part from its first request to its vote. @param {Step} step @param {Work} work @param {AddStep} addStep */
  async #complete(step, work, addStep, mayStayOpen = false) {
    const { part } = step;
    const run = (/** @type {WhileOpen} */ whileOpen) =>
      this.#attempt(step, { ...this.#plan(step, (attempt) => addStep(attempt, whileOpen)), work, mayStayOpen });
    const attempt = await this.#inPlace(part, run).catch((error) => {
      throw error instanceof Unavailable ? new Rejection("unavailable", error.message) : error;
    });
    if (attempt.stage === "prepared") {
      await step.awaitVote(await this.#vote(step));
      part.receipts.add(step.name);
    }
    checkComplete(part, attempt);
  }

  /** Returns the preference that carries a yes. Without it the leader calls. @param {Step} step */
  async #vote({ part, branch, prepare }) {
    if (!prepare) return undefined;
    const headers = { "concordat-database": prepare.database };
    const { status, body } = await this.#serve(`/${part.xid}/${branch}/prepare`, headers, prepare.body);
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

  /** @param {Step} step @param {Omit<Plan, "branch" | "doubts">} plan */
  async #attempt(step, plan) {
    const [{ prepared, database }, { part }] = [this.protocol, step];
    const call = callOf(part);
    const attempt = await this.protocol.attempt(call, { ...plan, scope: { part } });
    const { hooks } = attempt;
    if (hooks.afterCommit.length + hooks.afterAbort.length > 0)
      part.awaitHooks = async () => {
        const id = { xid: part.xid, branch: step.branch };
        if (prepared.has(id)) prepared.poll(database, [id]).catch(ignore); // another replica may have ended it
        await part.outcome.promise;
        await prepared.awaitHooks(hooks);
      };
    // A prepare that fails may only have lost its answer. That branch can commit if the caller has its receipt.
    if (attempt.stage === "prepared" || step.isClosed)
      prepared.add({ ...call, branch: step.branch }, attempt.hooks, !step.isRehearsed, part.outcome.resolve);
    else {
      if (attempt.stage !== "working") prepared.runHooks(call, hooks, "aborted");
      part.outcome.resolve(!attempt.failure && (() => step.askOutcome()));
    }
    if (attempt.failure) throw this.#rejection(attempt);
    return attempt;
  }

  /**
   * @param {Step} step
   * @param {(attempt: Attempt) => Promise<void>} addStep
   * @returns {Omit<Plan, "branch" | "work" | "doubts">}
   */
  #plan(step, addStep) {
    const { part } = step;
    const remedy = this.owner
      ? "call it one request at a time, through services that pass tickets on. All its replicas need instanceUrl"
      : "set its instanceUrl, or read first and write in one request";
    return {
      async claim(calls) {
        if (part.isClosed) throw new Rejection("part-failed", REPEATED);
        const joined = await calls.join(part);
        if (joined?.missesWrite) part.doubts.raise("unseen-write", UNSEEN);
        if (joined) return true;
        throw new Rejection("already-joined", `${part.participant} already takes part: ${remedy}`);
      },
      async needsPrepare(calls, attempt) {
        if (!(await calls.needsStep(part, attempt.hasHooks && !part.isNotFound))) return false;
        if (part.isNotFound) part.fail("the handler has answered 404 after a write");
        checkComplete(part, attempt);
        await addStep(attempt);
        if (await calls.claimJoined(part.xid, step.branch)) return true;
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
