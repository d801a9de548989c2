// Transactions as CSV for spreadsheets (RFC 4180).

import { kindOf } from "./sentence.js";

/** @param {string} text */
function quoted(text) {
  return `"${text.replaceAll('"', '""')}"`;
}

/**
 * An apostrophe keeps a spreadsheet from reading the text as a formula, a number or a date.
 * One that splits at semicolons or tabs overlooks the quotes, so a cell may also begin behind those and behind a line break.
 * @param {string} [text]
 */
function asText(text = "") {
  const safe = text.replace(/[;\t\r\n](?=[ "]*[=+\-@＝＋－＠])/g, "$&'");
  return quoted(/^[\s\d=+\-@.'＝＋－＠]/.test(text) ? `'${safe}` : safe);
}

const TEXTS = ["xid", "protocol", "state", "outcome", "reason", "detail"];
const TIMES = ["created_at", "decided_at", "finished_at"];

/** The byte order mark tells spreadsheets that it is UTF-8. @param {any[]} transactions */
export function csv(transactions) {
  // The other times and the protocol of an expired transaction are not known.
  const known = transactions.map((one) => one.details_expired ? { ...one, protocol: "", created_at: "", decided_at: "" } : one);
  const rows = known.map((one) => [
    ...TEXTS.map((name) => asText(name === "protocol" ? kindOf(one) : one[name])), ...TIMES.map((name) => quoted(one[name] || "")),
    asText(one.branches.map((/** @type {any} */ branch) => branch.participant).join(" ")),
    asText(one.branches.flatMap((/** @type {any} */ branch) => branch.last_error ? `${branch.participant}: ${branch.last_error}` : []).join("\n")),
    asText(Object.entries(one.metadata || {}).map(([key, value]) => `${key}=${value}`).join("\n")),
  ]);
  return `\ufeff${[[...TEXTS, ...TIMES, "participants", "errors", "metadata"], ...rows].map((row) => `${row.join(",")}\r\n`).join("")}`;
}
