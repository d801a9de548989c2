// The map of the participants: which ones work together, with rate, aborts and what waits.

import { statesOf } from "./causes.js";
import { card, disclosure, element, icon, note, table } from "./dom.js";
import { islands } from "./layout.js";
import { count, list, t, word } from "./texts.js";
import { span } from "./time.js";
import { percent, rate } from "./trend.js";

/** @typedef {import("./layout.js").Link} Link */
/** @typedef {import("./layout.js").Place} Place */

// A cell of the grid in the units of the drawing. console.css gives a participant the same share of its cell.
const WIDTH = 300;
const HEIGHT = 80;
const BOX = 0.78 * WIDTH;
const KINDS = /** @type {const} */ (["calls", "then", "with"]);

/** @param {Link["kind"]} kind @param {string} d @param {number[]} end x, y and the direction there @param {string} [tone] @param {number} [share] of the busiest link */
function line(kind, d, [x, y, direction], tone = "", share = 0) {
  return [element("path", { class: `link ${kind} ${tone}`, d, vars: { share: share.toFixed(1) } }),
    kind !== "with" && element("path", { class: `arrow ${tone}`, d: `M${x + direction} ${y}l${-9 * direction} -5v10z` })];
}

/** Within one column a link bows out to the right. @param {Place} from @param {Place} to @returns {[string, number[]]} */
function curve(from, to) {
  const [[x1, y1, out], [x2, y2, back]] = [[from, to], [to, from]].map(([own, other]) => {
    const side = other.column < own.column ? -1 : 1;
    const shift = other.column === own.column ? Math.sign(other.row - own.row) / 6 : 0;
    return [own.column * WIDTH + (side > 0 ? BOX : 0), (own.row + own.rows / 2 + shift) * HEIGHT, side];
  });
  const bend = (WIDTH - BOX) / 2;
  return [`M${x1} ${y1}C${x1 + out * bend} ${y1} ${x2 + back * (bend + 8)} ${y2} ${x2 + back * 8} ${y2}H${x2 + back}`, [x2, y2, -back]];
}

/** @param {number} transactions @param {any} traffic */
function rateOf(transactions, { period_ms }) {
  return t("perSecond", { rate: rate((1000 * transactions) / Math.max(1, period_ms)) });
}

/** @param {Place} place @param {any} traffic @param {any} participant absent: a caller that is not registered @param {string} [href] */
function box({ name, column, row, rows }, traffic, participant, href) {
  const { committed = 0, aborted = 0 } = traffic.participants.find((/** @type {any} */ one) => one.name === name) || {};
  const [{ tone, state }] = statesOf(participant);
  const waiting = participant?.health?.waiting;
  const others = (/** @type {string} */ kind) => traffic.links.flatMap((/** @type {Link} */ link) => link.from === name && link.kind === kind ? link.to : []);
  const remarks = [tone !== "good" && (participant ? word(state) : t("unregistered")), waiting > 0 && t("someWait", { n: waiting })].filter(Boolean);
  return element("div", { class: `service ${tone}`, "data-key": name, vars: { column: column + 1, row: row + 1, rows } },
    element("b", {}, icon(tone), href ? element("a", { href }, name) : name),
    committed + aborted > 0 && element("small", {}, `${rateOf(committed + aborted, traffic)} · ${t("shareAborted", { share: percent(aborted / (committed + aborted)) })}`),
    remarks.length > 0 && element("small", { class: "remark" }, remarks.map((remark, at) => [at > 0 && " · ", element("span", {}, remark)])),
    KINDS.map((kind) => others(kind).length > 0 && element("small", { class: "narrow" }, `${t(`link_${kind}`)} ${list(others(kind))}`)));
}

/** @param {any} traffic of GET /v1/summary @param {any[]} participants @param {(participant: any) => string} addressOf */
export function map(traffic, participants, addressOf) {
  /** @type {Link[]} */
  const links = traffic.links;
  const known = new Map(participants.map((one) => [one.name, one]));
  const busiest = Math.max(1, ...links.map(({ transactions }) => transactions));
  const active = [...traffic.participants, ...participants.filter(({ health }) => health?.waiting > 0)].map(({ name }) => name);
  const failing = participants.filter((one) => ["bad", "warn"].includes(statesOf(one)[0].tone)).map(({ name }) => name);
  const drawn = islands(active, links, failing).map(({ places, columns, rows }) => element("div", { class: "island", "data-key": places[0].name, vars: { columns } },
    element("svg", { "aria-hidden": "true", viewBox: `0 0 ${columns * WIDTH} ${rows * HEIGHT}`, preserveAspectRatio: "none" }, links.map((link) => {
      const [from, to] = [link.from, link.to].map((end) => places.find(({ name }) => name === end));
      return from && to && line(link.kind, ...curve(from, to), statesOf(known.get(link.to))[0].tone, link.transactions / busiest);
    })),
    places.map((place) => box(place, traffic, known.get(place.name), known.has(place.name) ? addressOf(known.get(place.name)) : undefined))));
  if (drawn.length === 0) {
    return card("map", t("map"), null, note(t("noTraffic")));
  }
  return card("map", t("map"), element("small", {}, t("trafficOf", { n: traffic.transactions, span: span(traffic.period_ms) })),
    element("div", { class: "map" }, drawn),
    links.length > 0 && element("div", { class: "foot" },
      element("ul", { class: "legend plain wide" }, KINDS.filter((kind) => links.some((link) => link.kind === kind)).map((kind) =>
        element("li", {}, element("svg", { "aria-hidden": "true", viewBox: "0 0 32 12" }, line(kind, "M0 6H29", [30, 6, 1])), t(`legend_${kind}`)))),
      disclosure("links", t("linksAsTable"), () => table(t("map"), [t("link"), t("transactions"), t("linkRate")], links.map(({ from, to, kind, transactions }) =>
        [`${from} ${KINDS.includes(kind) ? t(`link_${kind}`) : kind} ${to}`, count(transactions), rateOf(transactions, traffic)])))));
}
