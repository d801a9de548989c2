// Plays the coordinator in a test of the service, in process. The work runs in the service's own database.
const { FIRST_UNDO_BRANCH } = require("../participant/branch.cjs");
const { randomUUID } = require("../shared/builtins.cjs");
const { currentContext } = require("../shared/context.cjs");
const { Refused, TryLater } = require("../shared/errors.cjs");
const { ignore } = require("../shared/waiting.cjs");
const { startDevNode } = require("./dev_node.cjs");
const { rehearseJoining } = require("./testing_joining.cjs");

/** @import { Participants } from "../index.cjs" */
/** @import { CallOptions, Rehearsal as Declared } from "./testing.cjs" */

/** Without peers and coordinators, so that recovery asks no host. */
const ALONE = { epoch: 1, participants: [], coordinators: [] };

/** The aborts of all branches that tests have left prepared. @type {Set<() => Promise<void>>} */
const unfinished = new Set();

/** Runs when a failed test has ended without close(). */
const abortUnfinished = () => unfinished.forEach((abort) => abort().catch(ignore));

/** @implements {Declared} */
class Rehearsal {
  /** @type {Set<() => Promise<void>>} */
  #aborts = new Set();
  #service;

  /** @param {Participants<any>} service */
  constructor(service) {
    this.#service = service;
  }

  /** @param {string} participant @param {unknown} payload @param {CallOptions} [options] */
  async prepare(participant, payload, options = {}) {
    const xid = `test-${randomUUID()}`;
    await this.#call("prepare", xid, 0, { participant, payload }, options);
    const finish = async (/** @type {string} */ operation) => {
      unfinished.delete(abort);
      if (unfinished.size === 0) process.off("beforeExit", abortUnfinished);
      await this.#call(operation, xid, 0, { participant }, options);
      this.#aborts.delete(abort);
    };
    const abort = () => finish("abort");
    if (unfinished.size === 0) process.on("beforeExit", abortUnfinished);
    unfinished.add(abort);
    this.#aborts.add(abort);
    return { xid, commit: () => finish("commit"), abort };
  }

  /** @param {string} participant @param {unknown} payload @param {CallOptions} [options] */
  async step(participant, payload, options = {}) {
    const xid = `test-${randomUUID()}`;
    const ofStep = { ...options, headers: { ...options.headers, "concordat-results": "1" } };
    const { result = null } = await this.#call("commit-one-phase", xid, 0, { participant, payload }, ofStep);
    const undo = async (compensation = payload) => {
      const undone = { compensates: "step", branch: 0, payload: compensation, result };
      await this.#call("commit-one-phase", xid, FIRST_UNDO_BRANCH, { participant, payload: undone }, ofStep);
    };
    return { xid, result, undo };
  }

  async close() {
    await Promise.all([...this.#aborts].map((abort) => abort()));
  }

  /**
   * @param {string} operation
   * @param {string} xid
   * @param {number} branch
   * @param {object} members
   * @param {CallOptions} options
   */
  async #call(operation, xid, branch, members, { headers = {}, metadata, role }) {
    if (currentContext()?.store)
      throw new Error(
        "a rehearsal cannot run inside a transaction: its branch would wait for that transaction's locks",
      );
    const lowerCase = Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]));
    const body = { operation, ...ALONE, ...members, metadata, role };
    const reply = await this.#service.carryOut(operation, xid, branch, body, lowerCase);
    const answer = JSON.parse(reply.body);
    if (answer.vote === "no" || (operation !== "abort" && answer.outcome === "aborted"))
      throw new Refused(answer.reason, answer);
    if (reply.status === 503) throw new TryLater(answer.retry_after_ms, answer.reason);
    if (reply.status !== 200) throw new Error(`${reply.status}: ${answer.reason}`);
    return answer;
  }
}

/** @type {typeof import("./testing.cjs").rehearse} */
async function rehearse(service, test) {
  const rehearsal = new Rehearsal(service);
  try {
    return await test(rehearsal);
  } finally {
    await rehearsal.close();
  }
}

module.exports = { Rehearsal, rehearse, rehearseJoining, startDevNode };
