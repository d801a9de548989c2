// The step of a part, and the requests with which the part tells the coordinators about it.
const { randomUUID } = require("../shared/builtins.cjs");
const { runInScope } = require("../shared/context.cjs");
const { isFinal, reasonOf } = require("../shared/coordinators/exchange.cjs");
const { shorten } = require("../shared/coordinators/interactive.cjs");
const { isOutage } = require("../shared/outcomes.cjs");
const { Rejection } = require("./part.cjs");

/** @import { Answer, Interactive } from "../shared/coordinators/interactive.cjs" */
/** @import { Part } from "./part.cjs" */

/** @typedef {{ remaining_ms: number, count: number }} Openness what a node says of a part that may stay open */

const STAY_OPEN = "carry-vote, stay-open";

/** Returns the step that a node has answered with. @param {Answer} answer */
function stepIn(answer) {
  if (answer.ok) return answer.body;
  const isClosed = [404, 409, 410].includes(answer.status) && answer.body.code !== "participant-paused";
  const code = isClosed ? "transaction-closed" : "unavailable";
  const rejection = new Rejection(code, `the coordinators did not take the step: ${reasonOf(answer)}`);
  rejection.isOutage = isOutage(answer);
  throw rejection;
}

class Step {
  name = randomUUID().replaceAll("-", "");
  branch = -1;
  isRehearsed = false;
  /** Its part has stayed open, and the caller has closed it with the right count. */
  isClosed = false;
  /** The call that asks for the vote. @type {{ database: string, prefer: string, body: string } | undefined} */
  prepare;
  #group;

  /** @param {Interactive} group @param {Part} part */
  constructor(group, part) {
    this.#group = group;
    this.part = part;
  }

  /** @template T @param {(xid: string, body: string) => Promise<T>} request @param {string} [failure] */
  #send(request, failure) {
    const { name, part } = this;
    const { xid, participant, callers } = part;
    const joined = { callers, endpoint: shorten(part.endpoint) };
    const counts = part.isCaller ? part.tickets?.counts : undefined;
    return runInScope({ part }, () => request(xid, JSON.stringify({ name, participant, joined, counts, failure })));
  }

  /** @param {Answer} answer @returns {Openness | undefined} */
  #learn(answer) {
    const { branch, prepare, is_rehearsed: isRehearsed, part } = stepIn(answer);
    Object.assign(this, { branch, prepare, isRehearsed });
    return part;
  }

  /** Returns when the step is durable. Rejects with Rejection. @param {boolean} staysOpen */
  async add(staysOpen) {
    const prefer = staysOpen ? STAY_OPEN : "carry-vote";
    return this.#learn(await this.#send((xid, body) => this.#group.addStep(xid, body, undefined, prefer)));
  }

  /**
   * Waits until the caller closes the part, and returns its count. Rejects with Rejection if the part must roll back.
   * @param {AbortSignal} signal
   * @param {() => void} check runs before each request
   */
  async awaitCount(signal, check) {
    for (;;) {
      check();
      const answer = await this.#send((xid, body) => this.#group.pollStep(xid, body, signal, STAY_OPEN));
      signal.throwIfAborted();
      if (!answer.ok && !isFinal(answer)) continue;
      const openness = this.#learn(answer);
      if (!openness) throw new Rejection("transaction-closed", "the transaction is aborted");
      if (openness.count > 0) return openness.count;
    }
  }

  /** Rejects with Rejection unless the step is prepared. @param {string | undefined} voted carries a yes */
  async awaitVote(voted) {
    const { phase } = stepIn(await this.#send((xid, body) => this.#group.awaitStep(xid, body, undefined, voted)));
    if (phase !== "prepared")
      throw new Rejection("transaction-closed", `the step of ${this.part.participant} is ${phase}`);
  }

  /** Tells whether the transaction commits. For a part that has added no step, and so gets no decision. */
  askOutcome() {
    return this.#send((xid) => this.#group.hasCommitted(xid));
  }

  /** Aborts the transaction, if a node hears it. @param {string} why must have no data of the application */
  async reportFailure(why) {
    await this.#send((xid, body) => this.#group.failStep(xid, body), why);
  }
}

exports.Step = Step;
