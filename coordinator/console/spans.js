// The rows and bars of a transaction's waterfall. A function of the API's document alone.
//
// The leader notes answers and not calls. So a bar begins when its call was due, and includes any time in the participant's queue.

import { isFinished, labelOf } from "./sentence.js";

/** @typedef {"work" | "prepare" | "refused" | "retry" | "operator" | "wait" | "delay" | "commit" | "undo" | "untimed"} Kind */
/** `failures`: the known times of `failed` attempts. @typedef {{ kind: Kind, from: number, to: number, isOpen: boolean, failures: number[], failed?: number }} Span */
/** A caller that has written nothing has no branch. @typedef {{ name: string, depth: number, branch?: any, spans: Span[] }} Row */
/** @typedef {{ event: string, at: number, count: number, branch?: number, detail?: string }} Event */

const REFUSALS = ["voted_no", "step_refused"];
const ANSWERS = ["voted_yes", "voted_read_only", "step_done", "step_sealed", ...REFUSALS];
const ENDS = ["acknowledged", "step_undone", "step_settled"];

class Timeline {
  /** @param {any} transaction @param {number} now */
  constructor(transaction, now) {
    this.transaction = transaction;
    /** @type {Event[]} */
    this.events = (transaction.timeline || []).flatMap((/** @type {any} */ event) => [{ ...event, at: Date.parse(event.at), count: 1 },
      ...event.count > 1 ? [{ ...event, at: Date.parse(event.last_at), count: event.count - 1 }] : []]);
    this.begin = Date.parse(transaction.created_at);
    this.decision = this.timeOf(["decided_commit", "decided_abort"]) ?? (transaction.decided_at ? Date.parse(transaction.decided_at) : undefined);
    // The end is logged late, together with other entries. The last answer is the end that matters.
    const isWhole = this.events.some(({ branch }) => branch !== undefined) && this.timeOf(["events_dropped"]) === undefined;
    const known = this.events.filter(({ event }) => event !== "ended").map(({ at }) => at);
    const rest = !isFinished(transaction) ? now : !isWhole && Date.parse(transaction.finished_at) || 0;
    this.end = Math.max(this.begin, this.decision ?? 0, rest, ...known);
  }

  /** @param {string[]} names @param {number} [branch] */
  last(names, branch) {
    return this.events.findLast((event) => event.branch === branch && names.includes(event.event));
  }

  /** @param {string[]} names @param {number} [branch] */
  timeOf(names, branch) {
    return this.last(names, branch)?.at;
  }

  /** @param {any} later @param {any} earlier */
  waitsFor(later, earlier) {
    return later.step && !later.joined && (later.after ? later.after.includes(earlier.branch) : earlier.branch < later.branch);
  }

  /** The latest of these events among some branches. @param {string[]} names @param {(branch: any) => boolean} isWanted */
  latest(names, isWanted) {
    return Math.max(0, ...this.transaction.branches.filter(isWanted).map((/** @type {any} */ { branch }) => this.timeOf(names, branch) ?? 0));
  }

  /** When the branch's turn came. @param {any} branch */
  turnOf(branch) {
    const asked = branch.step ? this.timeOf(["enlisted"], branch.branch) : this.timeOf(["commit_requested"]);
    const earlier = this.transaction.outcome === "aborted" ? ["voted_yes", "step_done"] : [...ANSWERS, "step_settled"];
    return Math.max(this.begin, this.timeOf(["locked", "resumed"]) ?? 0, asked ?? this.latest(earlier, (other) => this.waitsFor(branch, other)));
  }

  /**
   * One bar, or two if attempts have failed: from the first failure on, the leader retries.
   * @param {Kind} kind @param {number} from @param {number | undefined} until absent: it goes on @param {Event[]} [events] of these calls
   * @returns {Span[]}
   */
  bars(kind, from, until, events = []) {
    const to = until ?? this.end;
    const bar = { kind, from: Math.min(from, to), to, isOpen: until === undefined, failures: [] };
    const lines = events.filter(({ event, at }) => ["call_failed", "step_refused"].includes(event) && at >= bar.from && at <= to);
    const [failures, failed] = [lines.map(({ at }) => at), lines.reduce((sum, { count }) => sum + count, 0)];
    return failures.length === 0 ? [bar] : [{ ...bar, to: failures[0], isOpen: false }, { ...bar, kind: "retry", from: failures[0], failures, failed }];
  }

  /** The delay and the work of a branch. @param {any} branch @param {Event | undefined} answer @param {Event[]} before the answer */
  forward(branch, answer, before) {
    const { mode, branches } = this.transaction;
    const delay = this.last(["step_delayed"], branch.branch);
    const from = delay ? delay.at + 1000 * Number.parseInt(delay.detail || "0") : this.turnOf(branch);
    const wasCalled = before.some(({ event }) => event === "call_failed") || (!branch.step && mode === "submit" && before.length > 0);
    const isOnlyCall = !branch.step && mode === "submit" && branches.length === 1;
    const stop = this.transaction.outcome === "aborted" || !branch.step ? this.decision : undefined;
    const until = answer?.at ?? (wasCalled || isOnlyCall ? stop ?? this.timeOf(["events_dropped"]) : undefined);
    const prepares = !isOnlyCall && (!branch.step || branch.joined);
    const kind = answer && REFUSALS.includes(answer.event) ? "refused" : prepares ? "prepare" : "work";
    const work = isWorking(branch) ? this.bars(kind, from, undefined, before) : until !== undefined && (answer || from <= until) ? this.bars(kind, from, until, before) : [];
    return [...delay ? this.bars("delay", delay.at, branch.delayed ? undefined : work[0]?.from ?? Math.min(from, stop ?? this.end)) : [], ...work];
  }

  /** @param {any} branch @returns {Span[]} */
  spansOf(branch) {
    const own = this.events.filter((event) => event.branch === branch.branch);
    const answer = isWorking(branch) ? undefined : this.last(["step_done"], branch.branch) ?? this.last(ANSWERS, branch.branch) ?? this.last(["step_settled"], branch.branch);
    const [before, after] = answer ? [own.slice(0, own.indexOf(answer)), own.slice(own.indexOf(answer) + 1)] : [own, own];
    const spans = this.forward(branch, answer, before);
    if (answer?.event === "voted_yes") {
      spans.push(...this.bars("wait", answer.at, this.decision, after.filter(({ at }) => at < (this.decision ?? Infinity))));
    }
    const isOpen = ["committing", "aborting", "undoing"].includes(branch.phase) || branch.undo;
    const cut = !isWorking(branch) && answer && after.length > 0 ? this.timeOf(["events_dropped"]) : undefined;
    const until = after.findLast(({ event }) => ENDS.includes(event))?.at ?? cut;
    if (isOpen || until !== undefined) {
      const from = Math.max(this.decision ?? this.timeOf(["turned_back"]) ?? this.begin, this.timeOf(["resumed"]) ?? 0, answer?.at ?? 0);
      const turn = this.latest(["step_undone", "alarm"], (other) => this.waitsFor(other, branch));
      const isUndo = answer?.event === "step_done" && turn <= (after[0]?.at ?? Infinity);
      spans.push(...this.bars(this.transaction.outcome === "committed" ? "commit" : "undo", isUndo ? Math.max(from, turn) : from, isOpen ? undefined : until, after));
    }
    const last = spans.at(-1);
    if (branch.phase === "in_doubt" && last?.isOpen) { // the leader repeats nothing
      last.kind = "operator";
    }
    return spans.length > 0 ? spans : this.untimed(branch);
  }

  /** A branch whose events were all dropped has ended at some time after the last event that was kept. @param {any} branch */
  untimed({ phase }) {
    const dropped = this.timeOf(["events_dropped"]);
    return dropped !== undefined && ["done", "committed", "undone", "refused"].includes(phase) ? this.bars("untimed", dropped, this.end) : [];
  }
}

/** @param {any} branch */
function isWorking({ phase, undo }) {
  return ["preparing", "running", "in_doubt"].includes(phase) && !undo;
}

/**
 * The branches in their order. Those of a joined transaction form a tree, with each caller above its callees.
 * @param {any[]} branches all with the same first `depth` callers @returns {Array<Omit<Row, "spans">>}
 */
export function tree(branches, depth = 0) {
  if (!branches.some((branch) => branch.joined)) {
    return branches.map((branch) => ({ name: labelOf(branch), depth, branch }));
  }
  const callerOf = (/** @type {any} */ branch) => branch.joined?.callers[depth];
  return [...new Set(branches.map((branch) => callerOf(branch) ?? branch.participant))].flatMap((name) => {
    const own = branches.filter((branch) => callerOf(branch) === undefined && branch.participant === name);
    return [...own.length > 0 ? own.map((branch) => ({ name, depth, branch })) : [{ name, depth }],
      ...tree(branches.filter((branch) => callerOf(branch) === name), depth + 1)];
  });
}

/** @param {any} transaction @param {number} now */
export function spansOf(transaction, now) {
  const timeline = new Timeline(transaction, now);
  const { begin, end, decision } = timeline;
  const locked = timeline.timeOf(["locked"]);
  /** @type {Row[]} */
  const rows = tree(transaction.branches).map((row) => ({ ...row, spans: row.branch && !transaction.stale ? timeline.spansOf(row.branch) : [] }));
  return { begin, end, decision, rows, locks: locked !== undefined || transaction.waits_for_locks ? timeline.bars("wait", begin, locked) : [] };
}
