import type { Client, Joining, Participants } from "../index.cjs";

export interface DevNodeOptions {
  /** The path of concordatd. Default: the variable CONCORDATD, or else the PATH. */
  program?: string | undefined;
  /** Settings of the node, such as `{ "transactions.default_timeout": "5s" }`. */
  settings?: Record<string, string> | undefined;
}
/** A real coordinator on a free port. It ends with this process at the latest. */
export interface DevNode {
  readonly url: string;
  readonly client: Client;
  /** Returns what the node has logged, also after it has stopped. */
  log(): string;
  /** Stops the node, which deletes its data. Further calls do nothing. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}
/** Starts `concordatd --dev`, and waits until it is ready. If the node does not start, the error has its log. */
export function startDevNode(options?: DevNodeOptions): Promise<DevNode>;

/** A prepared branch. Its rows are locked until it ends. */
export interface Branch {
  readonly xid: string;
  /** Commits the branch, and waits for its hooks. */
  commit(): Promise<void>;
  /** Aborts the branch, and waits for its hooks. */
  abort(): Promise<void>;
}
/** A step that is done. */
export interface Step {
  readonly xid: string;
  readonly result: any;
  /** Undoes the step with the payload of its compensation, by default its own. Rejects with `Refused`. */
  undo(payload?: unknown): Promise<void>;
}
export interface CallOptions {
  /** Headers of the call, for `currentBranch().header()`. */
  headers?: Record<string, string>;
  /** The metadata of the transaction. The functions get the keys that the service declares. */
  metadata?: Record<string, string>;
  /**
   * The role of PostgreSQL under which the functions run, so that row-level security applies. It gets the privilege to
   * publish events, and keeps it.
   */
  role?: string;
}
/** Plays the coordinator in the process of a test. */
export class Rehearsal {
  constructor(service: Participants<any>);
  /** Runs the function and prepares its branch. Rejects with `Refused` or `TryLater`. */
  prepare(participant: string, payload: unknown, options?: CallOptions): Promise<Branch>;
  /** Runs the function as a step of a saga, and commits. Rejects with `Refused` or `TryLater`. */
  step(participant: string, payload: unknown, options?: CallOptions): Promise<Step>;
  /** Aborts the branches that are still prepared. The rehearsal stays usable, so this fits into `afterEach`. */
  close(): Promise<void>;
}
/** Runs a test with a rehearsal, and aborts what the test leaves prepared, also after a failed assertion. */
export function rehearse<T>(service: Participants<any>, test: (rehearsal: Rehearsal) => Promise<T>): Promise<T>;
/**
 * Plays the coordinator for the joined transactions of these services while the test runs. A commit waits for
 * its hooks. The test gets a caller without a database. Tests that share a service must run one after the other.
 */
export function rehearseJoining<T>(
  services: Joining<any>[],
  test: (caller: Joining<undefined>) => Promise<T>,
): Promise<T>;
