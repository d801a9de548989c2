// The registered participants, and whether they answer.

import { ask, askLeader } from "./api.js";
import { button } from "./act.js";
import { ranked, statesOf } from "./causes.js";
import { CHECK_INTERVAL } from "./check.js";
import { badge, card, draw, element, note, table } from "./dom.js";
import { map } from "./map.js";
import * as rechecks from "./rechecks.js";
import { count, t, word } from "./texts.js";
import { since, span } from "./time.js";

/** @param {AbortSignal} signal @returns {Promise<any[]>} */
export async function read(signal) {
  const { participants } = await ask("v1/participants?health=true", { signal });
  return participants;
}

/** The address of the list of transactions that wait for it. @param {string} name */
export function waitingFor(name) {
  return `#/transactions?waiting=true&participant=${encodeURIComponent(name)}`;
}

/** The address of what waits for it; if nothing does, of its newest transactions. @param {any} participant */
export function listOf({ name, health }) {
  return health?.waiting > 0 ? waitingFor(name) : `#/transactions?participant=${encodeURIComponent(name)}`;
}

/** The button that pauses a participant, or resumes a paused one. @param {any} participant */
export function pausing({ name, paused }) {
  const verb = paused ? "resume" : "pause";
  return button({ name: t(`${verb}Name`, { name }), path: `v1/participants/${name}/${verb}`, method: "POST", body: (reason) => ({ reason }), does: t(`${verb}Does`) }, t(verb));
}

/** @param {any} participant */
function rowOf(participant) {
  const { name, base_url, health = { calls: 0, waiting: 0 } } = participant;
  const states = statesOf(participant);
  const isAboutCalls = states.some(({ state }) => state === health.state || state === "failed_last");
  return [element("a", { href: listOf(participant) }, name), element("span", { class: "chips" }, states.map(({ tone, state }) => badge(tone, word(state)))),
    isAboutCalls && health.since && element("span", { class: "age" }, since(health.since)),
    count(health.calls), count(health.waiting), health.latency_ms !== undefined && span(health.latency_ms),
    health.state !== "ok" && health.last_error, element("div", { class: "address" }, base_url),
    element("span", { class: "buttons" }, pausing(participant), rechecks.starting(participant), define(participant),
      button({ name: t("removeName", { name }), path: `v1/participants/${name}`, method: "DELETE", reason: "query", does: t("removeDoes") }, t("remove")))];
}

/** Shows who fills each service, while transactions wait for their turn or abort. @param {any[]} participants */
function flowsOf(participants) {
  const rows = participants.flatMap(({ name, health }) => (health?.flows || []).map((/** @type {any} */ flow) =>
    [name, flow.caller, flow.participants.join(", "), `${flow.protocol}, ${flow.timeout}`, count(flow.running), count(flow.waiting), count(flow.aborts)]));
  const isInTrouble = participants.some(({ health }) => health?.flows?.some((/** @type {any} */ flow) => flow.waiting + flow.aborts > 0));
  return isInTrouble && card("flows", t("flows"), null, table(t("flows"),
    [t("participant"), t("flowCaller"), t("flowParticipants"), t("flowKind"), t("flowRunning"), t("waitingColumn"), t("flowAborts")], rows));
}

/** PUT resets what it omits, so the other settings are sent as the leader has them at that moment. @param {any} [stored] */
function define(stored = {}) {
  const { name = "", base_url = "" } = stored;
  return button({
    name: name ? t("editName", { name }) : t("register"), path: `v1/participants/${name || "{name}"}`, method: "PUT", reason: "none", does: t("registerDoes"),
    ...!name && { headers: { "If-None-Match": "*" }, explain: ({ status }) => status === 412 && t("exists") },
    fields: [...name ? [] : [{ name: "name", label: t("name") }], { name: "base_url", label: t("baseUrl"), value: base_url }],
    before: async () => { stored = name ? await ask(`v1/participants/${name}?health=true`, { optional: true }) : stored; },
    body: (_, fields) => {
      const { tls_name, call_timeout, max_concurrent_calls, plain } = stored;
      return { base_url: fields.base_url, tls_name, call_timeout, max_concurrent_calls, plain };
    },
  }, name ? t("edit") : undefined);
}

/** @param {any} place @param {import("./main.js").Life} live */
export async function show(place, live) {
  /** @type {any} */
  let check;
  // A dead service must not pass for healthy at first, nor a slow one delay the page for long.
  await new Promise((resolve) => {
    setTimeout(resolve, 200);
    live.every(CHECK_INTERVAL, async () => {
      check = await ask("v1/check", { signal: live.signal, optional: true }).catch(() => undefined);
      resolve(null);
    });
  });
  await live.every(2000, async () => {
    const [registered, { traffic, causes, error }] = await Promise.all([read(live.signal), askLeader("v1/summary?traffic=true", live.signal).catch((failure) => ({ error: failure }))]);
    const all = ranked(registered, causes, check);
    await rechecks.read(all, live.signal);
    live.signal.throwIfAborted();
    draw(place, element("div", { class: "title" }, element("h1", {}, t("participants")), element("p", { class: "buttons" }, define())),
      rechecks.cards(all),
      all.length > 0 && (traffic ? map(traffic, all, listOf) : card("map", t("map"), null, note(t("cannotRead", { why: error.message })))),
      table(t("participants"), [t("participant"), t("state"), t("for"), t("calls"), t("waitingColumn"), t("latencyColumn"), t("lastError"), t("address"), t("actions")],
        all.map(rowOf), t("noParticipants")),
      flowsOf(all));
  });
}
