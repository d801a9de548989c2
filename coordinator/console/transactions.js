// Lists of transactions, newest first, with their filters in the address.

import { ask, askLeader, Problem } from "./api.js";
import { button } from "./act.js";
import { csv } from "./csv.js";
import { asking, badge, draw, element, field, finding, icon, table, when } from "./dom.js";
import { isFinished, kindOf, sentence } from "./sentence.js";
import { sentences, shorten, t, word } from "./texts.js";
import { clock, instant, local, moment, now, span } from "./time.js";

/** The choices of "Only" that are parameters of their own; the others are states. */
const FLAGS = ["unfinished", "waiting", "in_doubt", "needs_help"];
const STATES = ["active", "precommitted", "committing", "aborting", "committed", "aborted"];
const REASONS = ["participant_refused", "deadline_passed", "client_aborted", "operator_aborted", "inquiry_before_decision", "participants_terminated"];
/** @type {Record<string, number>} */
const PERIODS = { "10m": 600_000, "1h": 3_600_000, "24h": 86_400_000 };

/** @param {string} xid @param {number} [length] at most */
export function linkTo(xid, length = Infinity) {
  return element("a", { href: `#/transactions/${encodeURIComponent(xid)}` }, shorten(xid, length));
}

/** @param {any[]} transactions @param {(transaction: any) => any} [before] what stands before the xid */
export function listed(transactions, before = () => "") {
  return table(t("transactions"), [t("transaction"), t("kind"), t("outcome"), t("time"), t("status")], transactions.map((one) => {
    const { tone, text } = sentence(one, clock);
    const metadata = Object.entries(one.metadata || {}).map((pair) => pair.join("=")).join(" ");
    return [element("div", {}, before(one), linkTo(one.xid), metadata && element("small", { class: "brief" }, shorten(metadata, 60))),
      !one.details_expired && element("span", { class: "tag" }, word(kindOf(one))), badge(tone, word(one.outcome || "undecided")),
      element("div", {}, when(one.decided_at || one.created_at), element("small", { class: "brief" },
        t("ago", { span: span(Math.max(1000, now() - Date.parse(one.decided_at || one.created_at))) }))), text];
  }), t("noMatch"));
}

/** @param {string[]} xids @param {string} label @param {() => void} [done] */
export function retrying(xids, label, done) {
  return button({
    name: t("retryMany", { n: xids.length }), path: xids.map((xid) => `v1/transactions/${encodeURIComponent(xid)}/retry`), method: "POST",
    body: (reason) => ({ reason }), does: t("retryDoes"), done,
  }, label);
}

/** The browser ignores a visit to the page that it shows. @param {string} hash @param {() => void} again */
export function visit(hash, again) {
  const before = location.hash;
  location.hash = hash;
  if (location.hash === before) {
    again();
  }
}

/** "To" includes its own second, and the API's `until` does not. @param {HTMLFormElement} form */
function chosenIn(form) {
  const chosen = new URLSearchParams();
  for (const [name, value] of /** @type {Iterable<[string, string]>} */ (new FormData(form))) {
    if (name === "state" && FLAGS.includes(value)) {
      chosen.set(value, "true");
    } else if (value.trim()) {
      chosen.set(name, name === "since" ? instant(value) : name === "until" ? instant(value, 1000) : value.trim());
    }
  }
  return chosen;
}

/** Rarely used filters get a field only if the address has them. @param {URLSearchParams} wanted @param {() => void} again @param {AbortSignal} signal */
function filters(wanted, again, signal) {
  const choice = (/** @type {string} */ label, /** @type {string} */ name, /** @type {string[]} */ values, chosen = wanted.get(name), text = word) =>
    element("label", {}, label, element("select", { name }, [...new Set(["", ...values, chosen || ""])].map((value) =>
      element("option", { value, selected: value === chosen }, value ? text(value) : t("any")))));
  const time = (/** @type {"since" | "until"} */ name, at = Date.parse(wanted.get(name) || "")) => element("label", {}, t(name),
    element("input", { name, type: "datetime-local", step: 1, max: "9999-12-31T00:00", value: at ? local(at - Number(name === "until")) : "" }));
  const fields = [field(t("searchField"), "search", wanted), field(t("participant"), "participant", wanted),
    // On the other pages, "in doubt" is a step whose result nobody knows.
    choice(t("only"), "state", [...FLAGS, ...STATES], FLAGS.find((flag) => wanted.get(flag) === "true") || wanted.get("state"),
      (value) => value === "in_doubt" ? t("awaitsOutcome") : word(value)),
    choice(t("outcome"), "outcome", ["committed", "aborted"]), choice(t("reason"), "reason", REASONS),
    choice(t("range"), "newer_than", Object.keys(PERIODS), wanted.get("newer_than"), (value) => t("lastSpan", { span: PERIODS[value] ? span(PERIODS[value]) : value })),
    time("since"), time("until"), ["metadata", "xid_prefix", "older_than"].map((name) => wanted.has(name) && field(name, name, wanted))];
  let isChanged = false;
  const exports = /** @type {const} */ (["CSV", "JSON"]).map((format) => asking(t("export", { format }), async () => {
    await save(format, isChanged ? chosenIn(form) : wanted, signal);
    if (isChanged) {
      form.requestSubmit(); // so that the list shows what the file has
    }
  }));
  const form = element("form", { class: "filters card", input: () => { isChanged = true; }, submit: (/** @type {Event} */ event) => {
    event.preventDefault();
    visit(`#/transactions?${chosenIn(form)}`, again);
  } }, fields, element("p", { class: "buttons" }, element("button", { class: "deed" }, t("apply")), exports));
  return form;
}

/**
 * The API's lists lack the transactions of which only the outcome is remembered, so a search also asks for its text as an xid.
 * @param {URLSearchParams} wanted @param {number} limit @param {string} cursor @param {AbortSignal} signal
 */
async function readPage(wanted, limit, cursor, signal) {
  const xid = !cursor && wanted.size === 1 && wanted.get("search") || "";
  const query = new URLSearchParams({ ...Object.fromEntries(wanted), order: "newest", limit: String(limit), ...cursor && { cursor } });
  const [page, exact] = await Promise.all([askLeader(`v1/transactions?${query}`, signal), /^(?!\.\.?$)[A-Za-z0-9._-]{1,64}$/.test(xid)
    && ask(`v1/transactions/${xid}?consistency=stale`, { signal }).catch((error) => {
      if (!refuses(error)) {
        throw error;
      }
    })]);
  const whole = page.transactions.find((/** @type {any} */ one) => one.xid === xid) || exact || [];
  return { ...page, transactions: [whole, page.transactions.filter((/** @type {any} */ one) => one.xid !== xid)].flat() };
}

/** Saves all pages of the list as a file. @param {"CSV" | "JSON"} format @param {URLSearchParams} wanted @param {AbortSignal} signal */
async function save(format, wanted, signal) {
  const all = new Map(); // a transaction that finishes meanwhile comes twice
  let cursor = "";
  do {
    const page = await readPage(wanted, 200, cursor, signal);
    page.transactions.forEach((/** @type {any} */ one) => all.set(one.xid, one));
    cursor = page.next_cursor;
  } while (cursor);
  const href = URL.createObjectURL(new Blob([format === "CSV" ? csv([...all.values()]) : JSON.stringify([...all.values()], null, 1)]));
  element("a", { href, download: `transactions-${local(now()).replaceAll(":", "-")}.${format.toLowerCase()}` }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/** The node has understood, and will say the same again. @param {any} error */
function refuses(error) {
  return error instanceof Problem && !error.passes;
}

/** @param {any} place @param {URLSearchParams} wanted @param {import("./main.js").Life} live @param {any} [first] the first page, if it is read already */
export async function show(place, wanted, live, first) {
  const [rows, more] = [element("div", {}), element("p", {})];
  const all = new Map();
  const unselected = new Set();
  const again = () => read("").catch(fail);
  const fail = (/** @type {Error} */ error) => draw(rows, element("p", { role: "alert", class: "sentence bad" }, icon("bad"), error.message));
  const render = (/** @type {any} */ page) => {
    const xids = [...all.values()].filter((one) => !isFinished(one)).map(({ xid }) => xid);
    const selected = xids.filter((xid) => !unselected.has(xid));
    const box = (/** @type {any} */ { xid }) => xids.includes(xid) && element("input", {
      type: "checkbox", checked: !unselected.has(xid), "aria-label": t("select", { xid }), change: () => {
        unselected.delete(xid) || unselected.add(xid);
        render(page);
      } });
    draw(rows, page.stale && finding("bad", "stale", t("stale")),
      xids.length > 0 && element("p", { "data-key": "retry" }, retrying(selected, t("retrySelected"), again)),
      listed([...all.values()], box),
      page.next_cursor && element("p", { class: "none", "data-key": "part" },
        sentences(t("firstOnly", { n: all.size }), page.unfinished > 0 && t("unfinishedMatches", { n: page.unfinished }))),
      !page.next_cursor && element("p", { class: "none", "data-key": "searched" },
        sentences(t("searched", { n: page.remembered }), page.complete_since && t("completeSince", { time: moment(page.complete_since) }))));
  };
  const take = (/** @type {any} */ page) => {
    page.transactions.forEach((/** @type {any} */ one) => all.set(one.xid, one));
    render(page);
    more.replaceChildren(page.next_cursor ? asking(t("more"), () => read(page.next_cursor)) : "");
  };
  const read = async (/** @type {string} */ cursor) => {
    const page = await readPage(wanted, 50, cursor, live.signal);
    if (!cursor) {
      all.clear();
    }
    take(page);
  };
  await (first ? Promise.resolve(take(first)) : read("")).catch((error) => {
    if (live.signal.aborted || !refuses(error)) {
      throw error;
    }
    fail(error); // next to the filters, where it can be corrected
  });
  place.replaceChildren(element("h1", {}, t("transactions")), filters(wanted, again, live.signal), rows, more);
}

/** Opens the transaction if the text matches only one. @param {any} place @param {URLSearchParams} typed @param {import("./main.js").Life} live */
export async function search(place, typed, live) {
  const text = (typed.get("q") || "").trim();
  const wanted = new URLSearchParams({ search: text });
  const page = await readPage(wanted, 50, "", live.signal);
  const [first, second] = page.transactions;
  // order-170 must not pass for order-17, so the beginning of an xid gets a list.
  if (first && !second && (first.xid === text || !first.xid.startsWith(text))) {
    location.replace(`#/transactions/${encodeURIComponent(first.xid)}`);
  } else {
    await show(place, wanted, live, page);
  }
}
