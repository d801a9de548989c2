import type { Client, ClientOptions, Joining, Result, Submission } from "../index.cjs";

/** A group of coordinators. */
export interface Group {
  /** Matches `[a-z0-9-]{1,16}`. It decides which keys the group gets, so it must never change. */
  name: string;
  /** The base URLs of the group's nodes. */
  coordinators: Iterable<string>;
}

export interface RouteOptions {
  /** Chooses the group to ask, in place of the xid. Nodes that have a list of groups pass the request on to its home. */
  key?: string | undefined;
}

/** The client of a transaction's group, and the xid to pass to that client. */
export interface Route {
  readonly client: Client;
  readonly xid: string;
}

/**
 * Spreads transactions over several groups of coordinators.
 * Sharding is beta: see docs/reference/stability.md.
 */
export class Groups {
  /** Throws a TypeError if the list is invalid. */
  constructor(groups: Iterable<Group>, options?: ClientOptions);
  /** The client of the first group, which has all locks. */
  readonly first: Client;
  /** Returns the name of the group that gets new transactions with this key. */
  owner(key: string): string;
  /** Does what `Client.submit` does, at the xid's group. A transaction with locks goes to the first group. */
  submit(xid: string, submission: Submission, options?: RouteOptions): Promise<Result>;
  /** Returns the client and the xid with which to begin or repeat a transaction. Rejects with `NotBegun`. */
  route(xid: string, options?: RouteOptions): Promise<Route>;
  /** Returns the route of an existing transaction, or undefined. It only reads. Rejects with `OutcomeUnknown`. */
  find(xid: string, options?: RouteOptions): Promise<Route | undefined>;
  /** Does what `Client.joining` does. Each transaction is opened at a random group. */
  joining(name: string): Joining<undefined>;
}
