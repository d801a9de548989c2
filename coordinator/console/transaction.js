// One transaction: what has become of it, when its participants were called, and what can be done.

import { askLeader, Problem } from "./api.js";
import { button } from "./act.js";
import { badge, disclosure, draw, element, finding, table, when } from "./dom.js";
import { parseExact } from "./json.js";
import { isFinished, kindOf, labelOf, readable, sentence } from "./sentence.js";
import { tree } from "./spans.js";
import { because, t, word } from "./texts.js";
import { moment } from "./time.js";
import { toneOf, waterfall } from "./waterfall.js";

/** What is no JSON is a text. @param {string} typed */
function resultOf(typed) {
  try {
    return parseExact(typed);
  } catch {
    return typed;
  }
}

/** A mistyped object must not pass for a text. @param {string} typed */
function checkResult(typed) {
  return /^\s*[[{"]/.test(typed) && resultOf(typed) === typed ? t("notJson") : "";
}

/** What an operator finds in the books of a plain service. @param {string} xid @param {string} path @param {any} branch @param {() => void} again */
function answers(xid, path, { step, participant, undo = false, call: id, last_error = "" }, again) {
  const call = undo ? t("undoOf", { step }) : step;
  return [true, false].map((done) => button({
    name: t(done ? "answerDone" : "answerNotDone", { call }), path: `${path}/answer`, method: "POST", done: again,
    does: because(xid, t(done ? "answerDoneDoes" : "answerNotDoneDoes", { name: participant, why: last_error })),
    fields: done && !undo ? [{ name: "result", label: t("resultLabel"), optional: true, check: checkResult }] : [],
    body: (reason, { result }) => ({ step, undo, call: id, done, result: resultOf(result || "null"), reason }),
  }));
}

/** @param {any} transaction @param {() => void} again */
function deeds({ xid, state, outcome, branches }, again) {
  const path = `v1/transactions/${encodeURIComponent(xid)}`;
  return [
    !isFinished({ state }) && button({
      name: t("retry"), path: `${path}/retry`, method: "POST", done: again, body: (reason) => ({ reason }), does: t("retryDoes"),
    }),
    !outcome && button({
      name: t("abortName", { xid }), path: `${path}/abort`, method: "POST", done: again, body: (reason) => ({ reason, by_operator: true }), does: t("abortDoes"),
      headers: { Prefer: "wait=1" },
    }, t("abort")),
    branches.filter((/** @type {any} */ branch) => branch.phase === "in_doubt").map((/** @type {any} */ branch) => answers(xid, path, branch, again)),
    branches.filter((/** @type {any} */ branch) => branch.needs_help && branch.phase !== "in_doubt").map((/** @type {any} */ { step, joined, participant, last_error = "" }) => button({
      name: t("settle", { step: labelOf({ step, joined, participant }) }), path: `${path}/settle`, method: "POST", done: again, body: (reason) => ({ step, reason }),
      does: because(xid, t("settleDoes", { name: participant, why: last_error })),
    })),
  ];
}

/** @param {any} transaction */
function branchTable({ branches, protocol, joined, attempts_incomplete }) {
  const tries = (/** @type {number} */ n) => !attempts_incomplete ? n : n > 0 ? `${n}+` : word("unknown");
  const names = joined ? [t("participant"), t("endpoint"), t("calledBy")] : [t(protocol === "saga" ? "step" : "branch"), t("participant")];
  return table(t("participants"), [...names, t("phase"), t("tries"), t("lastError")], tree(branches).flatMap(({ branch }) => branch || []).map((branch) => [
    ...joined ? [branch.participant, branch.joined?.endpoint, branch.joined?.callers.join(" → ")] : [branch.step || branch.branch, branch.participant],
    badge(toneOf(branch), word(branch.delayed ? "delayed" : branch.waits_for_room ? "waits_for_room" : branch.phase)), tries(branch.attempts), branch.last_error]), t("noBranch"));
}

/** @param {any} transaction @param {() => void} again */
function page(transaction, again) {
  const { tone, text } = sentence(transaction, moment);
  const { xid, branches, timeline = [], refusal_code: code, details } = transaction;
  if (transaction.details_expired) {
    return [element("h1", {}, xid), finding(tone, "expired", text)];
  }
  const results = branches.filter((/** @type {any} */ { result = null }) => result !== null);
  const metadata = Object.entries(transaction.metadata || {}).map((pair) => pair.join("="));
  return [
    element("div", { class: "title" }, element("h1", {}, xid),
      element("p", { class: "chips" }, element("span", { class: "tag" }, word(kindOf(transaction))),
        transaction.caller && element("span", { class: "tag" }, t("begunBy", { name: transaction.caller })),
        metadata.map((pair) => element("a", { class: "tag", href: `#/transactions?search=${encodeURIComponent(pair)}` }, pair))),
      element("p", { class: "buttons" }, deeds(transaction, again))),
    transaction.stale && finding("warn", "stale", t("stale")),
    finding(tone, transaction.state, text),
    waterfall(transaction),
    branchTable(transaction),
    element("div", {},
      results.length > 0 && disclosure("results", t("results"), () => table(t("results"), [t("branch"), t("result")],
        results.map((/** @type {any} */ branch) => [labelOf(branch), element("code", {}, JSON.stringify(branch.result))]))),
      (code || details !== undefined) && disclosure("refusal", t("refusal"), () => element("code", {}, JSON.stringify({ code, details }))),
      disclosure("events", t("eventList", { n: timeline.length }), () => table(t("event"), [t("time"), t("event"), t("branch"), t("detail")],
        timeline.map((/** @type {any} */ { at, event, branch, detail = "", count, last_at }) =>
          [when(at), count > 1 ? t("repeated", { event, n: count, time: moment(last_at) }) : event, branches[branch] && labelOf(branches[branch]), readable(detail, branches)]))),
      disclosure("command", t("asCommand"), () => element("code", {}, `concordat txn get ${xid}`))),
  ];
}

/** Changes appear at once. @param {any} place @param {string} xid @param {import("./main.js").Life} live */
export async function show(place, xid, live) {
  /** @type {any} */
  let seen = null;
  const read = async (query = "") => {
    seen = await askLeader(`v1/transactions/${encodeURIComponent(xid)}${query}`, live.signal);
    draw(place, page(seen, () => read().catch(() => {}))); // the frame tells what fails
  };
  try {
    await live.every(500, async () => {
      await read(seen && !seen.stale ? `?wait_index=${seen.log_index}&wait=2s` : "");
      return !seen.stale && isFinished(seen);
    });
  } catch (error) {
    if (live.signal.aborted || !(error instanceof Problem && error.code === "transaction-not-found")) {
      throw error;
    }
    place.replaceChildren(element("h1", {}, xid), finding("bad", "missing", t("notFound")), element("p", {}, t("presumedAbort")));
  }
}
