// The branches that this process has prepared, with the hooks that wait for their outcomes.
const { outsideTransaction } = require("../shared/context.cjs");
const { describe } = require("../shared/errors.cjs");
const { Pending, deferred, ignore } = require("../shared/waiting.cjs");

/** @import { Database } from "./database.cjs" */
/** @import { Hooks, Log } from "../index.cjs" */

/** @typedef {{ xid: string, branch: number }} BranchId */

const MOST_BRANCHES = 10_000;

/** @param {BranchId} id */
const nameOf = ({ xid, branch }) => `${xid}/${branch}`;

class PreparedBranches {
  /** Hooks that have begun. */
  running = new Pending();
  /** @type {Map<string, { id: BranchId, hooks: Hooks, since: number, end: (hasCommitted: boolean) => void }>} */
  #branches = new Map();
  /** The number of branches by xid. @type {Map<string, number>} */
  #counts = new Map();
  /** @type {WeakMap<Hooks, Promise<void>>} */
  #runs = new WeakMap();
  #emptied = deferred();
  #log;

  /** @param {Log} log */
  constructor(log) {
    this.#log = log;
  }

  get size() {
    return this.#branches.size;
  }

  /** @param {BranchId} id */
  has(id) {
    return this.#branches.has(nameOf(id));
  }

  /** @param {BranchId} id */
  hasPart(id) {
    return Number.isFinite(this.#branches.get(nameOf(id))?.since);
  }

  /** @param {string} xid */
  hasBranchOf(xid) {
    return this.#counts.has(xid);
  }

  /** @param {string} xid @param {number} change */
  #count(xid, change) {
    const count = (this.#counts.get(xid) ?? 0) + change;
    if (count > 0) this.#counts.set(xid, count);
    else this.#counts.delete(xid);
  }

  /**
   * @param {BranchId} id
   * @param {Hooks} hooks
   * @param {boolean} [isPart] the process fetches its decision
   * @param {(hasCommitted: boolean) => void} [end] is called when the branch has ended, or is forgotten
   */
  add({ xid, branch }, hooks, isPart = false, end = ignore) {
    const since = isPart ? performance.now() : Infinity;
    if (!this.has({ xid, branch })) this.#count(xid, 1);
    this.#branches.set(nameOf({ xid, branch }), { id: { xid, branch }, hooks, since, end });
    const [oldest] = this.#branches.values();
    if (oldest && this.size > MOST_BRANCHES) this.#forget(oldest.id);
  }

  /** Returns the names of the parts that have at least this age. @param {number} milliseconds */
  partsOlderThan(milliseconds) {
    const latest = performance.now() - milliseconds;
    return new Set([...this.#branches].filter(([, { since }]) => since <= latest).map(([name]) => name));
  }

  /** Runs the hooks of a branch, if this process still has them. @param {BranchId} id @param {unknown} outcome */
  settle(id, outcome) {
    if (outcome !== "committed" && outcome !== "aborted") return;
    const hooks = this.#take(id, outcome === "committed");
    if (hooks) this.runHooks(id, hooks, outcome);
  }

  /** Starts hooks after the answer has left. @param {BranchId} id @param {Hooks} hooks @param {string} outcome */
  runHooks(id, hooks, outcome) {
    const due = outcome === "committed" ? hooks.afterCommit : hooks.afterAbort;
    if (due.length === 0) return;
    const run = async () => {
      await new Promise((resolve) => setImmediate(resolve));
      for (const hook of due) {
        try {
          await hook();
        } catch (error) {
          this.#log.error(`concordat: a hook of ${nameOf(id)} failed: ${describe(error)}`, error);
        }
      }
    };
    const done = outsideTransaction(run);
    this.running.add(done);
    this.#runs.set(hooks, done);
  }

  /** Waits for these hooks if they have started. @param {Hooks} hooks */
  async awaitHooks(hooks) {
    await this.#runs.get(hooks);
  }

  /** Learns the outcomes that other replicas have received. @param {Database} database */
  async poll(database, ids = [...this.#branches.values()].map(({ id }) => id)) {
    if (ids.length === 0) return;
    const ended = JSON.parse(await database.call("outcomes", [JSON.stringify(ids)]));
    for (const one of ended) this.settle(one, one.outcome);
  }

  /** Waits until all branches have ended. */
  async drained() {
    while (this.size > 0) await this.#emptied.promise;
  }

  /** @param {BranchId} id */
  #forget(id) {
    const hooks = this.#take(id);
    if (hooks && hooks.afterCommit.length + hooks.afterAbort.length > 0)
      this.#log.warn(`concordat: the outcome of ${nameOf(id)} is not known here, so its hooks do not run`);
  }

  /** @param {BranchId} id */
  #take(id, hasCommitted = false) {
    const entry = this.#branches.get(nameOf(id));
    if (entry) this.#count(id.xid, -1);
    if (this.#branches.delete(nameOf(id)) && this.size === 0) {
      this.#emptied.resolve();
      this.#emptied = deferred();
    }
    entry?.end(hasCommitted);
    return entry?.hooks;
  }
}

exports.PreparedBranches = PreparedBranches;
exports.nameOf = nameOf;
