// The first page: the group, then what waits and for whom, then what has failed and how things develop.

import { ask, askLeader, caller, follow, Problem } from "./api.js";
import { charts } from "./charts.js";
import { draw, element, finding, table } from "./dom.js";
import * as group from "./group.js";
import * as locks from "./locks.js";
import * as participants from "./participants.js";
import { t, word } from "./texts.js";
import { clock, now, since, span } from "./time.js";
import { linkTo, listed } from "./transactions.js";

const FIRST_STEPS = `concordat participant set orders --url http://127.0.0.1:8801
concordat txn submit --branch orders='{"item":"lamp"}'
concordat txn list`;

const WAITING = "waiting=true&older_than=5s";
const NEEDING_HELP = "needs_help=true";
const FAILED = "outcome=aborted&newer_than=10m";
/** @type {Array<[string, number]>} */
const RANGES = [["10m", 600_000], ["1h", 3_600_000], ["6h", 21_600_000]];

/** The last answer to a question, and the error of the last attempt if that failed. @typedef {{ value?: any, error?: Error }} Source */

/** @param {string} name @param {string} title @param {...any} content */
function section(name, title, ...content) {
  return element("section", { "aria-labelledby": `${name}-title`, "data-key": name }, element("h2", { id: `${name}-title` }, title), content);
}

/** Old values are left out: they would claim what is not known any more. @param {Source} source @param {(value: any) => any} show */
function shown({ value, error }, show) {
  return error ? element("p", { class: "none" }, t("cannotRead", { why: error.message })) : value && show(value);
}

/** @param {any} page @param {string} query */
function listWithLink(page, query) {
  return page.transactions.length > 0
    && element("div", { "data-key": query }, listed(page.transactions), element("p", {}, element("a", { href: `#/transactions?${query}` }, t("showAll"))));
}

/** @param {Source} source */
function aboutGroup({ value, error }) {
  if (!error) {
    return [group.told(value), element("p", { class: "nodes" }, value.nodes.map((/** @type {any} */ node) =>
      element("a", { href: "#/group" }, `${t("nodeId", { id: node.id })} `, group.stateOf(node))))];
  }
  const others = value?.nodes.filter((/** @type {any} */ node) => node.api_url && node.api_url !== location.origin) || [];
  return [finding(error instanceof Problem && error.status === 403 ? "idle" : "bad", "unknown", t("groupUnknown", { why: error.message })),
    others.length > 0 && element("p", { class: "nodes" }, t("tryOthers"), others.map(group.consoleOf))];
}

/** @param {any} participant */
function aboutParticipant({ name, health }) {
  const what = t(/** @type {"is_silent"} */ (`is_${health.state}`), { name, span: since(health.since) });
  return finding("bad", `${name} ${health.state}`, t("period", { text: health.last_error ? t("cause", { what, why: health.last_error }) : what }), " ",
    health.waiting > 0 && element("a", { href: participants.waitingFor(name) }, t("waitForIt", { n: health.waiting })));
}

/** @param {Record<string, Source>} sources */
function aboutWaiting({ people, help, waiting }) {
  return [
    element("div", {}, !people.error && people.value?.filter(participants.isInTrouble).map(aboutParticipant)),
    !help.error && help.value?.unfinished > 0
      && [finding("bad", "help", t("helpCount", { n: help.value.unfinished })), listWithLink(help.value, NEEDING_HELP)],
    shown(waiting, (page) => [
      page.stale && finding("bad", "stale", t("stale")),
      page.unfinished > 0 ? finding("bad", "waiting", t("waitCount", { n: page.unfinished })) : !page.stale && finding("good", "waiting", t("nothingWaits")),
      listWithLink({ transactions: page.transactions.filter((/** @type {any} */ one) =>
        help.error || !help.value?.transactions.some((/** @type {any} */ other) => other.xid === one.xid)) }, WAITING)]),
  ];
}

/** Decisions as they happen. @param {import("./main.js").Life} live */
function flowing(live) {
  const lines = element("ol", { class: "flowing", "data-none": t("noDecisions") });
  const add = (/** @type {any[]} */ ...what) => {
    if (getSelection()?.type !== "Range" || !getSelection()?.containsNode(lines, true)) {
      lines.prepend(element("li", {}, what));
      [...lines.children].slice(12).forEach((one) => one.remove());
    }
  };
  live.every(1000, async () => {
    const watched = live.watched();
    await follow(5, watched, (event) => {
      if (event.event === "decided") {
        add(`${clock(now())} `, linkTo(event.xid), ` ${word(event.outcome)}`);
      } else if (event.event === "skipped") {
        add(element("span", { class: "none" }, t("moreEvents", { n: event.count })));
      }
    }).catch((error) => {
      const why = t("noEvents", { why: error.message });
      if (!watched.aborted && lines.firstChild?.textContent !== why) {
        add(why);
      }
    });
  });
  return section("flowing", t("flowing"), lines);
}

/** Each part is read on its own, so that one that cannot be read hides no other. @param {any} place @param {import("./main.js").Life} live */
export async function show(place, live) {
  const { signal } = live;
  let range = "1h";
  const list = (/** @type {string} */ query, /** @type {number} */ limit) => () => askLeader(`v1/transactions?order=newest&limit=${limit}&${query}`, signal);
  /** @type {Record<string, () => Promise<any>>} */
  const questions = {
    cluster: () => group.read(signal), waiting: list(WAITING, 10), help: list(NEEDING_HELP, 10), people: () => participants.read(signal),
    failed: list(FAILED, 5), history: () => askLeader(`v1/history?range=${range}`, signal), contended: () => ask("v1/locks?contended=true&limit=10", { signal }),
  };
  /** @type {Record<string, Source>} */
  const sources = Object.fromEntries(Object.keys(questions).map((name) => [name, {}]));
  const choice = () => element("label", { class: "range" }, t("range"), element("select", { change: (/** @type {any} */ event) => {
    range = event.target.value;
    read("history");
  } }, RANGES.map(([name, length]) => element("option", { value: name, selected: name === "1h" }, t("lastSpan", { span: span(length) })))));
  const waits = () => section("waiting", t("waitingTitle"), aboutWaiting(sources));
  const people = () => section("participants", t("participants"), shown(sources.people, (all) => all.length > 0
    ? table(t("participants"), participants.columns(), all.map(participants.rowOf)) : [element("p", {}, t("firstSteps")), element("pre", {}, FIRST_STEPS)]));
  /** The parts of the page in their order, with the sources that each shows. @type {Array<[string[], () => any]>} */
  const parts = [
    [["cluster"], () => section("group", t("group"), aboutGroup(sources.cluster))],
    [["people", "help", "waiting"], waits],
    [["contended"], () => !sources.contended.error && sources.contended.value?.locks.length > 0
      && section("locks", t("contended"), locks.listed(sources.contended.value.locks))],
    [["history"], () => section("trend", t("overTime"), choice(), shown(sources.history, charts))],
    [["failed"], () => section("failed", t("failedLately"), shown(sources.failed, (page) => listWithLink(page, FAILED)
      || element("p", { class: "none" }, t(page.stale ? "stale" : "noneFailed"))))],
    [["people"], people],
  ];
  const places = parts.map(() => element("div", {}));
  const read = async (/** @type {string} */ name) => {
    sources[name] = await questions[name]().then((value) => ({ value }), (error) => ({ value: sources[name].value, error }));
    parts.forEach(([shows, content], at) => shows.includes(name) && draw(places[at], content()));
  };
  const first = Object.keys(questions).map(read);
  await first[0];
  if (signal.aborted || (sources.cluster.error && !caller.name)) {
    throw sources.cluster.error;
  }
  place.replaceChildren(element("h1", { class: "unseen" }, t("overview")), ...places);
  Object.keys(questions).forEach((name, at) => {
    let asked = false;
    live.every(name === "history" ? 5000 : 2000, () => asked ? read(name) : first[at].then(() => { asked = true; }));
  });
  await Promise.all(first); // the stream keeps one of the browser's six connections
  if (!signal.aborted) {
    place.append(flowing(live));
  }
}
