// What waits, grouped by cause, and the line of state above it. Functions of the API's documents alone.

import { sentence } from "./sentence.js";
import { because, list, t } from "./texts.js";
import { clock, now, since, span } from "./time.js";

/** @typedef {import("./dom.js").Tone} Tone */
/**
 * @typedef {object} Cause
 * @property {string} cause as the API names it
 * @property {string} [participant]
 * @property {boolean} [paused] the participant is paused
 * @property {Tone} tone
 * @property {string} title
 * @property {string} [detail]
 * @property {number} count of all transactions
 * @property {string} [since] the begin of the oldest
 * @property {any[]} oldest a few transactions
 */

/** @type {Tone[]} */
const WORST_FIRST = ["bad", "warn", "busy", "idle", "good"];

/** @param {{ tone: Tone }} a @param {{ tone: Tone }} b */
function bySeverity(a, b) {
  return WORST_FIRST.indexOf(a.tone) - WORST_FIRST.indexOf(b.tone);
}

/**
 * A participant that failed and is not called any more may be back long since: its state is "failed_last".
 * @param {any} [health] @returns {{ tone: Tone, state: string }}
 */
function conditionOf({ state = "unused", waiting = 0, calls = 0, last_call_at = "" } = {}) {
  if (!["silent", "failing", "refusing"].includes(state)) {
    return { tone: state === "ok" ? "good" : "idle", state };
  }
  const isRecent = now() - Date.parse(last_call_at) < 60_000;
  return waiting + calls > 0 ? { tone: "warn", state } : { tone: isRecent ? "warn" : "busy", state: "failed_last" };
}

/** All states of a participant, the worst first. "ok" stands only alone. @param {any} [participant] @returns {Array<{ tone: Tone, state: string }>} */
export function statesOf({ health, paused, awaited, needs_help, is_down } = {}) {
  const called = conditionOf(health);
  /** @type {{ tone: Tone, state: string }} */
  const calls = is_down && ["good", "idle"].includes(called.tone) ? { tone: "warn", state: "silent" } : called;
  const others = [health?.lost > 0 && { tone: "bad", state: "lost" }, needs_help && { tone: "bad", state: "needs_help" },
    paused && { tone: "warn", state: "paused" }, awaited && { tone: "warn", state: "awaited" }].filter(Boolean);
  return others.length > 0 && ["good", "idle"].includes(calls.tone) ? others : [...others, calls];
}

/**
 * The participants, those in trouble first. One that refuses an undo answers its calls, so only the summary's oldest transactions reveal it.
 * One that has died without work gets no calls, so only the check reveals it.
 * @param {any[]} participants @param {any[]} [groups] `causes` of GET /v1/summary @param {{ guarantees: any[] }} [check]
 */
export function ranked(participants, groups = [], check = { guarantees: [] }) {
  const down = check.guarantees.filter(({ name }) => name === "transactions-commit").flatMap(({ findings }) => findings)
    .flatMap(({ condition, verdict: found, subjects }) => condition === "no-facts" && found !== "accepted" ? subjects : []);
  const stuck = groups.flatMap(({ oldest }) => oldest).flatMap(({ branches }) => branches).filter((branch) => branch.needs_help);
  const rank = (/** @type {any} */ one) => statesOf(statesOf(one)[0].tone === "good" ? undefined : one)[0];
  return participants.map((one) => ({ ...one, is_down: down.includes(one.name), needs_help: stuck.some(({ participant }) => participant === one.name) }))
    .sort((a, b) => bySeverity(rank(a), rank(b)) || (a.name < b.name ? -1 : 1));
}

/** @param {string} name @param {any} health @returns {{ tone: Tone, title: string, detail?: string } | null} null: its last call succeeded */
function troubleOf(name, health) {
  const { tone, state } = conditionOf(health);
  if (tone === "good" || tone === "idle") {
    return null;
  }
  const age = since(state === "failed_last" && health.last_call_at || health.since);
  return { tone, title: t(/** @type {"is_silent"} */ (`is_${state}`), { name, span: age }), detail: health.last_error };
}

/** A paused participant still gets decisions, so its calls may fail too. @param {any} [participant] */
function obstacleOf({ name, health, paused, pause_cause } = {}) {
  const trouble = troubleOf(name, health);
  if (pause_cause) {
    const detail = t(pause_cause === "lost_cluster" ? "pausedForCluster" : "pausedForCommits", { name });
    return { tone: "bad", paused, title: t("causePaused", { names: name, n: 1 }), detail };
  }
  return !paused ? trouble : {
    tone: "warn", paused, title: t("causePaused", { names: name, n: 1 }), detail: trouble ? because(trouble.title, trouble.detail) : t("causePausedDetail"),
  };
}

/** @param {any} group an item of `causes` @param {any} [participant] that it names @returns {Cause} */
function describe(group, participant) {
  const { cause, participant: name, oldest: [first] } = group;
  const said = first && sentence(first, clock);
  const detail = first && because(first.xid, said.rest || said.text);
  switch (cause) {
  case "operator":
    return { ...group, tone: "bad", title: t("causeOperator"), detail };
  case "plan":
    return { ...group, tone: "busy", title: t("causePlan"), detail: t("causePlanDetail") };
  case "participant":
    return { ...group, ...obstacleOf(participant) || { tone: "warn", title: t("causeSlow", { name }), detail }, ...first?.needs_attention && { tone: "bad" } };
  default:
    return { ...group, tone: "warn", title: cause === "locks" ? t("causeLocks") : cause, detail };
  }
}

/**
 * The most severe first, and among equals the oldest. A participant in trouble is a cause before anything has waited for long.
 * @param {any[]} groups `causes` of GET /v1/summary @param {any[]} participants with their health
 */
export function causesOf(groups, participants) {
  const early = participants.filter((one) => obstacleOf(one) && !groups.some((group) => group.participant === one.name))
    .map(({ name }) => ({ cause: "participant", participant: name, count: 0, oldest: [] }));
  const begin = (/** @type {Cause} */ cause) => cause.since ? Date.parse(cause.since) : Number.MAX_SAFE_INTEGER;
  return [...groups, ...early].map((group) => describe(group, participants.find(({ name }) => name === group.participant)))
    .sort((a, b) => bySeverity(a, b) || begin(a) - begin(b));
}

/** @param {string[]} names of participants */
function few(names) {
  return names.length > 2 ? t("someParticipants", { n: names.length }) : list(names);
}

/** The findings for the line of state, if commits or the nodes' data are lost. @param {any[]} participants @returns {Array<{ tone: Tone, brief: string }>} */
export function losses(participants) {
  const affected = participants.filter(({ health }) => health?.lost > 0);
  const n = affected.reduce((sum, { health }) => sum + health.lost, 0);
  const briefs = [...n > 0 ? [t("briefLost", { n, names: few(affected.map(({ name }) => name)) })] : [],
    ...participants.some(({ pause_cause }) => pause_cause === "lost_cluster") ? [t("briefLostCluster")] : []];
  return briefs.map((brief) => ({ tone: "bad", brief }));
}

/** @type {Record<string, import("./texts.js").Key>} */
const FLOW_BRIEFS = { "many-aborts": "briefAborts", "no-facts": "briefDown", "certificate-expires": "briefCertificate" };
/** @type {Record<string, import("./texts.js").Key>} */
const ADVICE_BRIEFS = { "flow-aborts": "briefAborts", "late-events": "briefEvents", "no-free-connections": "briefConnections" };

/**
 * The findings of the check that keep transactions or events from flowing. Those about standbys and backups would turn every trial red.
 * @param {any} check the answer of GET /v1/check @param {any[]} participants @returns {Array<{ tone: Tone, brief: string, href: string }>}
 */
export function stoppages({ guarantees = [], advice = [] } = {}, participants = []) {
  /** @type {Map<import("./texts.js").Key, string[]>} */
  const named = new Map();
  const add = (/** @type {import("./texts.js").Key} */ key, /** @type {string[]} */ subjects) => named.set(key, [...new Set([...named.get(key) || [], ...subjects])]);
  for (const { name, findings } of guarantees) {
    for (const { condition, verdict: found, subjects } of findings) {
      if (name === "transactions-commit" ? found !== "accepted" : name === "events-arrive" && found === "fails" && condition !== "lax-sql-mode") {
        add(name === "events-arrive" ? "briefEvents" : FLOW_BRIEFS[condition] || "briefTrouble", subjects);
      }
    }
  }
  for (const { condition, subjects } of advice) {
    if (ADVICE_BRIEFS[condition]) {
      add(ADVICE_BRIEFS[condition], subjects);
    }
  }
  // The check is up to 20 seconds older than the latency, so the service may have recovered.
  const isSlow = (/** @type {any} */ { name, health }) => health?.latency_ms >= 1000
    && advice.some((/** @type {any} */ { condition, subjects }) => condition === "slow-service" && subjects.includes(name));
  const slowest = participants.filter(isSlow).sort((a, b) => b.health.latency_ms - a.health.latency_ms).slice(0, 1);
  const part = (/** @type {Tone} */ tone, /** @type {string} */ brief) => ({ tone, brief, href: "#/check" });
  return [...[...named].map(([key, names]) => part(key === "briefAborts" ? "bad" : "warn", t(key, { names: few(names) }))),
    ...slowest.map(({ name, health }) => part("warn", t("briefSlow", { name, span: span(health.latency_ms) })))];
}

/**
 * The state in a few words, the worst first.
 * @param {Array<{ tone: Tone, brief?: string }>} findings about losses and the group @param {Cause[]} causes @param {number} [waiting] absent: not known
 * @returns {Array<{ tone: Tone, brief?: string, href?: string }>}
 */
export function verdict(findings, causes, waiting) {
  const isAlarm = (/** @type {{ tone: Tone }} */ { tone }) => tone === "bad" || tone === "warn";
  const parts = findings.filter((finding) => finding.brief && isAlarm(finding));
  const help = causes.find(({ cause }) => cause === "operator");
  const troubled = causes.filter((cause) => cause.participant && !cause.paused && isAlarm(cause));
  if (help) {
    parts.push({ tone: "bad", brief: t("helpCount", { n: help.count }) });
  }
  for (const [key, some] of /** @type {const} */ ([["briefTrouble", troubled], ["causePaused", causes.filter(({ paused }) => paused)]])) {
    if (some.length > 0) {
      parts.push({ tone: some[0].tone, brief: t(key, { n: some.length, names: few(some.map(({ participant = "" }) => participant)) }) });
    }
  }
  if (waiting === undefined || waiting > (help?.count || 0)) {
    parts.push({ tone: "warn", brief: waiting ? t("briefWaiting", { n: waiting }) : t("briefWaitsUnknown") });
  }
  return parts.length > 0 ? parts.sort(bySeverity) : [{ tone: "good", brief: t("allWell") }];
}
