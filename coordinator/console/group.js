// The coordinators themselves.

import { ask, askLeader } from "./api.js";
import { button, say } from "./act.js";
import { badge, draw, element, finding, table } from "./dom.js";
import { faultOf, findings, lacksSpace, size, spareOf } from "./health.js";
import { sentences, t, word } from "./texts.js";
import { now, span } from "./time.js";

/** The keys of the findings that were last read aloud. */
let announced = "";

/** Milliseconds that a reading waits for the other nodes. A later answer serves the next one. */
const PATIENCE = 200;

/** What each node has last told of itself, and the open question to it. @type {Map<number, { own?: any, asked?: Promise<any> }>} */
const reports = new Map();

/** Only a node itself knows its disk, and that it is drained. @param {{ id: number }} node */
function askNode({ id }) {
  const report = reports.get(id) || {};
  reports.set(id, report);
  return report.asked ||= ask(`v1/cluster?node=${id}`, { optional: true }).catch(() => ({})).then((own) => reports.set(id, { own }));
}

/** The group as the leader sees it; as this node does if the leader does not answer. @param {AbortSignal} signal */
export async function read(signal) {
  const group = await askLeader("v1/cluster?consistency=leader", signal);
  /** @type {any[]} */
  const reached = group.nodes.filter((/** @type {any} */ one) => faultOf(one) !== "unreachable");
  await Promise.race([Promise.all(reached.map((node) => node.is_self || askNode(node))), new Promise((resolve) => setTimeout(resolve, PATIENCE))]);
  signal.throwIfAborted();
  for (const node of reached) {
    const { disk_free_bytes, draining } = node.is_self ? group : reports.get(node.id)?.own || {};
    Object.assign(node, { disk_free_bytes, draining, is_unknown: !group.leader_id && !node.is_self }); // only a leader hears from all
  }
  return group;
}

/** Screen readers hear the findings when they change, and not each time an age grows. @param {any} group */
export function told(group) {
  const all = findings(group, now());
  const keys = all.map(({ key }) => key).join();
  if (announced && keys !== announced) {
    say(sentences(...all.map(({ text }) => text)));
  }
  announced = keys;
  return element("div", { class: "findings" }, all.map(({ tone, key, text }) => finding(tone, key, text)));
}

/** @param {any} node */
export function stateOf(node) {
  if (node.votes === false && faultOf(node) !== "unreachable") {
    return badge("busy", word("learner"));
  }
  if (node.draining || (node.is_unknown && !faultOf(node))) {
    return badge("warn", word(node.draining ? "drained" : "unknown"));
  }
  return faultOf(node) ? badge("bad", word(faultOf(node))) : badge(lacksSpace(node) ? "warn" : "good", word(node.is_leader ? "leader" : "follower"));
}

/** @param {any} node */
export function spaceOf({ disk_free_bytes: free }) {
  return free !== undefined && t("freeSpace", { free: size(free) });
}

/** @param {any} node */
export function consoleOf({ api_url: url = "" }) {
  return /^https?:/.test(url) ? element("a", { href: `${url}/console/`, rel: "noreferrer" }, url) : url;
}

/** @param {number} before @param {number} after numbers of nodes */
function tolerance(before, after) {
  return t("tolerance", { before, spareBefore: spareOf(before), after, spareAfter: spareOf(after) });
}

/** @param {any} node @param {number} count */
function actionsOf(node, count) {
  const { id } = node;
  return count > 1 && element("span", { class: "buttons" },
    !node.is_leader && node.votes !== false && !node.draining && !faultOf(node) && button({
      name: t("makeLeaderName", { id }), path: "v1/cluster/transfer", method: "POST", body: (reason) => ({ to: id, reason }), does: t("makeLeaderDoes"),
    }, t("makeLeader")),
    button({ name: t("removeNode", { id }), path: `v1/cluster/members/${id}`, method: "DELETE", reason: "query", does: tolerance(count, count - 1) }, t("remove")));
}

/** @param {any} place @param {import("./main.js").Life} live */
export async function show(place, live) {
  const own = await ask("v1/cluster", { signal: live.signal });
  await live.every(2000, async () => {
    const group = await read(live.signal);
    const count = group.nodes.length;
    draw(place, element("h1", {}, t("groupName", { name: group.cluster })), told(group),
      table(t("nodes"), [t("node"), t("state"), t("disk"), t("lag"), t("lastContact"), "API", t("peerAddress"), t("actions")], group.nodes.map((/** @type {any} */ node) => [
        element("span", {}, element("b", {}, t("nodeId", { id: node.id })), node.id === own.node_id && ` ${t("thisNode")}`), stateOf(node), spaceOf(node), node.lag,
        node.last_contact_ms !== undefined && t("ago", { span: span(node.last_contact_ms) }), consoleOf(node), node.peer_address, actionsOf(node, count)])),
      element("p", { class: "buttons" }, button({
        name: t("addNode"), path: "v1/cluster/members", method: "POST", fields: [{ name: "id", label: t("nodeNumber"), value: group.newcomers?.[0] }],
        body: (reason, fields) => ({ id: Number(fields.id), reason }), does: sentences(t("addNodeDoes"), tolerance(count, count + 1)),
      }), button({ name: t("drain"), path: "v1/node/drain", method: "POST", body: (reason) => ({ reason }), does: t("drainDoes") })));
  });
}
