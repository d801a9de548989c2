// A list of coordinator groups, and the rules by which an xid belongs to one of them.
const { createHash } = require("../builtins.cjs");
const { orderedXid } = require("../xids.cjs");
const { baseUrls } = require("../http_calls.cjs");
const { Exchange } = require("./exchange.cjs");
const { Interactive } = require("./interactive.cjs");

/** @import { ClientOptions, Group } from "../../index.cjs" */
/** @typedef {{ name: string, coordinators: string[] }} Listed */

const NAME = /^[a-z0-9-]{1,16}$/;
const SUFFIX = /\._([a-z0-9-]{1,16})(?:\.[0-9]+)?$/; // the number is that of a run after a conflict
const LONGEST_STEM = 42; // leaves room for a suffix

/** @param {string} text */
const sha256 = (text) => createHash("sha256").update(text).digest("hex");

/** Returns the name in the xid's suffix, if it has one. @param {string} xid */
const groupNameIn = (xid) => SUFFIX.exec(xid)?.[1];

/** @param {Group} group @returns {Listed} */
function checked({ name, coordinators }) {
  if (typeof name !== "string" || !NAME.test(name))
    throw new TypeError(`the group's name ${JSON.stringify(name)} does not match [a-z0-9-]{1,16}`);
  const urls = baseUrls(coordinators ?? []);
  if (urls.length === 0) throw new TypeError(`the group ${name} needs the URL of a coordinator`);
  return { name, coordinators: urls };
}

class GroupList {
  /** Throws a TypeError if the list is invalid. @param {Iterable<Group>} groups */
  constructor(groups) {
    this.all = [...groups].map(checked);
    if (!this.all[0]) throw new TypeError("the list needs at least one group");
    this.first = this.all[0];
    const words = this.all.flatMap(({ name, coordinators }) => [name, ...new Set(coordinators)]);
    const twice = words.find((word, index) => words.indexOf(word) < index);
    if (twice) throw new TypeError(`${twice} is listed twice: give each group its own name and nodes`);
  }

  /** Returns the groups by falling score. The first owns the key. @param {string} key */
  ranked(key) {
    const scored = this.all.map((group) => ({ group, score: sha256(`${group.name}:${key}`) }));
    scored.sort((one, other) => (one.score < other.score ? 1 : -1));
    return /** @type {[Listed, ...Listed[]]} */ (scored.map(({ group }) => group));
  }

  /**
   * Returns the xid under which the group runs a request.
   *
   * Groups never share an xid. A leader that fails can leave a prepared branch, which its group aborts later. The
   * participant would take that branch for the work of another group with the same xid.
   * @param {Listed} group
   * @param {string} xid
   */
  placed(group, xid) {
    if (group === this.first) return xid;
    return `${xid.length <= LONGEST_STEM ? xid : sha256(xid).slice(0, LONGEST_STEM)}._${group.name}`;
  }

  /** Returns the group in the xid's suffix, if it has one and the list has that group. @param {string} xid */
  namedBy(xid) {
    return this.all.find(({ name }) => name === groupNameIn(xid));
  }

  /** Returns what opens joined transactions at a random group, and joins those of any. @param {ClientOptions} options */
  joinedRequests(options) {
    const first = new Exchange(this.first.coordinators, options);
    const others = new Map(this.all.slice(1).map((group) => [group.name, new Exchange(group.coordinators, options)]));
    /** @type {Exchange["request"]} */
    const request = (what, limit) =>
      (others.get(groupNameIn(what.path.split("/")[3] ?? "") ?? "") ?? first).request(what, limit);
    return new Interactive({ deadline: first.deadline, request }, () => {
      const xid = orderedXid();
      return this.placed(this.ranked(xid)[0], xid);
    });
  }
}

exports.GroupList = GroupList;
exports.groupNameIn = groupNameIn;
