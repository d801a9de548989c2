// A transaction as bars on a time axis, and the same as a table.

import { card, disclosure, element, icon, note, table } from "./dom.js";
import { scaleOf } from "./scale.js";
import { isFinished } from "./sentence.js";
import { spansOf } from "./spans.js";
import { because, shorten, t, word } from "./texts.js";
import { duration, moment, now } from "./time.js";

/** @typedef {import("./spans.js").Span} Span */
/** @typedef {import("./spans.js").Row} Row */
/** @typedef {ReturnType<typeof scaleOf>} Scale */

/** @type {import("./spans.js").Kind[]} */
const KINDS = ["work", "prepare", "refused", "wait", "delay", "commit", "undo", "retry", "operator", "untimed"];
/** More folds are too narrow for their labels. */
const LABELLED_FOLDS = 4;

/** @param {any} branch @returns {import("./dom.js").Tone} */
export function toneOf({ phase, last_error, needs_help, delayed }) {
  if (needs_help) {
    return "bad";
  }
  if (["aborted", "refused", "undone", "enlisted"].includes(phase) && !delayed) {
    return "idle";
  }
  return ["committed", "done", "settled", "read_only"].includes(phase) ? "good" : last_error ? "warn" : "busy";
}

/** @param {Scale} scale @param {string} kind @param {number} from @param {number} [to] @param {{ title?: string, label?: string }} [texts] */
function mark({ place }, kind, from, to = from, { title, label } = {}) {
  return element("span", { class: kind, title, vars: { from: `${place(from).toFixed(2)}%`, length: `${(place(to) - place(from)).toFixed(2)}%` } }, label);
}

/** @param {{ from: number, to: number, isOpen: boolean }} span */
function lengthOf({ from, to, isOpen }) {
  return isOpen ? t("soFar", { span: duration(to - from) }) : duration(to - from);
}

/** @param {Scale} scale @param {Span[]} spans */
function bars(scale, spans) {
  return [spans.map((span) => mark(scale, `bar ${span.kind}${span.isOpen ? " open" : ""}`, span.from, span.to, { title: because(t(`span_${span.kind}`), lengthOf(span)) })),
    spans.flatMap(({ failures }) => failures).map((at) => mark(scale, "failure", at, at, { title: because(t("failedAttempt"), moment(at)) }))];
}

/** @param {any} name @param {any} track @param {any} total */
function lane(name, track, total) {
  return element("div", { class: "lane" }, name, element("div", { class: "track" }, track), element("small", { class: "total" }, total));
}

/** The lines of the tree before a row: one for each caller that has further callees. @param {Row[]} rows @param {number} at */
function twigs(rows, at) {
  return Array.from({ length: rows[at].depth }, (_, level) => {
    const goesOn = rows.slice(at + 1).find(({ depth }) => depth <= level + 1)?.depth === level + 1;
    return element("span", { class: `twig${goesOn ? " on" : ""}${level === rows[at].depth - 1 ? " own" : ""}` });
  });
}

/** @param {Row[]} rows @param {number} at */
function nameOf(rows, at) {
  const { name, branch } = rows[at];
  const remark = !branch ? t("noOwnBranch") : branch.joined ? shorten(branch.joined.endpoint || "", 40) : branch.step && branch.participant;
  return element("div", { class: "who" }, twigs(rows, at), icon(branch ? toneOf(branch) : "idle"),
    element("span", {}, element("b", {}, name), " ", element("small", {}, remark)));
}

/** @param {Scale} scale */
function axis(scale) {
  return element("div", { class: "lane ruler wide" }, element("div", { class: "track" },
    scale.ticks.map(({ at, offset, isAfterFold }) => mark(scale, "tick", at, at, { label: `${isAfterFold ? "+" : ""}${offset ? duration(offset) : 0}` })),
    scale.folds.map(({ from, to }) => mark(scale, "fold", from, to, { label: scale.folds.length <= LABELLED_FOLDS ? duration(to - from) : "" }))));
}

/** Only what the picture has. @param {Span[]} spans @param {boolean} hasFolds @param {boolean} isDecided */
function legend(spans, hasFolds, isDecided) {
  const entry = (/** @type {string} */ kind, /** @type {string} */ label) => element("li", {}, element("span", { class: kind }), label);
  return element("ul", { class: "legend plain" }, KINDS.filter((kind) => spans.some((span) => span.kind === kind)).map((kind) => entry(`bar ${kind}`, t(`span_${kind}`))),
    spans.some(({ failures }) => failures.length > 0) && entry("failure", t("failedAttempt")), isDecided && entry("decision", t("decision")), hasFolds && entry("fold", t("folded")));
}

/** @param {ReturnType<typeof spansOf>} model @param {string} outcome */
function asTable({ begin, decision, rows, locks }, outcome) {
  return table(t("timeline"), [t("branch"), t("phase"), t("begins"), t("duration"), t("failedAttempts")], [
    ...[{ name: t("locks"), spans: locks }, ...rows].flatMap(({ name, spans }) =>
      spans.map((span) => [name, t(`span_${span.kind}`), duration(span.from - begin), lengthOf(span), span.failed])),
    ...decision === undefined ? [] : [[t("decision"), word(outcome), duration(decision - begin), "", ""]]]);
}

/** What the leader does not know. @param {any} transaction @param {boolean} hasBars */
function gaps({ timeline = [], branches, outcome }, hasBars) {
  const [dropped, resumed] = ["events_dropped", "resumed"].map((name) => timeline.find((/** @type {any} */ { event }) => event === name));
  return [dropped && note(t("eventsDropped", { n: Number(dropped.detail) })), resumed && note(t("resumedAt", { time: moment(resumed.at) })),
    !hasBars && outcome && branches.length > 0 && note(t("noTimes"))];
}

/** @param {any} transaction */
export function waterfall(transaction) {
  const model = spansOf(transaction, now());
  const { begin, end, decision, rows, locks } = model;
  const all = [...locks, ...rows.flatMap(({ spans }) => spans)];
  const scale = scaleOf([begin, end, decision ?? begin, ...all.flatMap(({ from, to }) => [from, to])]);
  const isOpen = !isFinished(transaction);
  const backdrop = () => [scale.ticks.map(({ at }) => mark(scale, "tick", at)), scale.folds.map(({ from, to }) => mark(scale, "fold", from, to)),
    decision !== undefined && mark(scale, "decided", decision)];
  const total = (/** @type {Span[]} */ spans) => spans.some(({ kind }) => kind !== "untimed") && duration(spans.reduce((sum, { from, to }) => sum + to - from, 0));
  const heading = (/** @type {string} */ name) => element("div", { class: "who" }, element("b", {}, name));
  return card("timeline", t("timeline"), element("small", {}, t("begunAt", { time: moment(begin) })),
    element("div", { class: "waterfall", role: "img", "aria-label": t("waterfallSays", { span: lengthOf({ from: begin, to: end, isOpen }) }) }, axis(scale),
      lane(heading(t("transaction")), [backdrop(), mark(scale, `bar whole${isOpen ? " open" : ""}`, begin, end),
        decision !== undefined && mark(scale, "decision", decision, decision, { title: because(word(transaction.outcome), duration(decision - begin)) })], duration(end - begin)),
      locks.length > 0 && lane(heading(t("locks")), [backdrop(), bars(scale, locks)], total(locks)),
      rows.map(({ spans }, at) => lane(nameOf(rows, at), [backdrop(), bars(scale, spans)], total(spans)))),
    gaps(transaction, all.length > 0),
    element("div", { class: "foot" }, legend(all, scale.folds.length > 0, decision !== undefined),
      disclosure("spans", t("timelineAsTable"), () => asTable(model, transaction.outcome))));
}
