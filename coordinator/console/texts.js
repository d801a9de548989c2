// The texts of the page in the chosen language. Each language has one table, with the same keys.

import { chinese } from "./chinese.js";
import { english } from "./english.js";

/** @typedef {keyof typeof english} Key */

const TABLES = { en: english, zh: chinese };

/** @type {{ code: keyof typeof TABLES }} */
export const language = { code: "en" };

/** Chooses the first language that has a table. @param {readonly (string | null)[]} wishes tags such as "zh-CN" */
export function speak(wishes) {
  const code = wishes.map((wish) => wish?.toLowerCase().split("-")[0]).find((wish) => wish === "en" || wish === "zh");
  language.code = code === "zh" ? "zh" : "en";
}

/**
 * A text with its {placeholders} filled in. An entry with two texts has the singular and the plural for `n`.
 * @param {Key} key @param {Record<string, string | number>} [values]
 */
export function t(key, values = {}) {
  const entry = TABLES[language.code][key];
  return (typeof entry === "string" ? entry : entry[values.n === 1 ? 0 : 1]).replace(/\{(\w+)\}/g, (_, name) => name === "n" ? count(values.n) : String(values[name]));
}

/** "100,000". @param {string | number} n */
export function count(n) {
  return Number.isInteger(n) ? String(n).replace(/\B(?=(\d{3})+$)/g, ",") : String(n);
}

/** Translates a word of the API. A word of a later version stays as it is. @param {string} name */
export function word(name) {
  return Object.hasOwn(english, `word_${name}`) ? t(/** @type {Key} */ (`word_${name}`)) : name;
}

/** "a, b and c". @param {Array<string | number>} names @param {"and" | "or"} [joint] */
export function list(names, joint = "and") {
  const each = [...new Set(names)];
  return each.length < 2 ? each.join("") : t(joint, { first: each.slice(0, -1).join(t("comma")), last: each[each.length - 1] });
}

/** @param {string} what @param {string} [why] */
export function because(what, why) {
  return why ? t("cause", { what, why }) : what;
}

/** A flag, or a character with its accents, its skin tone and what is joined to it. */
const CHARACTER = /\p{RI}{2}|.(?:\p{M}|\p{EMod}|\u200d.)*/gsu;

/** @param {string} text @param {number} length */
export function shorten(text, length) {
  return text.length > length ? `${text.slice(0, [...text.slice(0, length + 4).matchAll(CHARACTER)].findLast(({ index }) => index <= length)?.index)}…` : text;
}

/** Joins the sentences that are not empty. @param {...(string | false | undefined)} parts */
export function sentences(...parts) {
  return parts.filter(Boolean).join(t("space"));
}
