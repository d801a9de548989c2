// What has become of a transaction, in a sentence for somebody who has never heard of votes and branches.
// A function of the API's document alone: tests/console/sentence.test.mjs is the table of all cases.

import { list, sentences, t, word } from "./texts.js";

/** @param {any} branch */
function nameOf(branch) {
  return branch.step ? `${branch.step} (${branch.participant})` : branch.participant;
}

/** @param {string} what @param {string} [why] */
function because(what, why) {
  return why ? t("cause", { what, why }) : what;
}

/** @param {any[]} branches those that are waited for */
function troubleOf(branches) {
  const failing = branches.find((branch) => branch.last_error);
  return failing && t("attempts", { error: failing.last_error, n: failing.attempts });
}

/** @param {any[]} branches */
function waitsFor(branches) {
  return because(t("waitsFor", { names: list(branches.map(nameOf)) }), troubleOf(branches));
}

/** @param {any} transaction */
function whyAborted({ reason, detail = "" }) {
  if (reason === "participant_refused") {
    const [name, ...rest] = detail.split(": ");
    return because(t("votedNo", { name: name || t("aParticipant") }), rest.join(": "));
  }
  return reason ? because(word(reason), detail) : detail || t("notKnown");
}

/** @param {any} transaction */
function undecided(transaction) {
  const { branches, locks } = transaction;
  if (transaction.waits_for_locks) {
    return t("waitsForLocks", { n: locks.length, names: list(locks.map((/** @type {any} */ lock) => lock.name)) });
  }
  const open = branches.filter((/** @type {any} */ branch) => ["preparing", "running", "precommitting"].includes(branch.phase));
  if (transaction.state === "precommitted" && !troubleOf(open)) {
    return t("aboutToCommit");
  }
  const undone = branches.filter((/** @type {any} */ branch) => ["undoing", "aborting"].includes(branch.phase));
  if (undone.length > 0) {
    return t("beingUndone", { waits: waitsFor(undone) });
  }
  if (open.length > 0) {
    return t("notDecided", { waits: waitsFor(open) });
  }
  return t(transaction.mode === "interactive" ? "open" : "justBegun");
}

/**
 * @param {any} transaction as GET /v1/transactions/{xid} tells it
 * @param {(at: string) => string} clock how a time is written
 * @returns {{ tone: "good" | "busy" | "bad" | "idle", text: string }}
 */
export function sentence(transaction, clock) {
  const { outcome, branches } = transaction;
  const unfinished = transaction.needs_attention ? "bad" : "busy";
  const doubts = branches.filter((/** @type {any} */ branch) => branch.phase === "in_doubt");
  const doubt = doubts.length > 0 && t("inDoubt", { names: list(doubts.map((/** @type {any} */ branch) =>
    (branch.undo ? t("undoOf", { step: nameOf(branch) }) : nameOf(branch)))) });
  if (!outcome) {
    return { tone: unfinished, text: doubt || undecided(transaction) };
  }
  const time = clock(transaction.decided_at);
  const text = outcome === "committed" ? t("committedAt", { time }) : t("abortedAt", { time, why: whyAborted(transaction) });
  if (["committed", "aborted"].includes(transaction.state)) {
    return { tone: outcome === "committed" ? "good" : "idle", text };
  }
  const open = branches.filter((/** @type {any} */ branch) =>
    ["committing", "aborting", "undoing", "running", "precommitted", "precommitting"].includes(branch.phase));
  const names = open.map(nameOf);
  const still = t(outcome === "committed" ? "notConfirmed" : "notUndone", { n: new Set(names).size, names: list(names) });
  return { tone: unfinished, text: sentences(text, open.length > 0 && t("period", { text: because(still, troubleOf(open)) }), doubt) };
}
