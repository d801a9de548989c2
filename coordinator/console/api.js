// The public API, below the folder in which this page lies: behind any prefix.

import { isRounded, parseDocument } from "./json.js";
import { t } from "./texts.js";
import { hearClock } from "./time.js";

const PATIENCE = 10_000; // milliseconds for a read: a node that hangs must not look like a quiet one
const LEADERLESS = ["no-leader", "no-quorum"];
const KEPT_AS = "concordat-token"; // for this tab alone

export class Problem extends Error {
  /** @param {number} status 0: no answer of the node @param {any} told the problem document, or what stands for it */
  constructor(status, told) {
    super(LEADERLESS.includes(told.code) ? t("noLeader") : told.detail || told.title || `status ${status}`);
    this.status = status;
    this.code = told.code || "";
    this.effect = told.effect || "unknown";
  }

  /** What was asked for is right, and may be answered soon. */
  get passes() {
    return this.status === 0 || this.status >= 500;
  }
}

/** `optional`: the frame does not tell that it fails. @typedef {{ method?: string, body?: any, headers?: Record<string, string>, signal?: AbortSignal, raw?: boolean, optional?: boolean }} How */

/** Who uses this page. @type {{ name: string, roles: string[] }} */
export const caller = { name: "", roles: [] };

/**
 * What the frame shows of it. `old`: since when something could not be read, and why; null: all is read.
 * @type {{ old: { since: number, why: string } | null, changed: () => void, login: (wasRefused: boolean) => Promise<string> }}
 */
export const link = { old: null, changed: () => {}, login: async () => "" };

/** Reads that fail, by path. @type {Map<string, { since: number, why: string }>} */
const failing = new Map();

/** @type {Promise<void> | null} */
let asking = null;

/** @type {Promise<void> | null} */
let known = null;

export function token() {
  return sessionStorage.getItem(KEPT_AS) || "";
}

/** The page then asks for another token. */
export function signOut() {
  sessionStorage.removeItem(KEPT_AS);
  location.reload();
}

/** @param {string} path @param {string} [why] it fails */
export function heard(path, why) {
  const [name] = path.split("?");
  if (why) {
    failing.set(name, { since: failing.get(name)?.since || Date.now(), why });
  } else if (!failing.delete(name)) {
    return;
  }
  link.old = [...failing.values()][0] || null;
  link.changed();
}

/** Another page is shown: what the one before could not read does not matter. A missing leader does. */
export function forgetFailures() {
  failing.forEach((_, name) => name === "leader" || failing.delete(name));
  link.old = failing.get("leader") || null;
  link.changed();
}

/**
 * The document of an answer, if the node gave it: proxies have pages of their own, and send who must log in elsewhere.
 * @param {Response} answer
 */
async function documentOf(answer) {
  const text = await answer.text();
  try {
    const told = text || !answer.ok ? parseDocument(text) : {};
    if (answer.ok || told.title) {
      return told;
    }
    throw new Error("no problem document");
  } catch {
    throw new Problem(0, { title: answer.type === "opaqueredirect" ? t("redirected") : t("proxied", { status: `${answer.status} ${answer.statusText}` }) });
  }
}

/** @param {How} how @param {string} bearer @returns {Record<string, string>} */
function headersOf({ body, headers }, bearer) {
  return { ...bearer && { Authorization: `Bearer ${bearer}` }, ...body !== undefined && { "Content-Type": "application/json" }, ...headers };
}

/** @param {string} path @param {How} how */
async function askOnce(path, how) {
  if (isRounded(how.body)) {
    throw new Problem(400, { title: t("rounded"), effect: "none" });
  }
  const headers = headersOf(how, token());
  const limits = [how.signal || [], how.method || how.raw ? [] : AbortSignal.timeout(PATIENCE)].flat();
  const answer = await fetch(`../${path}`, {
    method: how.method || "GET", headers, signal: AbortSignal.any(limits), cache: "no-store", redirect: "manual",
    body: how.body === undefined ? undefined : JSON.stringify(how.body),
  });
  hearClock(answer.headers.get("Date"));
  if (how.raw && answer.ok) {
    return answer;
  }
  const told = await documentOf(answer);
  if (!answer.ok) {
    throw new Problem(answer.status, told);
  }
  return answer.status === 202 ? { ...told, isOnlyAccepted: true } : told;
}

/** After a sign-in, a read is repeated. An action is not: somebody else may have signed in. @param {string} path @param {How} how @returns {Promise<any>} */
async function answerTo(path, how) {
  for (;;) {
    const used = token();
    try {
      const told = await askOnce(path, how);
      if (!how.optional) {
        heard(path);
      }
      return told;
    } catch (error) {
      if (how.signal?.aborted) {
        throw error;
      }
      const problem = error instanceof Problem ? error : new Problem(0, { title: t("silent") });
      if (problem.status !== 401) {
        if (!how.method && !how.optional) {
          heard(path, problem.passes ? problem.message : "");
        }
        throw problem;
      }
      if (used === token()) {
        if (used) {
          heard("v1/caller", t("signedOut"));
        }
        asking ||= link.login(used !== "").then((given) => {
          sessionStorage.setItem(KEPT_AS, given);
          asking = null;
          if (caller.name) {
            known = null; // the new token may have other roles
          }
        });
      }
      if (how.method) {
        throw signedOut();
      }
      await asking;
    }
  }
}

export function signedOut() {
  return new Problem(401, { title: t("signedOut"), effect: "none" });
}

export async function identify() {
  Object.assign(caller, await answerTo("v1/caller", {}));
  link.changed();
}

/** Who asks is found out beside the first request: what may be pressed depends on it. */
function meet() {
  known ||= identify().catch((error) => {
    known = null;
    throw error;
  });
  return known;
}

/**
 * Reads that fail for a while are told by the frame.
 * @param {string} path "v1/…" @param {How} [how]
 * @returns {Promise<any>} the document; with `raw` the answer itself
 */
export async function ask(path, how = {}) {
  const [told] = await Promise.all([answerTo(path, how), meet()]);
  how.signal?.throwIfAborted(); // another page is shown by now
  return told;
}

/**
 * Reads the first items of a list, from as many pages as that takes.
 * @param {string} route "v1/…" @param {string} member with the items @param {number} wanted @param {AbortSignal} signal @param {Record<string, string>} [filters]
 * @returns {Promise<any>} the last page, with all items
 */
export async function askPages(route, member, wanted, signal, filters) {
  const items = [];
  for (let cursor = ""; ;) {
    const limit = String(Math.min(200, wanted - items.length));
    const page = await ask(`${route}?${new URLSearchParams({ ...filters, limit, ...cursor && { cursor } })}`, { signal });
    items.push(...page[member]);
    cursor = page.next_cursor;
    if (!cursor || items.length >= wanted) {
      return { ...page, [member]: items };
    }
  }
}

/**
 * Reads what the leader knows. Without a leader, it reads this node's own state.
 * @param {string} path @param {AbortSignal} signal @returns {Promise<any>} the document; `stale` if it is this node's own
 */
export async function askLeader(path, signal) {
  try {
    return await ask(path, { signal });
  } catch (error) {
    if (!(error instanceof Problem && LEADERLESS.includes(error.code))) {
      throw error;
    }
    const [route, query] = path.split("?");
    const parameters = new URLSearchParams(query);
    parameters.set("consistency", "stale");
    // What this node lacks may exist: then the missing leader is the message.
    return { ...await ask(`${route}?${parameters}`, { signal }).catch((own) => { throw own.status === 404 ? error : own; }), stale: true };
  }
}

/**
 * The same on the command line.
 * @param {string} path @param {How} how
 */
export function asCommand(path, how) {
  const url = new URL(`../${path}`, document.baseURI).href;
  const quoted = (/** @type {string} */ text) => `'${text.replaceAll("'", "'\\''")}'`;
  const headers = Object.entries(headersOf(how, "")).map((header) => ` -H ${quoted(header.join(": "))}`).join("");
  const body = headers + (how.body === undefined ? "" : ` -d ${quoted(JSON.stringify(how.body))}`);
  return `curl -X ${how.method} ${token() ? "-H \"Authorization: Bearer $TOKEN\" " : ""}${quoted(url)}${body}`;
}

/**
 * Events as they come, until the signal.
 * @param {number} rate at most, in a second @param {AbortSignal} signal @param {(event: any) => void} take
 */
export async function follow(rate, signal, take) {
  const answer = await ask(`v1/events?rate=${rate}`, { raw: true, signal });
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (;;) {
    const { value, done } = await reader.read().catch(() => { throw new Problem(0, { title: t("silent") }); });
    if (done) {
      return;
    }
    const parts = (rest + value).split("\n\n");
    rest = parts.pop() || "";
    parts.filter((part) => part.startsWith("data: ")).forEach((part) => take(JSON.parse(part.slice(6))));
  }
}
