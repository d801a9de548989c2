// The first page, on one screen: a line of state, the group, the charts, and what waits.

import { ask, askLeader, caller, follow, Problem } from "./api.js";
import { causesOf, losses, ranked, statesOf, stoppages, verdict } from "./causes.js";
import { charts } from "./charts.js";
import { CHECK_INTERVAL } from "./check.js";
import { badge, card, draw, element, finding, icon, note } from "./dom.js";
import * as group from "./group.js";
import { findings } from "./health.js";
import * as participants from "./participants.js";
import * as rechecks from "./rechecks.js";
import { whyAborted } from "./sentence.js";
import { sentences, shorten, t, word } from "./texts.js";
import { clock, now, since, span } from "./time.js";
import { linkTo } from "./transactions.js";
import * as undecidable from "./undecidable.js";
import { causeRows } from "./waiting.js";

const FIRST_STEPS = `concordat participant set orders --url http://127.0.0.1:8801
concordat txn submit --branch orders='{"item":"lamp"}'
concordat txn list`;

// More would not fit one screen.
const PARTICIPANTS = 10;
const ABORTS = 3;
/** Milliseconds that the first drawing waits for further answers. Each partial page costs a layout and a frame. */
const GATHER = 100;
/** @type {Record<string, number>} */
const INTERVALS = { history: 5000, check: CHECK_INTERVAL };
/** @type {Array<[string, number]>} */
const RANGES = [["10m", 600_000], ["1h", 3_600_000], ["6h", 21_600_000]];

/** The last answer to a question, and the error of the last attempt if that failed. @typedef {{ value?: any, error?: Error }} Source */

/** Old values are left out: they would claim what is not known any more. @param {Source} source @param {(value: any) => any} show */
function shown({ value, error }, show) {
  return error ? note(t("cannotRead", { why: error.message })) : value && show(value);
}

/** @param {Source} source */
function current({ value, error }) {
  return error ? undefined : value;
}

/** A role that may not see the group is no alarm. @param {Error} error @returns {import("./dom.js").Tone} */
function toneOfFailure(error) {
  return error instanceof Problem && error.status === 403 ? "idle" : "bad";
}

/** @param {Source} source */
function aboutGroup({ value, error }) {
  if (!error) {
    return [element("ul", { class: "nodes plain" }, value.nodes.map((/** @type {any} */ node) =>
      element("li", {}, element("b", {}, t("nodeId", { id: node.id })), group.stateOf(node), element("small", {}, group.spaceOf(node))))), group.told(value)];
  }
  const others = value?.nodes.filter((/** @type {any} */ node) => node.api_url && node.api_url !== location.origin) || [];
  return [finding(toneOfFailure(error), "unknown", t("groupUnknown", { why: error.message })),
    others.length > 0 && element("p", { class: "chips" }, t("tryOthers"), others.map(group.consoleOf))];
}

/** @param {Record<string, Source>} sources */
function causesIn({ summary, people }) {
  return causesOf(current(summary)?.causes || [], current(people) || []);
}

/** The last check is older than the other answers. It counts only while the leader that made it answers. @param {Record<string, Source>} sources */
function checkIn({ check, cluster, people }) {
  return people.error || cluster.value?.stale ? undefined : current(check);
}

/** @param {Record<string, Source>} sources */
function lineOfState(sources) {
  const { cluster, summary, people, waits, check } = sources;
  const pending = element("p", { class: "verdict idle" }, "…");
  if (!summary.value && !summary.error) {
    return pending;
  }
  const ofGroup = cluster.error ? [{ tone: toneOfFailure(cluster.error), brief: t("briefUnknown") }] : findings(cluster.value, now());
  const counted = current(summary)?.waiting;
  const waiting = counted === 0 && waits.error ? undefined : counted;
  const parts = verdict([...losses(people.value || []), ...ofGroup, ...undecidable.briefs(current(waits)), ...stoppages(checkIn(sources), current(people))],
    causesIn(sources), waiting);
  if (parts[0].tone === "good" && [people, waits, check].some(({ value, error }) => !value && !error)) {
    return pending; // a participant may have lost commits, or a branch may wait
  }
  if (parts[0].tone === "good" && (cluster.error || people.error || check.error)) {
    parts[0] = { tone: "idle", brief: t("nothingWaits") }; // green would claim more than is known
  }
  return element("p", { class: `verdict ${parts[0].tone}` },
    parts.map(({ tone, brief, href }) => [element("span", {}, icon(tone), href ? element("a", { href }, brief) : brief), " "]));
}

/** @param {Record<string, Source>} sources */
function aboutWaiting(sources) {
  const hasUndecidable = current(sources.waits)?.total > 0;
  if (hasUndecidable && current(sources.summary)?.waiting === 0 && causesIn(sources).length === 0 && !current(sources.contended)?.locks.length) {
    return null;
  }
  if (current(sources.people)?.length === 0 && current(sources.summary)?.unfinished === 0 && !current(sources.contended)?.locks.length) {
    return card("first", t("firstSteps"), null, element("pre", {}, FIRST_STEPS));
  }
  const { waiting, counted_at: at } = current(sources.summary) || {};
  const total = sentences(waiting > 0 && t("waitCount", { n: waiting }), now() - Date.parse(at) > 3000 && t("countedAt", { time: clock(at) }));
  return card("waiting", t("waitingTitle"), element("small", {}, total),
    shown(sources.summary, ({ unfinished }) => waiting === undefined
      ? finding("warn", "stale", t("stale"), " ", element("a", { href: "#/transactions?unfinished=true" }, t("unfinishedCount", { n: unfinished })))
      : waiting === 0 && !hasUndecidable && finding("good", "waiting", t("nothingWaits"))),
    causeRows(causesIn(sources), current(sources.contended)));
}

/** @param {any[]} all those in trouble first */
function aboutParticipants(all) {
  if (all.length === 0) {
    return note(t("noParticipants"));
  }
  return element("p", { class: "chips" }, all.slice(0, PARTICIPANTS).map((one) => {
    const [{ tone, state }] = statesOf(one);
    return element("a", { class: "tag", href: participants.listOf(one), title: word(state) }, icon(tone), one.name);
  }), all.length > PARTICIPANTS && element("small", {}, t("moreWaiters", { n: all.length - PARTICIPANTS })));
}

/** @param {{ aborts: any[] }} summary */
function aboutAborts({ aborts }) {
  return aborts.length === 0 ? note(t("noneFailed")) : element("ul", { class: "aborts plain" }, aborts.slice(0, ABORTS).map((one) =>
    element("li", { "data-key": one.xid }, linkTo(one.xid, 24), " ", element("small", {}, t("ago", { span: since(one.decided_at) })), " ",
      element("small", { class: "brief" }, shorten(whyAborted(one), 48)))));
}

/** Decisions as they happen. The node sends them only while the list is open. @param {import("./main.js").Life} live */
function flowing(live) {
  const lines = element("ol", { class: "flowing plain", "data-none": t("noDecisions") });
  const details = element("details", { class: "card" }, element("summary", {}, t("flowing")), lines);
  const add = (/** @type {any[]} */ ...what) => {
    if (getSelection()?.type !== "Range" || !getSelection()?.containsNode(lines, true)) {
      lines.prepend(element("li", {}, what));
      [...lines.children].slice(12).forEach((one) => one.remove());
    }
  };
  live.every(1000, async () => {
    if (!details.open) {
      return;
    }
    const closed = new AbortController();
    details.ontoggle = () => details.open || closed.abort();
    const watched = AbortSignal.any([live.watched(), closed.signal]);
    await follow(5, watched, (event) => {
      if (event.event === "decided") {
        add(element("small", {}, clock(now())), badge(event.outcome === "committed" ? "good" : "idle", word(event.outcome)), linkTo(event.xid));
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
  return details;
}

/** Each part is read on its own, so that one that cannot be read hides no other. @param {any} place @param {import("./main.js").Life} live */
export async function show(place, live) {
  const { signal } = live;
  let range = "1h";
  /** @type {Record<string, () => Promise<any>>} */
  const questions = {
    cluster: () => group.read(signal), summary: () => askLeader("v1/summary", signal), people: () => participants.read(signal),
    history: () => askLeader(`v1/history?range=${range}`, signal), contended: () => ask("v1/locks?contended=true&limit=10", { signal }),
    waits: () => undecidable.read(signal), check: () => ask("v1/check", { signal, optional: true }),
  };
  /** @type {Record<string, Source>} */
  const sources = Object.fromEntries(Object.keys(questions).map((name) => [name, {}]));
  const choice = () => element("label", { class: "range" }, element("span", { class: "unseen" }, t("range")), element("select", { change: (/** @type {any} */ event) => {
    range = event.target.value;
    read("history");
  } }, RANGES.map(([name, length]) => element("option", { value: name, selected: name === "1h" }, t("lastSpan", { span: span(length) })))));
  const more = (/** @type {string} */ page, /** @type {string} */ label) => element("a", { href: `#/${page}` }, label);
  /** The parts of the page, with the sources that each shows. @type {Array<[string[], () => any]>} */
  const parts = [
    [["cluster", "summary", "people", "waits", "check"], () => lineOfState(sources)],
    [["people", "reports", "waits"], () => [rechecks.cards(sources.people.value || []), undecidable.cardOf(current(sources.waits))]],
    [["history", "summary"], () => card("trend", t("overTime"), choice(), shown(sources.history, (history) => charts(history, current(sources.summary)?.waiting)))],
    [["summary", "people", "contended", "waits"], () => aboutWaiting(sources)],
    [["cluster"], () => card("group", t("group"), more("group", t("manage")), aboutGroup(sources.cluster))],
    [["people", "summary", "check"], () => card("participants", t("participants"), more("participants", t("map")),
      shown(sources.people, (all) => aboutParticipants(ranked(all, current(sources.summary)?.causes, checkIn(sources)))))],
    [["summary"], () => card("failed", t("failedLately"), more("transactions?outcome=aborted", t("showAll")), shown(sources.summary, aboutAborts))],
  ];
  const places = parts.map(() => element("div", {}));
  const redraw = (/** @type {string} */ name) => parts.forEach(([shows, content], at) => places[at].isConnected && shows.includes(name) && draw(places[at], content()));
  const read = async (/** @type {string} */ name) => {
    sources[name] = await questions[name]().then((value) => ({ value }), (error) => ({ value: sources[name].value, error }));
    redraw(name);
    if (name === "people") {
      await rechecks.read(current(sources.people) || [], signal);
      redraw("reports");
    }
  };
  const first = Object.keys(questions).map(read);
  await first[0];
  await Promise.race([Promise.all(first), new Promise((resolve) => setTimeout(resolve, GATHER))]);
  if (signal.aborted || (sources.cluster.error && !caller.name)) {
    throw sources.cluster.error;
  }
  parts.forEach(([, content], at) => draw(places[at], content()));
  const [state, lost, trend, waits, ...side] = places;
  place.replaceChildren(element("h1", { class: "unseen" }, t("overview")), state, lost,
    element("div", { class: "overview" }, element("div", {}, waits, trend, flowing(live)), element("div", {}, side)));
  Object.keys(questions).forEach((name, at) => {
    let asked = false;
    live.every(INTERVALS[name] || 2000, () => asked ? read(name) : first[at].then(() => { asked = true; }));
  });
}
