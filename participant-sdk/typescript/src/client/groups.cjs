// Spreads transactions over several groups of coordinators. docs/guides/groups.md has the rules.
const { Joining } = require("../joining/joining.cjs");
const { Exchange, reasonOf } = require("../shared/coordinators/exchange.cjs");
const { GroupList, groupNameIn } = require("../shared/coordinators/group_list.cjs");
const { NotBegun, OutcomeUnknown, checkXid, markedBy } = require("../shared/outcomes.cjs");
const { Client } = require("./client.cjs");

/** @import { Listed } from "../shared/coordinators/group_list.cjs" */
/** @import { ClientOptions, Group, Groups as Declared, RouteOptions, Submission } from "../index.cjs" */

/** An empty transaction that aborts at once. Its rare protocol identifies it after the group has dropped its metadata. */
const CLAIM = { protocol: "3pc", mode: "interactive", timeout: "1ms" };

/** @param {Record<string, any>} transaction */
const isClaim = ({ protocol, mode, outcome, branches, metadata }) =>
  protocol === CLAIM.protocol &&
  mode === CLAIM.mode &&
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
  #links;

  /** @param {Iterable<Group>} groups @param {ClientOptions} [options] */
  constructor(groups, options = {}) {
    /** @param {Listed} group */
    const connect = ({ coordinators }) => ({
      client: new Client(coordinators, options),
      exchange: new Exchange(coordinators, options),
    });
    this.#list = new GroupList(groups);
    this.#options = options;
    this.#links = new Map(this.#list.all.map((group) => [group, connect(group)]));
    this.first = this.#link(this.#list.first).client;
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
    const fixed = this.#fixed(xid);
    if (fixed) return fixed;
    const [owner] = this.#list.ranked(keyOf(xid, key));
    if (!owner.adding) return this.#in(owner, xid);
    const previous = this.#list.establishedOwner(keyOf(xid, key));
    const old = this.#in(previous, xid);
    const body = JSON.stringify({ ...CLAIM, metadata: { moved_to_group: owner.name } });
    const path = `/v1/transactions/${old.xid}`;
    const answer = await this.#link(previous).exchange.request({ method: "PUT", path, body });
    if (!answer.ok && answer.body.code !== "xid-reused" && answer.body.code !== "xid-closed")
      throw markedBy(
        answer,
        new NotBegun(xid, `the group ${previous.name} has not released the xid: ${reasonOf(answer)}`),
      );
    // A group that has aborted the xid after an inquiry accepts any body, and answers with that abort.
    return answer.ok && isClaim(answer.body) ? this.#in(owner, xid) : old;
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
    return new Joining(name, this.#list.joinedRequests(this.#options), { strict: this.#options.strict });
  }

  /** @param {Listed} group */
  #link(group) {
    return /** @type {{ client: Client, exchange: Exchange }} */ (this.#links.get(group));
  }

  /** @param {Listed} group @param {string} xid */
  #in(group, xid) {
    return { client: this.#link(group).client, xid: this.#list.placed(group, xid) };
  }

  /** Returns the route of an xid that a result or an error has given, if that names a group. @param {string} xid */
  #fixed(xid) {
    checkXid(xid);
    const group = this.#list.namedBy(xid);
    if (!group && groupNameIn(xid)) throw new NotBegun(xid, `the xid ${xid} names a group that is not in the list`);
    return group && { client: this.#link(group).client, xid };
  }
}

exports.Groups = Groups;
