// Whether things get worse: the last minutes of the history against the time before. A function of the API's document alone.

import { count, t } from "./texts.js";
import { span } from "./time.js";

/** @typedef {{ at: string, length_ms: number, committed: number, aborted: number, waiting: number, estimated?: boolean, p99_ms?: number }} Point */

const RECENT_MS = 300_000;
/** A shorter history can show a change, but not that there is none. */
const STEADY_MS = 60_000;
/** Fewer decisions than this say nothing about shares and latency. */
const ENOUGH = 5;

/** @param {number} share */
export function percent(share) {
  return `${Number((100 * share).toFixed(1))} %`;
}

/** @param {number} value in a second */
export function rate(value) {
  return value > 0 && value < 0.01 ? "<0.01" : count(Number(value.toFixed(value < 1 ? 2 : value < 10 ? 1 : 0)));
}

/** A node that did not lead at that time may have only an estimate. @param {Point} point */
export function waitingAt({ waiting, estimated }) {
  return `${estimated ? "≈" : ""}${count(waiting)}`;
}

/** @param {Point[]} points */
function totals(points) {
  const sum = (/** @type {(point: Point) => number} */ of) => points.reduce((total, point) => total + of(point), 0);
  const decided = sum((point) => point.committed + point.aborted);
  return {
    decided, waiting: points[points.length - 1].waiting, aborts: sum((point) => point.aborted) / decided,
    shown: waitingAt(points[points.length - 1]),
    latency: sum((point) => (point.p99_ms || 0) * (point.committed + point.aborted)) / decided,
  };
}

/** @param {Point[]} points oldest first @returns {{ tone: "good" | "warn" | "idle", text: string }} */
export function trend(points) {
  if (points.length < 2) {
    return { tone: "idle", text: t("tooShort") };
  }
  const end = Date.parse(points[points.length - 1].at);
  const recent = Math.min(Math.ceil(points.length / 3), points.filter((point) => end - Date.parse(point.at) < RECENT_MS).length);
  const before = totals(points.slice(0, -recent));
  const after = totals(points.slice(-recent));
  const comparable = before.decided >= ENOUGH && after.decided >= ENOUGH;
  /** What is clearly higher in `high` than in `low`. @param {typeof before} high @param {typeof before} low */
  const changes = (high, low) => [
    high.waiting > 1.1 * low.waiting && t("trendWaiting", { before: before.shown, after: after.shown }),
    comparable && high.aborts > 1.5 * low.aborts + 0.02 && t("trendAborts", { before: percent(before.aborts), after: percent(after.aborts) }),
    comparable && high.latency > 3 * low.latency + 50 && t("trendLatency", { before: span(before.latency), after: span(after.latency) }),
  ].flatMap((change) => change || []);
  const [worse, better] = [changes(after, before), changes(before, after)];
  if (worse.length > 0) {
    return { tone: "warn", text: t("worse", { what: worse.join(t("semicolon")) }) };
  }
  // In a short history `before` reaches into the last minutes, and may already hold the rise.
  const first = points.find((point) => end - Date.parse(point.at) <= RECENT_MS) ?? points[0];
  if (after.waiting > 1.1 * first.waiting && after.waiting >= before.waiting) {
    return { tone: "warn", text: t("worse", { what: t("trendWaiting", { before: waitingAt(first), after: after.shown }) }) };
  }
  const isShort = points.reduce((sum, point) => sum + point.length_ms, 0) < STEADY_MS;
  return better.length > 0 ? { tone: "good", text: t("better", { what: better.join(t("semicolon")) }) } : { tone: "idle", text: t(isShort ? "tooShort" : "steady") };
}
