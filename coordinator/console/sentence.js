// What has become of a transaction, in a sentence for somebody who has never heard of votes and branches.
// A function of the API's document alone: tests/console/sentence.test.mjs is the table of all cases.

import { because, list, sentences, t, word } from "./texts.js";

/** The node puts this before the cause. The number of attempts says as much. */
const HELD_BACK = /^held back, because calls failed again and again; the last one: /;

/** A joined transaction is a saga only in the protocol. @param {any} transaction @returns {string} */
export function kindOf({ joined, protocol }) {
  return joined ? "joined" : protocol;
}

/** The steps of a joined transaction have random names. @param {any} branch @returns {string} */
export function labelOf({ joined, step, participant }) {
  return !joined && step || participant;
}

/** Replaces those random names in a text of the node. @param {string} text @param {any[]} branches @returns {string} */
export function readable(text, branches) {
  return text.replace(/[a-z0-9-]+/g, (name) => branches.find((branch) => branch.joined && branch.step === name)?.participant || name);
}

/** @param {any} transaction */
export function isFinished({ state }) {
  return state === "committed" || state === "aborted";
}

/** @param {any} branch */
function nameOf(branch) {
  return branch.step && !branch.joined ? `${branch.step} (${branch.participant})` : branch.participant;
}

/** @param {any[]} branches those that are waited for */
function troubleOf(branches) {
  const failing = branches.find((branch) => branch.last_error);
  return failing && t("attempts", { error: failing.last_error.replace(HELD_BACK, ""), n: failing.attempts });
}

/** @param {any[]} branches */
function waitsFor(branches) {
  return because(t("waitsFor", { names: list(branches.map(nameOf)) }), troubleOf(branches));
}

/** @param {any} transaction */
export function whyAborted({ reason, branches, detail: told = "" }) {
  const detail = readable(told, branches);
  if (reason === "participant_refused") {
    const [name, ...rest] = detail.split(": ");
    return because(t("votedNo", { name: name || t("aParticipant") }), rest.join(": "));
  }
  return reason ? because(word(reason), detail) : detail || t("notKnown");
}

/** @param {any} transaction @param {(at: string) => string} clock */
function undecided(transaction, clock) {
  const { branches, locks } = transaction;
  if (transaction.waits_for_locks) {
    return t("waitsForLocks", { n: locks.length, names: list(locks.map((/** @type {any} */ lock) => lock.name)) });
  }
  const full = branches.filter((/** @type {any} */ branch) => branch.waits_for_room);
  if (full.length > 0) {
    return t("waitsForRoom", { names: list(full.map(nameOf)) });
  }
  const open = branches.filter((/** @type {any} */ branch) => ["preparing", "running", "precommitting"].includes(branch.phase));
  if (transaction.state === "precommitted" && !troubleOf(open)) {
    return t("aboutToCommit");
  }
  const undone = branches.filter((/** @type {any} */ branch) => ["undoing", "aborting"].includes(branch.phase));
  if (undone.length > 0) {
    // Until a step is undone, the answer to a request that may have arrived can commit the saga.
    return t(undone.some((/** @type {any} */ { phase }) => phase === "undoing") ? "beingUndone" : "mayCommit", { waits: waitsFor(undone) });
  }
  if (open.length > 0) {
    return t("notDecided", { waits: waitsFor(open) });
  }
  return delayOf(transaction, clock) || (transaction.mode === "interactive" ? waitsForClient(branches) : t("justBegun"));
}

/** @param {any[]} branches */
function waitsForClient(branches) {
  const names = branches.filter(({ phase }) => phase === "prepared").map(nameOf);
  return sentences(t("open"), names.length > 0 && t("staysPrepared", { names: list(names) }));
}

/** Only the timeline has the length of a delay. @param {{ branches: any[], timeline?: any[] }} transaction @param {(at: string) => string} clock */
function delayOf({ branches, timeline = [] }, clock) {
  const delayed = branches.filter((branch) => branch.delayed);
  const due = Math.min(...delayed.map(({ branch }) => {
    const { at, detail } = timeline.findLast((one) => one.event === "step_delayed" && one.branch === branch) || {};
    return Date.parse(at) + 1000 * Number.parseInt(detail);
  }));
  return delayed.length > 0 && sentences(t("delayed", { names: list(delayed.map(nameOf)) }),
    Number.isFinite(due) && t("continuesAt", { time: clock(new Date(due).toISOString()) }));
}

/** @param {any} transaction */
function toneOfUnfinished({ needs_attention, branches }) {
  const fails = branches.some((/** @type {any} */ branch) => branch.last_error && !["refused", "aborted"].includes(branch.phase));
  return needs_attention ? "bad" : fails ? "warn" : "busy";
}

/**
 * @param {any} transaction as GET /v1/transactions/{xid} tells it
 * @param {(at: string) => string} clock how a time is written
 * @returns {{ tone: import("./dom.js").Tone, text: string, rest?: string }} `rest`: what is left to do after the decision
 */
export function sentence(transaction, clock) {
  const { outcome, branches } = transaction;
  const unfinished = toneOfUnfinished(transaction);
  const doubts = branches.filter((/** @type {any} */ branch) => branch.phase === "in_doubt");
  const doubt = doubts.length > 0 && t("inDoubt", { names: list(doubts.map((/** @type {any} */ branch) =>
    (branch.undo ? t("undoOf", { step: nameOf(branch) }) : nameOf(branch)))) });
  if (!outcome) {
    return { tone: unfinished, text: doubt || undecided(transaction, clock) };
  }
  const time = clock(transaction.decided_at);
  const text = transaction.details_expired ? t("expired", { outcome: word(outcome), time }) : outcome === "committed" ? t("committedAt", { time }) : t("abortedAt", { time, why: whyAborted(transaction) });
  if (isFinished(transaction)) {
    return { tone: outcome === "committed" ? "good" : "idle", text };
  }
  const open = branches.filter((/** @type {any} */ branch) =>
    ["committing", "aborting", "undoing", "running", "precommitted", "precommitting"].includes(branch.phase));
  const names = open.map(nameOf);
  const still = t(outcome === "committed" ? "notConfirmed" : "notUndone", { n: new Set(names).size, names: list(names) });
  const rest = sentences(open.length > 0 && t("period", { text: because(still, troubleOf(open)) }), doubt, delayOf(transaction, clock));
  return { tone: unfinished, text: sentences(text, rest || (outcome === "aborted" && t("notFinished"))), rest };
}
