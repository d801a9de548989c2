// The holders and waiters of locks, and the sessions that may hold any.

import { askPages } from "./api.js";
import { button } from "./act.js";
import { draw, element, field, finding, more, table, when } from "./dom.js";
import { because, shorten, t } from "./texts.js";
import { since } from "./time.js";
import { linkTo } from "./transactions.js";

const PAGE = 100;

/** @param {any[]} claims holders or waiters @param {number} [count] of all, of which `claims` are the first */
function owners(claims, count = 0) {
  return count + claims.length > 0 && element("ul", { class: "plain" },
    claims.map((claim) => element("li", {}, claim.transaction ? linkTo(claim.transaction) : claim.owner, " ", element("small", {}, since(claim.since)))),
    count > claims.length && element("li", {}, t("moreWaiters", { n: count - claims.length })));
}

/** @param {string} name @param {string} lock @param {number} token */
function freeing(name, lock, token) {
  return button({
    name: t("freeName", { name }), path: `v1/locks/${encodeURIComponent(lock)}?token=${token}`, method: "DELETE", reason: "query", does: t("freeDoes"),
  }, t("free"));
}

/** @param {any[]} locks @param {string | false} [none] what stands there without any */
export function listed(locks, none) {
  return table(t("locks"), [t("lock"), t("holder"), t("waiters"), t("fencingToken"), t("actions")], locks.map((lock) => [
    lock.name, owners(lock.holders), owners(lock.waiters || [], lock.waiting), lock.token || "",
    lock.slots ? lock.holders.map((/** @type {any} */ holder) => freeing(t("slotOf", { slot: holder.slot, name: lock.name }), lock.name, holder.token))
      : lock.token > 0 && freeing(lock.name, lock.name, lock.token)]), none || t("noLocks"));
}

/** @param {string} ttl as the API writes it: "90s", "1m" */
function lease(ttl) {
  const [, n, unit] = /^(\d+)(ms|s|m|h|d)$/.exec(ttl) || [];
  return unit ? t(/** @type {any} */ (unit === "m" ? "min" : unit), { n: Number(n) }) : ttl;
}

/** Sessions of one owner differ in their id, their locks and their metadata. @param {any} session */
function rowOf({ session: id = "", owner, holds = [], metadata = {}, opened_at, ttl }) {
  const name = id ? `${owner} …${id.slice(-6)}` : owner;
  const held = shorten(holds.join(", "), 160);
  return [name, held, Object.entries(metadata).map((pair) => pair.join("=")).join(" "), when(opened_at), lease(ttl), id && button({
    name: t("endName", { name }), path: `v1/sessions/${encodeURIComponent(id)}`, method: "DELETE", reason: "query", isReasonOptional: true,
    does: [element("p", {}, t("endDoes")), held && because(t("locks"), held)],
  }, t("end"))];
}

/** @param {URLSearchParams} wanted */
function search(wanted) {
  return element("form", { class: "filters card", submit: (/** @type {any} */ event) => {
    event.preventDefault();
    location.hash = `#/locks?${new URLSearchParams(/** @type {any} */ (new FormData(event.target)))}`;
  } }, field(t("namePrefix"), "name_prefix", wanted), field(t("owner"), "owner", wanted),
  element("p", { class: "buttons" }, element("button", { class: "deed" }, t("apply"))));
}

/** @param {any} place @param {import("./main.js").Life} live @param {URLSearchParams} typed */
export async function show(place, live, typed) {
  const wanted = { locks: PAGE, sessions: PAGE };
  const readList = (/** @type {"locks" | "sessions"} */ kind, /** @type {string[]} */ ...filters) =>
    askPages(`v1/${kind}`, kind, wanted[kind], live.signal, Object.fromEntries(filters.map((name) => [name, typed.get(name)?.trim()]).filter(([, value]) => value)))
      .catch((error) => {
        if (![400, 403].includes(error.status)) {
          throw error;
        }
        return { [kind]: [], refused: error.message };
      });
  const read = async () => {
    const [held, open] = await Promise.all([readList("locks", "name_prefix", "owner"), readList("sessions", "owner")]);
    draw(place, element("h1", {}, t("locks")), search(typed),
      element("div", {}, held.suspended && finding("warn", "suspended", t("suspended")), listed(held.locks, held.refused || (typed.size > 0 && t("noneMatches"))),
        more(held, () => { wanted.locks += PAGE; }, read)),
      element("h2", {}, t("sessions")),
      table(t("sessions"), [t("owner"), t("locks"), t("metadata"), t("time"), t("lease"), t("actions")], open.sessions.map(rowOf),
        open.refused || t(typed.get("owner") ? "noneMatches" : "noSessions")),
      more(open, () => { wanted.sessions += PAGE; }, read));
  };
  await live.every(2000, read);
}
