// Plays the coordinator of joined transactions, in the process of a test.
const { Joining } = require("../joining/joining.cjs");
const { Interactive } = require("../shared/coordinators/interactive.cjs");
const { deferred } = require("../shared/waiting.cjs");

/** @import { Request } from "../shared/coordinators/exchange.cjs" */
/** @import { JoinedWork } from "../joining/joined_work.cjs" */

const REMAINING = 3_600_000; // a test may stand at a breakpoint

/** @param {number} status @param {Record<string, any>} body */
const answer = (status, body) => ({ ok: status < 300, status, body, text: "", why: "", isSent: true });

class Transaction {
  /** The services, by the names of their steps. @type {Map<string, JoinedWork | undefined>} */
  steps = new Map();
  /** The counts of the commit, or undefined for an abort. @type {ReturnType<typeof deferred<any>>} */
  closing = deferred();
  /** Why an open part was rolled back. @type {string | undefined} */
  failure;
  isEnding = false;

  /** @param {Request} request @param {JoinedWork | undefined} service */
  async answerStep({ body = "{}", prefer = "", wait }, service) {
    const { name, failure } = JSON.parse(body);
    const step = { is_rehearsed: true, branch: [...this.steps.set(name, service).keys()].indexOf(name) };
    this.failure ??= failure;
    if (!prefer.includes("stay-open")) return answer(200, { ...step, phase: "prepared" });
    const counts = wait ? await this.closing.promise : { [name]: 0 };
    const part = counts && { remaining_ms: REMAINING, count: counts[name] ?? 1 };
    return answer(202, { ...step, phase: "preparing", part });
  }

  /** Returns why it has aborted, if it has. @param {string} xid @param {{ steps?: string[], counts?: object }} commit */
  async finish(xid, { steps: receipts, counts = {} }) {
    const isComplete = receipts?.sort().join() === [...this.steps.keys()].sort().join();
    this.isEnding = true;
    this.closing.resolve(isComplete ? counts : undefined);
    for (const service of this.steps.values()) await service?.owner?.ended(xid);
    const [services, problem] = [[...this.steps.values()], isComplete ? this.failure : "the receipts differ"];
    for (const [branch, service] of services.entries())
      await service?.protocol.finish(problem ? "abort" : "commit", { xid, branch });
    for (const service of services) await service?.protocol.prepared.running.drained();
    return problem;
  }
}

/** Answers in place of an Exchange. */
class StandIn {
  /** @type {Map<string, Transaction>} */
  #open = new Map();
  /** @type {Map<string, string>} */
  #outcomes = new Map();

  /** @param {Request} request @param {JoinedWork | undefined} service that asks */
  async request(request, service) {
    const [xid = "", operation] = request.path.split("/").slice(3);
    if (request.path.startsWith("/v1/inquiry/"))
      return answer(200, { outcome: this.#outcomes.get(xid) ?? (this.#open.has(xid) ? "undecided" : "aborted") });
    if (!operation) this.#open.set(xid, new Transaction());
    const transaction = this.#open.get(xid);
    // While a transaction ends, only its open parts may repeat their steps.
    const body = JSON.parse(request.body ?? "{}");
    if (!transaction || (transaction.isEnding && !transaction.steps.has(body.name)))
      return answer(404, { detail: "the transaction is not open" });
    if (!operation) return answer(201, {});
    if (operation === "steps") return transaction.answerStep(request, service);
    const detail = await this.#finish(xid, transaction, body);
    return answer(200, detail ? { outcome: "aborted", detail } : { outcome: "committed" });
  }

  /** @param {string} xid @param {Transaction} transaction @param {object} commit */
  async #finish(xid, transaction, commit) {
    try {
      const problem = await transaction.finish(xid, commit);
      this.#outcomes.set(xid, problem ? "aborted" : "committed");
      return problem;
    } finally {
      this.#open.delete(xid);
    }
  }

  async close() {
    for (const [xid, transaction] of this.#open) if (!transaction.isEnding) await this.#finish(xid, transaction, {});
  }
}

/** @type {typeof import("./testing.cjs").rehearseJoining} */
async function rehearseJoining(services, test) {
  const [standIn, caller] = [new StandIn(), new Joining("test")];
  const all = /** @type {InstanceType<typeof Joining>[]} */ ([caller, ...services]);
  const groups = all.map((one) => one.group);
  for (const one of all)
    one.group = new Interactive({ deadline: Infinity, request: (what) => standIn.request(what, one.local) });
  try {
    return await test(caller);
  } finally {
    await standIn.close();
    all.forEach((one, index) => (one.group = groups[index]));
  }
}

exports.rehearseJoining = rehearseJoining;
