// The holders and waiters of locks, and the sessions that may hold any.

import { ask, caller } from "./api.js";
import { button } from "./act.js";
import { draw, element, finding, table } from "./dom.js";
import { t } from "./texts.js";
import { since } from "./time.js";
import { linkTo } from "./transactions.js";

const LIMIT = 200;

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

/** @param {any[]} locks */
export function listed(locks) {
  return table(t("locks"), [t("lock"), t("holder"), t("waiters"), t("fencingToken"), t("actions")], locks.map((lock) => [
    lock.name, owners(lock.holders), owners(lock.waiters || [], lock.waiting), lock.token || "",
    lock.slots ? lock.holders.map((/** @type {any} */ holder) => freeing(t("slotOf", { slot: holder.slot, name: lock.name }), lock.name, holder.token))
      : lock.token > 0 && freeing(lock.name, lock.name, lock.token)]), t("noLocks"));
}

/** @param {string} ttl as the API writes it: "90s", "1m" */
function lease(ttl) {
  const [, n, unit] = /^(\d+)(ms|s|m|h|d)$/.exec(ttl) || [];
  return unit ? t(/** @type {any} */ (unit === "m" ? "min" : unit), { n: Number(n) }) : ttl;
}

/** @param {any} page */
function noteIfCut(page) {
  return page.next_cursor && element("p", { class: "none" }, t("firstOnly", { n: LIMIT }));
}

/** @param {any} place @param {import("./main.js").Life} live */
export async function show(place, live) {
  await live.every(2000, async () => {
    const [held, open] = await Promise.all([ask(`v1/locks?limit=${LIMIT}`, { signal: live.signal }),
      ask(`v1/sessions?limit=${LIMIT}`, { signal: live.signal }).catch((error) => {
        if (error.status !== 403) {
          throw error;
        }
        return { sessions: [], refused: error.message };
      })]);
    draw(place, element("h1", {}, t("locks")), element("div", {}, held.suspended && finding("warn", "suspended", t("suspended")), listed(held.locks), noteIfCut(held)),
      element("h2", {}, t("sessions")),
      table(t("sessions"), [t("owner"), t("for"), t("lease"), t("actions")], open.sessions.map((/** @type {any} */ session) => [
        session.owner, since(session.opened_at), lease(session.ttl), session.session && caller.roles.includes("operator") && button({
          name: t("endName", { name: session.owner }), path: `v1/sessions/${encodeURIComponent(session.session)}`, method: "DELETE", reason: "none", does: t("endDoes"),
        }, t("end"))]), open.refused || t("noSessions")), noteIfCut(open));
  });
}
