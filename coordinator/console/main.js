// The frame: pages behind "#", who is asking, and since when nothing is heard.

import { ask, caller, forgetFailures, heard, identify, link, Problem, signOut, token } from "./api.js";
import { login } from "./act.js";
import * as audit from "./audit.js";
import * as check from "./check.js";
import { draw, element, icon } from "./dom.js";
import * as group from "./group.js";
import * as locks from "./locks.js";
import * as overview from "./overview.js";
import * as participants from "./participants.js";
import { because, language, speak, t } from "./texts.js";
import { moment, now, zone, zoneAt } from "./time.js";
import * as transaction from "./transaction.js";
import * as transactions from "./transactions.js";

/** @typedef {ReturnType<typeof life>} Life */

/** @type {Array<[string, import("./texts.js").Key]>} */
const PAGES = [["", "overview"], ["transactions", "transactions"], ["participants", "participants"], ["locks", "locks"], ["group", "group"], ["check", "check"], ["actions", "audit"]];
const LANGUAGE = "concordat-language";
const ZONE = "concordat-zone";

/** @param {string} id */
const at = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

let page = new AbortController();
/** The audit trail records refusals, so the frame does not repeat one. */
let mayKnowNode = true;

/** What a page needs to stay current. @param {AbortSignal} signal */
function life(signal) {
  /** @param {number} milliseconds */
  const pause = (milliseconds) => new Promise((resolve) => {
    const timer = setTimeout(done, milliseconds);
    function done() {
      clearTimeout(timer);
      signal.removeEventListener("abort", done);
      document.removeEventListener("visibilitychange", done);
      resolve(undefined);
    }
    signal.addEventListener("abort", done);
    document.addEventListener("visibilitychange", done);
  });
  return {
    signal,
    /** Ends with the page, and earlier when the tab is hidden. */
    watched: () => {
      const hidden = new AbortController();
      document.addEventListener("visibilitychange", () => hidden.abort(), { once: true, signal });
      return AbortSignal.any([signal, hidden.signal]);
    },
    /**
     * Until the act says that it is over. Nothing is asked while the tab is hidden.
     * What is drawn stays while it cannot be brought up to date: the frame says so.
     */
    every: async (/** @type {number} */ milliseconds, /** @type {() => Promise<any>} */ act) => {
      for (let first = true; !signal.aborted; first = false) {
        if (first || !document.hidden) {
          const over = await act().catch((error) => {
            if (first || !(error instanceof Problem && error.passes)) {
              throw error;
            }
          });
          if (over) {
            return;
          }
        }
        await pause(milliseconds);
      }
    },
  };
}

/** @param {string} name @param {string} item @param {string} query @param {any} live */
function open(name, item, query, live) {
  const [place, wanted] = [at("main"), new URLSearchParams(query)];
  if (name === "transactions" && item) {
    return transaction.show(place, item, live);
  }
  if (name === "search") {
    return transactions.search(place, wanted, live);
  }
  if (name === "transactions") {
    return transactions.show(place, wanted, live);
  }
  return ({ participants, locks, group, check, actions: audit }[name] || overview).show(place, live, wanted);
}

/** In place of a page, with the cause; once, for it is read aloud. @param {string} why */
function tell(why) {
  if (at("main").querySelector("#failed")?.textContent !== why) {
    at("main").replaceChildren(element("h1", {}, t("cannotShow")), element("p", { id: "failed", role: "alert", class: "sentence bad", "data-key": "failed" }, icon("bad"), element("span", {}, why)),
      element("p", {}, t("retrying")));
  }
}

async function show() {
  page.abort();
  const [path, query = ""] = location.hash.replace(/^#\/?/, "").split("?");
  const [name, coded = ""] = path.split("/");
  const item = new URLSearchParams(`item=${coded}`).get("item") || ""; // takes what decodeURIComponent would refuse
  document.querySelectorAll("#pages a").forEach((one) => {
    if (one.getAttribute("href") === `#/${name}`) {
      one.setAttribute("aria-current", "page");
    } else {
      one.removeAttribute("aria-current");
    }
  });
  document.title = `${item || t(PAGES.find(([id]) => id === name)?.[1] || "search")} – Concordat`;
  forgetFailures();
  at("main").replaceChildren(); // pages reuse the elements that they find
  for (;;) {
    const mine = new AbortController();
    page = mine;
    try {
      await open(name, item, query, life(mine.signal));
      return;
    } catch (error) {
      if (mine.signal.aborted) {
        return;
      }
      mine.abort();
      tell(error instanceof Error ? error.message : String(error));
      await new Promise((resolve) => setTimeout(resolve, 1000));
      if (page !== mine) {
        return;
      }
    }
  }
}

function closeAction() {
  at("deed")?.closest("dialog")?.close();
}

link.login = login;
link.changed = () => {
  const [before, who] = [at("caller").textContent, caller.name && `${caller.name} (${caller.roles.join(", ")})`];
  at("out").hidden = !token();
  if (who !== before) {
    at("caller").textContent = who;
    introduce();
    if (before) {
      closeAction(); // somebody else may have filled it in
      show(); // with the buttons of the new roles
    }
  }
  const old = link.old ? `▲ ${t("old", { time: moment(link.old.since), why: link.old.why })}` : "";
  at("old").hidden = !old;
  if (at("old").textContent !== old) {
    at("old").textContent = old;
  }
};

/** Which node this is, and whether it has a leader. Without one, no page is up to date. */
function introduce() {
  return ask("v1/cluster").then(({ cluster = "", node_id, nodes, leader_id }) => {
    mayKnowNode = true;
    draw(at("node"), t("nodeOf", { cluster, id: node_id, n: nodes.length }));
    heard("leader", leader_id ? "" : t("noLeader"));
  }, (error) => {
    mayKnowNode = error.passes;
    heard("leader");
    draw(at("node"), mayKnowNode ? at("node").textContent || t("nodeUnknown") : because(t("nodeUnknown"), error.message));
  });
}

/** Writes the frame in the chosen language and zone. */
function label() {
  speak([localStorage.getItem(LANGUAGE), ...navigator.languages]);
  zone.utc = localStorage.getItem(ZONE) === "UTC";
  document.documentElement.lang = language.code === "zh" ? "zh-Hans" : "en";
  at("pages").replaceChildren(...PAGES.map(([id, title]) => element("a", { href: `#/${id}` }, t(title))));
  at("pages").ariaLabel = t("pages");
  at("skip").textContent = t("skip");
  Object.assign(at("wanted"), { ariaLabel: t("searchLabel"), placeholder: t("searchHint") });
  at("out").textContent = t("signOut");
  at("find").textContent = t("search");
  Object.assign(at("language"), { hidden: false, textContent: t("otherLanguage"), lang: language.code === "zh" ? "en" : "zh-Hans" });
  at("zone").textContent = t("timesIn", { zone: zoneAt(now()) });
  Object.assign(at("utc"), { hidden: new Date().getTimezoneOffset() === 0, textContent: t(zone.utc ? "showLocal" : "showUtc") });
}

/** The browser remembers the choice. @param {string} setting @param {string} value */
function choose(setting, value) {
  localStorage.setItem(setting, value);
  label();
  introduce();
  show();
}

function frame() {
  label();
  at("language").addEventListener("click", () => choose(LANGUAGE, language.code === "zh" ? "en" : "zh"));
  at("utc").addEventListener("click", () => choose(ZONE, zone.utc ? "local" : "UTC"));
  at("out").addEventListener("click", signOut);
  at("skip").addEventListener("click", (event) => {
    event.preventDefault(); // its address would be taken for that of a page
    at("main").focus();
  });
  at("search").addEventListener("submit", (event) => {
    event.preventDefault();
    const text = String(new FormData(/** @type {HTMLFormElement} */ (event.target)).get("wanted")).trim();
    if (text) {
      transactions.visit(`#/search?q=${encodeURIComponent(text)}`, show);
    }
  });
  document.addEventListener("keydown", (event) => {
    const typing = event.target instanceof Element && event.target.matches("input, select, textarea");
    if (event.key === "/" && !typing) {
      event.preventDefault();
      at("search").querySelector("input")?.focus();
    } else if (event.key === "Escape" && typing && !document.querySelector("dialog[open]")) {
      at("main").focus();
    }
  });
}

frame();
addEventListener("hashchange", () => {
  // Over another page, the dialog of an action would seem to belong to that page.
  closeAction();
  at("main").focus();
  show();
});
show();
// Also pages that ask nothing more learn of a revoked token, of new roles and of a lost leader.
life(new AbortController().signal).every(3000, async () => {
  await Promise.allSettled(caller.name ? [identify(), mayKnowNode && introduce()] : []);
});
