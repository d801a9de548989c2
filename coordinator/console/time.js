// Times in the browser's zone or in UTC, ages by the server's clock. Without the browser's tables of languages: reading them takes longer than a page.

import { t } from "./texts.js";

const UNITS = /** @type {const} */ ([["d", 86_400_000], ["h", 3_600_000], ["min", 60_000], ["s", 1000]]);

let ahead = 0; // of the server before this browser, in milliseconds

export const zone = { utc: false };

/** @param {string | null} date the header of an answer */
export function hearClock(date) {
  const told = date ? Date.parse(date) : Number.NaN;
  if (!Number.isNaN(told) && Math.abs(told - Date.now() - ahead) > 1500) {
    ahead = told - Date.now();
  }
}

export function now() {
  return Date.now() + ahead;
}

/** Minutes by which the chosen zone is ahead of UTC at that time. @param {string | number} at */
function offsetAt(at) {
  return zone.utc ? 0 : -new Date(at).getTimezoneOffset();
}

/** "UTC", "UTC+8", "UTC-3:30". @param {string | number} at */
export function zoneAt(at) {
  const minutes = Math.abs(offsetAt(at));
  return minutes === 0 ? "UTC" : `UTC${offsetAt(at) < 0 ? "-" : "+"}${Math.floor(minutes / 60)}${minutes % 60 ? `:${minutes % 60}` : ""}`;
}

/** "2026-01-31T16:00:00" in the chosen zone, as fields of forms have it. @param {string | number} at */
export function local(at) {
  return new Date(new Date(at).getTime() + offsetAt(at) * 60_000).toISOString().slice(0, 19);
}

/** The reverse of local(), as the API wants it. @param {string} text @param {number} [later] milliseconds */
export function instant(text, later = 0) {
  return new Date(Date.parse(zone.utc ? `${text}Z` : text) + later).toISOString();
}

/** @param {string | number} at */
export function clock(at) {
  return local(at).slice(11);
}

/** "2026-01-31 16:00:00 UTC+8". @param {string | number} at */
export function moment(at) {
  return `${local(at).replace("T", " ")} ${zoneAt(at)}`;
}

/** @param {number} milliseconds */
export function span(milliseconds) {
  const rounded = milliseconds < 1000 ? Math.max(0, Math.round(milliseconds)) : 1000 * Math.round(milliseconds / 1000);
  const [unit, length] = UNITS.find(([, least]) => rounded >= least) || ["ms", 1];
  return t(unit, { n: Math.floor(rounded / length) });
}

/** The server's clock is known to the second only. @param {string} at */
export function since(at) {
  return span(Math.max(1000, now() - Date.parse(at)));
}

/** A duration with a fraction, for bars that are compared. @param {number} milliseconds */
export function duration(milliseconds) {
  const [unit, length] = UNITS.find(([, least]) => milliseconds >= least) || ["ms", 1];
  return t(unit, { n: milliseconds < 1 ? "<1" : Number((milliseconds / length).toFixed(1)) });
}
