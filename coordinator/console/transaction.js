// One transaction: what has become of it, when its participants were called, and what can be done.

import { askLeader, Problem } from "./api.js";
import { button } from "./act.js";
import { badge, draw, element, finding, table, when } from "./dom.js";
import { sentence } from "./sentence.js";
import { t, word } from "./texts.js";
import { clock, moment, span } from "./time.js";

const MARKS = /** @type {Record<string, string>} */ ({
  voted_yes: "✓", voted_no: "✗", voted_read_only: "○", acknowledged: "●", accepted: "◐", call_failed: "✕", alarm: "▲",
  step_done: "●", step_refused: "✕", step_undone: "↩", step_sealed: "–", step_settled: "✎", step_in_doubt: "?", step_answered: "✎", enlisted: "+",
});

const APART = 10; // percent of a lane, for text of twice the size on a phone

/**
 * Where events are drawn, in percent of a lane: in their order, and never over another one of the same branch.
 * What comes later is drawn closer: a commit takes milliseconds, and a participant may be away for hours.
 * @param {any[]} events @param {number} first @param {number} last
 */
function placesOf(events, first, last) {
  const taken = new Map();
  let latest = 0;
  const places = events.map((event) => {
    const due = (100 * Math.log1p(Date.parse(event.at) - first)) / Math.log1p(last - first);
    latest = Math.max(latest, due, taken.has(event.branch) ? taken.get(event.branch) + APART : 0);
    taken.set(event.branch, latest);
    return latest;
  });
  return places.map((place) => (100 * place) / Math.max(100, latest));
}

/** A row for each branch, its events at their places in time. @param {any} transaction */
function lanes(transaction) {
  const events = transaction.timeline || [];
  if (events.length < 2) {
    return null;
  }
  const times = events.map((/** @type {any} */ event) => Date.parse(event.at));
  const first = Math.min(...times);
  const last = Math.max(...times, first + 1);
  const decided = events.find((/** @type {any} */ event) => event.event.startsWith("decided"));
  // Of many failures in a row the first and the last are drawn; the list below has all.
  const drawn = events.filter((/** @type {any} */ event, /** @type {number} */ at) => event === decided || (event.branch !== undefined
    && !(event.event === "call_failed" && [events.slice(0, at).reverse(), events.slice(at + 1)].every((side) =>
      side.find((/** @type {any} */ other) => other.branch === event.branch)?.event === "call_failed"))));
  const places = placesOf(drawn, first, last);
  const lane = (/** @type {string} */ name, /** @type {(event: any) => boolean} */ is_its) => element("li", {}, element("span", { class: "lane" }, name),
    element("span", { class: "track" }, drawn.map((/** @type {any} */ event, /** @type {number} */ at) => {
      const mark = is_its(event) && element("span", { class: `mark ${event.event}`, title: `${event.event} ${clock(event.at)} ${event.detail || ""}` },
        MARKS[event.event] || "◆");
      if (mark) {
        mark.style.left = `${places[at]}%`;
      }
      return mark;
    })));
  return element("figure", {},
    element("ol", { class: "lanes" },
      transaction.branches.map((/** @type {any} */ branch) => lane(branch.step || branch.participant, (event) => event.branch === branch.branch && event !== decided)),
      lane(t("decision"), (event) => event === decided)),
    element("figcaption", {}, t("fromTo", { from: moment(first), to: moment(last), span: span(last - first) })));
}

/** What is no JSON is a text. @param {string} typed */
function resultOf(typed) {
  try {
    return JSON.parse(typed);
  } catch {
    return typed;
  }
}

/** What an operator finds in the books of a plain service. @param {string} path @param {any} branch @param {() => void} again */
function answers(path, { step, participant, undo = false, last_error = "" }, again) {
  const call = undo ? t("undoOf", { step }) : step;
  return [true, false].map((done) => button({
    name: t(done ? "answerDone" : "answerNotDone", { call }), path: `${path}/answer`, method: "POST", done: again,
    does: t(done ? "answerDoneDoes" : "answerNotDoneDoes", { name: participant, why: last_error }),
    fields: done && !undo ? [{ name: "result", label: t("resultLabel"), value: "null" }] : [],
    body: (reason, { result = "null" }) => ({ step, undo, done, result: resultOf(result), reason }),
  }));
}

/** @param {any} transaction @param {() => void} again */
function deeds({ xid, state, outcome, branches }, again) {
  const path = `v1/transactions/${encodeURIComponent(xid)}`;
  return [
    !["committed", "aborted"].includes(state) && button({
      name: t("retry"), path: `${path}/retry`, method: "POST", done: again, body: (reason) => ({ reason }), does: t("retryDoes"),
    }),
    !outcome && button({
      name: t("abortName", { xid }), path: `${path}/abort`, method: "POST", done: again, body: (reason) => ({ reason, by_operator: true }), does: t("abortDoes"),
    }, t("abort")),
    branches.filter((/** @type {any} */ branch) => branch.phase === "in_doubt").map((/** @type {any} */ branch) => answers(path, branch, again)),
    branches.filter((/** @type {any} */ branch) => branch.needs_help && branch.phase !== "in_doubt").map((/** @type {any} */ { step, participant, last_error = "" }) => button({
      name: t("settle", { step }), path: `${path}/settle`, method: "POST", done: again, body: (reason) => ({ step, reason }),
      does: t("settleDoes", { name: participant, why: last_error }),
    })),
  ];
}

/** @param {any} branch @returns {import("./dom.js").Tone} */
function toneOf({ phase, last_error }) {
  if (["aborted", "refused"].includes(phase)) {
    return "idle";
  }
  return last_error ? "bad" : ["committed", "done", "undone", "settled", "read_only"].includes(phase) ? "good" : "busy";
}

/** @param {any} transaction @param {() => void} again */
function page(transaction, again) {
  const { tone, text } = sentence(transaction, moment);
  const { xid, timeline = [] } = transaction;
  const metadata = Object.entries(transaction.metadata || {}).map((pair) => pair.join("="));
  return [
    element("h1", {}, xid),
    transaction.stale && finding("bad", "stale", t("stale")),
    finding(tone, transaction.state, text),
    element("p", { class: "buttons" }, deeds(transaction, again)),
    metadata.length > 0 && element("p", { class: "metadata" }, metadata.map((pair) =>
      element("a", { href: `#/transactions?search=${encodeURIComponent(pair)}` }, pair))),
    lanes(transaction),
    table(t("participants"), [t(transaction.protocol === "saga" ? "step" : "branch"), t("participant"), t("phase"), t("tries"), t("lastError")],
      transaction.branches.map((/** @type {any} */ branch) => [branch.step || branch.branch, branch.participant,
        badge(toneOf(branch), word(branch.phase)), branch.attempts, branch.last_error]), t("noBranch")),
    element("details", {}, element("summary", {}, t("eventList", { n: timeline.length })),
      table(t("event"), [t("time"), t("event"), t("branch"), t("detail")], timeline.map((/** @type {any} */ event) =>
        [when(event.at), event.event, event.branch, event.detail]))),
    element("details", {}, element("summary", {}, t("asCommand")), element("code", {}, `concordat txn get ${xid}`)),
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
      return !seen.stale && ["committed", "aborted"].includes(seen.state);
    });
  } catch (error) {
    if (live.signal.aborted || !(error instanceof Problem && error.code === "transaction-not-found")) {
      throw error;
    }
    place.replaceChildren(element("h1", {}, xid), finding("bad", "missing", t("notFound")), element("p", {}, t("presumedAbort")));
  }
}
