// Which guarantees hold. The leader judges, and writes causes and remedies in English.

import { ask } from "./api.js";
import { asking, badge, draw, element, finding, note, table } from "./dom.js";
import { because, t, word } from "./texts.js";
import { moment } from "./time.js";

/** A check asks every service, so the pages repeat it rarely. */
export const CHECK_INTERVAL = 20_000;

/** @type {Record<string, import("./dom.js").Tone>} */
const TONES = { holds: "good", accepted: "idle", advice: "warn", unknown: "warn", fails: "bad" };

/** @param {any} one */
function explained({ condition, verdict, subjects, cause, remedy }) {
  return finding(TONES[verdict] || "warn", `${condition} ${cause}`, element("code", {}, condition), " ",
    element("span", { lang: "en" }, subjects.length > 0 ? `${subjects.join(", ")}: ${cause}` : cause),
    verdict !== "accepted" && [element("br"), because(t("remedy"), remedy)]);
}

/** A silent service makes most guarantees unknown, and is explained once, and again in the row that the banner shows. @param {any} guarantee @param {Set<string>} seen */
function rowOf({ name, verdict, detail, findings }, seen) {
  const fresh = findings.filter((/** @type {any} */ one) => name === "transactions-commit" || !seen.has(JSON.stringify(one)));
  fresh.forEach((/** @type {any} */ one) => seen.add(JSON.stringify(one)));
  return [element("b", {}, word(name.replaceAll("-", "_"))), badge(TONES[verdict] || "warn", word(verdict)),
    findings.length > 0 ? element("div", { class: "findings" }, fresh.map(explained), fresh.length < findings.length && note(t("seeAbove"))) : element("span", { lang: "en" }, detail)];
}

/** @param {any} place @param {import("./main.js").Life} live */
export async function show(place, live) {
  const result = element("div", {}, note(t("checking")));
  const read = async () => {
    const { guarantees, advice = [], checked_at: at } = await ask("v1/check", { signal: live.signal });
    const seen = new Set();
    draw(result, table(t("check"), [t("guarantee"), t("state"), t("findings")], guarantees.map((/** @type {any} */ one) => rowOf(one, seen))),
      advice.length > 0 && [element("h2", {}, t("checkAdvice")),
        element("div", { class: "findings" }, advice.map((/** @type {any} */ one) => explained({ ...one, verdict: "advice" })))],
      note(t("checkedAt", { time: moment(at) }), " ", element("code", {}, "concordat check")));
  };
  place.replaceChildren(element("h1", {}, t("check")), result, element("p", {}, asking(t("checkAgain"), read)));
  await live.every(CHECK_INTERVAL, read);
}
