// Spreads transactions over several groups of coordinators. docs/guides/groups.md has the rules.
const { Joining } = require("../joining/joining.cjs");
const { GroupList, groupNameIn } = require("../shared/coordinators/group_list.cjs");
const { NotBegun, OutcomeUnknown, checkXid } = require("../shared/outcomes.cjs");
const { Client } = require("./client.cjs");

/** @import { Listed } from "../shared/coordinators/group_list.cjs" */
/** @import { ClientOptions, Group, Groups as Declared, RouteOptions, Submission } from "../index.cjs" */

/**
 * A claim is an empty transaction that reserves an xid which runs in another group. Its rare protocol identifies it
 * after the group has dropped its metadata.
 * @param {Record<string, any>} transaction
 */
const isClaim = ({ protocol, mode, outcome, branches, metadata }) =>
  protocol === "3pc" &&
  mode === "interactive" &&
  ((outcome === "aborted" && !branches?.length) || metadata?.moved_to_group !== undefined);

/** Other languages would write a number or an object differently. @param {string} xid @param {unknown} key */
function keyOf(xid, key) {
  if (key === undefined || key === null || typeof key === "string") return key || xid;
  throw new TypeError(`a key is a string, not ${typeof key}`);
}

/** @implements {Declared} */
class Groups {
  #list;
  #options;
  #clients;

  /** @param {Iterable<Group>} groups @param {ClientOptions} [options] */
  constructor(groups, options = {}) {
    this.#list = new GroupList(groups);
    this.#options = options;
    this.#clients = new Map(this.#list.all.map((group) => [group, new Client(group.coordinators, options)]));
    this.first = this.#client(this.#list.first);
  }

  /** @param {string} key */
  owner(key) {
    return this.#list.ranked(keyOf("", key))[0].name;
  }

  /** @param {string} xid @param {Submission} submission @param {RouteOptions} [options] */
  async submit(xid, submission, options) {
    if (submission.locks?.length) return this.first.submit(xid, submission);
    const route = await this.route(xid, options);
    return route.client.submit(route.xid, submission);
  }

  /** @param {string} xid @param {RouteOptions} [options] */
  async route(xid, { key } = {}) {
    return this.#fixed(xid) ?? this.#in(this.#list.ranked(keyOf(xid, key))[0], xid);
  }

  /** @param {string} xid @param {RouteOptions} [options] */
  async find(xid, { key } = {}) {
    const fixed = this.#fixed(xid);
    let isClaimed = false;
    for (const route of fixed ? [fixed] : this.#list.ranked(keyOf(xid, key)).map((group) => this.#in(group, xid))) {
      const status = await route.client.status(route.xid);
      if (status && !isClaim(status.answer)) return route;
      isClaimed ||= status !== undefined;
    }
    if (!isClaimed) return undefined;
    throw new OutcomeUnknown(xid, `${xid} has moved to a group that has not got it yet, or is not in the list`);
  }

  /** @param {string} name */
  joining(name) {
    return new Joining(name, this.#list.joinedRequests(this.#options));
  }

  /** @param {Listed} group */
  #client(group) {
    return /** @type {Client} */ (this.#clients.get(group));
  }

  /** @param {Listed} group @param {string} xid */
  #in(group, xid) {
    return { client: this.#client(group), xid: this.#list.placed(group, xid) };
  }

  /** Returns the route of an xid that a result or an error has given, if that names a group. @param {string} xid */
  #fixed(xid) {
    checkXid(xid);
    const group = this.#list.namedBy(xid);
    if (!group && groupNameIn(xid)) throw new NotBegun(xid, `the xid ${xid} names a group that is not in the list`);
    return group && { client: this.#client(group), xid };
  }
}

exports.Groups = Groups;
