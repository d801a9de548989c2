// The waits of a group that cannot know an outcome, each with the command that ends it.

import { ask } from "./api.js";
import { card, disclosure, element, finding, note } from "./dom.js";
import { english } from "./english.js";
import { list, sentences, t } from "./texts.js";
import { span } from "./time.js";

/** The others are behind a disclosure. */
const SHOWN = 3;

/** The answer of GET /v1/waits. @typedef {{ total: number, items: any[] }} Waits */

/** @param {AbortSignal} signal @returns {Promise<Waits>} */
export function read(signal) {
  return ask("v1/waits", { signal, optional: true });
}

/** @param {any} wait @returns {import("./dom.js").Tone} */
function toneOf(wait) {
  return wait.needs_attention ? "bad" : "warn";
}

/** The finding for the line of state. The oldest wait is the first. @param {Waits} [waits] */
export function briefs(waits) {
  return waits?.total ? [{ tone: toneOf(waits.items[0]), brief: t("briefUndecidable", { n: waits.total }) }] : [];
}

/** @param {any} wait */
function rowOf(wait) {
  const name = wait.xid || wait.participant;
  const why = /** @type {import("./texts.js").Key} */ (`wait_${wait.cause}`);
  const places = wait.branches.map((/** @type {any} */ { participant, branch }) => `${participant}:${branch}`);
  return element("div", { class: "findings", "data-key": `${wait.cause} ${name}` },
    finding(toneOf(wait), name, sentences(t("hasWaited", { name, span: span(Math.max(1000, wait.age_ms)) }),
      places.length > 0 && t("waitBranches", { n: places.length, names: list(places) }), Object.hasOwn(english, why) ? t(why) : wait.detail)),
    element("pre", {}, wait.command));
}

/** @param {Waits} [waits] */
export function cardOf({ total, items } = { total: 0, items: [] }) {
  const more = (/** @type {number} */ shown) => t("moreWaiters", { n: total - shown });
  return total > 0 && card("undecidable", t("undecidableTitle"), null, items.slice(0, SHOWN).map(rowOf),
    total > SHOWN && disclosure("undecidable", more(SHOWN), () =>
      element("div", { class: "findings" }, items.slice(SHOWN).map(rowOf), total > items.length && note(more(items.length)))));
}
