// Plays the coordinator of joined transactions, in the process of a test.
const { Joining } = require("../joining/joining.cjs");
const { Interactive } = require("../shared/coordinators/interactive.cjs");

/** @import { Request } from "../shared/coordinators/exchange.cjs" */
/** @import { Protocol } from "../participant/protocol.cjs" */

/** @param {number} status @param {Record<string, any>} body */
const answer = (status, body) => ({ ok: status < 300, status, body, text: "", why: "", isSent: true });

/** Answers in place of an Exchange. */
class StandIn {
  /** The steps of each open transaction. @type {Map<string, Map<string, Protocol | undefined>>} */
  #open = new Map();

  /** @param {Request} request @param {Protocol | undefined} protocol of the service that asks */
  async request({ path, body = "{}" }, protocol) {
    const [xid = "", operation] = path.split("/").slice(3);
    if (!operation) this.#open.set(xid, new Map());
    const steps = this.#open.get(xid);
    if (!steps) return answer(404, { detail: "the transaction is not open" });
    if (!operation) return answer(201, {});
    const { name, steps: receipts } = JSON.parse(body);
    if (operation === "steps")
      return answer(200, {
        phase: "prepared",
        is_rehearsed: true,
        branch: [...steps.set(name, protocol).keys()].indexOf(name),
      });
    const commits = operation === "commit" && receipts.sort().join() === [...steps.keys()].sort().join();
    await this.#finish(xid, commits ? "commit" : "abort");
    return answer(200, commits ? { outcome: "committed" } : { outcome: "aborted", detail: "the receipts differ" });
  }

  /** @param {string} xid @param {"commit" | "abort"} decision */
  async #finish(xid, decision) {
    const protocols = [...(this.#open.get(xid)?.values() ?? [])];
    this.#open.delete(xid);
    for (const [branch, protocol] of protocols.entries()) await protocol?.finish(decision, { xid, branch });
    for (const protocol of protocols) await protocol?.prepared.running.drained();
  }

  async close() {
    for (const xid of this.#open.keys()) await this.#finish(xid, "abort");
  }
}

/** @type {typeof import("./testing.cjs").rehearseJoining} */
async function rehearseJoining(services, test) {
  const [standIn, caller] = [new StandIn(), new Joining("test")];
  const all = /** @type {InstanceType<typeof Joining>[]} */ ([caller, ...services]);
  const groups = all.map((one) => one.group);
  for (const one of all)
    one.group = new Interactive({ deadline: Infinity, request: (what) => standIn.request(what, one.local?.protocol) });
  try {
    return await test(caller);
  } finally {
    await standIn.close();
    all.forEach((one, index) => (one.group = groups[index]));
  }
}

exports.rehearseJoining = rehearseJoining;
