// The state of the group in sentences, the most important one first. A function of the API's document alone.

import { list, sentences, t } from "./texts.js";
import { moment, span } from "./time.js";

/** `brief` is for the line of state. @typedef {{ tone: import("./dom.js").Tone, key: string, text: string, brief?: string }} Finding */

/** Free bytes below which a disk is worth a warning. */
const LITTLE_SPACE = 2 ** 30;

/** @param {number} bytes */
export function size(bytes) {
  return bytes < 2 ** 30 ? `${Math.floor(bytes / 2 ** 20)} MiB` : `${Math.floor(bytes / 2 ** 30)} GiB`;
}

/** The log has reserved a segment, so a node works for a while even without a free byte. @param {any} node */
export function lacksSpace(node) {
  return !faultOf(node) && node.disk_free_bytes < LITTLE_SPACE;
}

/** @param {any} node @returns {"unreachable" | "disk_full" | "not_ready" | ""} empty: the node works */
export function faultOf({ connected, trouble = "" }) {
  if (connected === false || trouble === "is connected and does not answer") {
    return "unreachable";
  }
  return trouble.includes("the disk of the data directory is full") ? "disk_full" : trouble && "not_ready";
}

/** How many of `count` nodes may fail. @param {number} count */
export function spareOf(count) {
  return Math.max(0, Math.ceil(count / 2) - 1);
}

/** @param {any} node @param {number} now */
function aboutNode(node, now) {
  const { id, trouble, last_contact_ms: silence } = node;
  if (faultOf(node) !== "unreachable") {
    return faultOf(node) === "disk_full" ? t("diskFull", { id }) : t("nodeTrouble", { id, trouble });
  }
  const what = silence === undefined ? t("gone", { id }) : t("goneSince", { id, span: span(Math.max(1000, silence)), time: moment(now - silence) });
  return t("period", { text: trouble ? t("cause", { what, why: trouble }) : what });
}

/** Whether anything is decided, how many nodes may fail, and which to start. @param {any} group @returns {Finding} */
function summary(group) {
  const voters = group.nodes.filter((/** @type {any} */ node) => node.votes !== false);
  const all = voters.length;
  // Nodes that start together are not ready until they have elected a leader.
  const working = voters.filter((/** @type {any} */ node) => !faultOf(node) || (!group.leader_id && faultOf(node) === "not_ready")).length;
  const gone = voters.filter((/** @type {any} */ node) => faultOf(node) === "unreachable").map((/** @type {any} */ node) => node.id);
  const majority = all - spareOf(all);
  const spare = working - majority;
  const count = all === 1 ? t("onlyNode") : working === all ? t("allWork", { n: all }) : t("someWork", { n: working, all });
  if (spare < 0) {
    const start = -spare >= gone.length ? t("start", { ids: list(gone) })
      : spare === -1 ? t("start", { ids: list(gone, "or") }) : t("startSome", { n: -spare, ids: list(gone) });
    // This node may be the one that is cut off, while the nodes that it misses are a majority.
    if (group.role !== "leader" && gone.length >= majority) {
      const seen = group.leader_id ? t("someWork", { n: working, all }) : t("cutOff", { n: all - gone.length, all });
      return { tone: "bad", key: "cut off", brief: t("briefNoLeader"), text: sentences(seen, t("needed", { n: majority }), t("askOthers"), start) };
    }
    return { tone: "bad", key: "majority", brief: t("briefNoMajority"),
      text: sentences(t("noMajority"), t("someWork", { n: working, all }), t("needed", { n: majority }), gone.length > 0 && start) };
  }
  if (!group.leader_id) {
    return { tone: "bad", key: "leader", brief: t("briefNoLeader"), text: t("electing") };
  }
  return {
    tone: working === all ? "good" : "warn", key: `leader ${group.leader_id} ${working}`, brief: t("briefNodes", { n: working, all }),
    text: sentences(t("leads", { id: group.leader_id }), count, all > 1 && (spare > 0 ? t("spare", { n: spare }) : t("noSpare")),
      gone.length > 0 && t("start", { ids: list(gone) })),
  };
}

/**
 * @param {any} group the answer of GET /v1/cluster?consistency=leader
 * @param {number} now @returns {Finding[]}
 */
export function findings(group, now) {
  const leader = group.nodes.find((/** @type {any} */ node) => node.id === group.leader_id);
  /** @type {Finding[]} */
  const all = [summary(group)];
  if (leader && group.role !== "leader") {
    all.push({ tone: "bad", key: "unreached", brief: t("briefUnreached"), text: t("leaderUnreached", { id: leader.id, url: leader.api_url || "?" }) });
  }
  if (group.refuses) {
    all.push({ tone: "bad", key: "refuses", brief: t("briefRefuses"), text: t("refuses", { why: group.refuses }) });
  }
  for (const node of group.nodes.filter(faultOf)) {
    all.push({ tone: node.votes === false ? "busy" : "warn", key: `${node.id} ${faultOf(node)}`, text: aboutNode(node, now) });
  }
  for (const { id, disk_free_bytes: free } of group.nodes.filter(lacksSpace)) {
    all.push({ tone: "warn", key: `${id} space`, brief: t("briefSpace", { id }), text: t("littleSpace", { id, free: size(free) }) });
  }
  for (const { id } of group.nodes.filter((/** @type {any} */ node) => node.draining)) {
    all.push({ tone: "warn", key: `${id} drained`, brief: t("drained", { id }), text: t("drained", { id }) });
  }
  for (const id of group.newcomers || []) {
    all.push({ tone: "busy", key: `new ${id}`, text: t("newcomer", { id }) });
  }
  return all;
}
