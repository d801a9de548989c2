// Commits that a participant has lost, and the rechecks that find them.

import { ask } from "./api.js";
import { button } from "./act.js";
import { disclosure, element, icon, note, table, when } from "./dom.js";
import { because, sentences, t } from "./texts.js";
import { moment } from "./time.js";
import { linkTo } from "./transactions.js";

const LISTED = 200;
/** A report may have 10,000 entries, so a finished one is kept for so many milliseconds. */
const KEPT = 20_000;

/** The last reading for each participant that has lost commits or was rechecked in this tab. @type {Map<string, { at: number, report?: any, error?: Error }>} */
const readings = new Map();

/** @param {string} name */
function pathOf(name) {
  return `v1/participants/${name}/recheck`;
}

/** @param {any} participant @param {AbortSignal} signal */
async function readOne({ name, health }, signal) {
  const reading = readings.get(name) || { at: 0 };
  const before = reading.report;
  if (before?.state === "finished" && before.lost_count === (health?.lost || 0) && Math.abs(Date.now() - reading.at) < KEPT) {
    return;
  }
  readings.set(name, reading);
  Object.assign(reading, await ask(pathOf(name), { signal, optional: true })
    .then((report) => ({ at: Date.now(), report, error: undefined }), (error) => signal.aborted ? {} : { at: 0, error }));
  // A report that vanishes keeps its place: a change of leader must not look like a repair.
  if (!before && reading.report?.state === "none" && readings.get(name) === reading) {
    readings.delete(name);
  }
}

/** @param {any} participant */
function isShown({ name, health }) {
  return health?.lost > 0 || readings.has(name);
}

/** Reads the reports that cards() shows. It never fails. @param {any[]} participants @param {AbortSignal} signal */
export async function read(participants, signal) {
  await Promise.all(participants.filter(isShown).map((participant) => readOne(participant, signal)));
}

/** The button that starts a recheck. A plain service keeps no outcomes to check. @param {any} participant */
export function starting({ name, plain }) {
  return !plain && button({
    name: t("recheckName", { name }), path: pathOf(name), method: "POST", body: (reason) => ({ reason }), does: t("recheckDoes"),
    done: () => readings.set(name, { ...readings.get(name), at: 0 }),
  }, t("recheck"));
}

/** @param {string} name */
function clearing(name) {
  return button({ name: t("clearName", { name }), path: pathOf(name), method: "DELETE", reason: "query", does: t("clearDoes"), done: () => readings.delete(name) }, t("clear"));
}

/** @param {any} report */
function progressOf({ state, checked, remaining, complete_since, last_error, reaches_back, repaired_count }) {
  return state === "none" ? t("recheckGoneWhy") : sentences(
    state === "running" ? t("recheckRuns", { n: remaining }) : t("recheckEnded"), t("recheckCount", { n: checked }),
    t("recheckCovers", { time: moment(complete_since) }), reaches_back === false && t("recheckShort"),
    repaired_count > 0 && t("recheckRepaired", { n: repaired_count }), last_error && t("period", { text: because(t("lastError"), last_error) }));
}

/** @param {string} name @param {{ lost: any[], lost_count: number }} report */
function listed(name, { lost, lost_count: n }) {
  return [table(t("lostList"), [t("transaction"), t("branch"), t("decidedAt")],
    lost.slice(0, LISTED).map(({ xid, branch, step, undo, decided_at }) => [linkTo(xid), undo ? t("undoOf", { step }) : step || branch, when(decided_at)])),
  note(sentences(n > LISTED && t("firstOnly", { n: LISTED }), t("lostRepair")), " ", element("code", {}, `concordat participant repaired ${name} XID --yes --reason TEXT`))];
}

/** @param {string} name @param {number} n lost commits @param {any} [report] @returns {[import("./dom.js").Tone, string]} */
function headline(name, n, { state, reaches_back, repaired_count } = {}) {
  if (n > 0) {
    return ["bad", t("lostCount", { name, n })];
  }
  if (state === "finished") {
    return reaches_back === false ? ["warn", t("maybeLost", { name })] : ["good", repaired_count > 0 ? t("allRepaired", { name }) : t("noneLost", { name })];
  }
  return state === "none" ? ["warn", t("recheckGone", { name })] : ["busy", t("recheckOf", { name })];
}

/** A card for each participant with lost commits or a recheck. @param {any[]} participants */
export function cards(participants) {
  return participants.filter(isShown).map((participant) => {
    const { name, health } = participant;
    const { report, error } = readings.get(name) || {};
    const [tone, title] = headline(name, Math.max(health?.lost || 0, report?.lost_count || 0), report);
    return element("section", { class: `card recheck ${tone}`, "aria-label": t("recheckOf", { name }), "data-key": `recheck ${name}` },
      element("div", { class: "head" }, element("h2", { class: "sentence" }, icon(tone), title), element("p", { class: "buttons" }, starting(participant), clearing(name))),
      element("p", {}, sentences(tone === "bad" && t("lostAdvice"), error ? t("cannotRead", { why: error.message }) : report && progressOf(report))),
      report?.lost.length > 0 && disclosure(`lost ${name}`, t("lostList"), () => listed(name, report)));
  });
}
