import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import type { SecureContextOptions } from "node:tls";

export type Value = string | number | boolean | null;

/**
 * What the server says of an error. Class 08 also stands for a connection that broke: nobody knows whether the last
 * statement has had an effect.
 */
export interface Explanation {
  sqlstate: string;
  message: string;
}

/**
 * All that the package needs of a service's database library. Its transactions are those that the service has
 * everywhere else.
 */
export interface Store<Tx> {
  /** Commits when the work is fulfilled. When it is rejected, it rolls back and is rejected itself. */
  transaction(work: (tx: Tx) => Promise<void>): Promise<unknown>;
  /**
   * Runs SQL with `$1` for the first value. The first value of the first row. With `tx` it is a part of that
   * transaction. Without, it runs by itself: autocommit. Where there are no values it may be several statements, which
   * go to the server in one message.
   */
  query(sql: string, values: Value[], tx?: Tx): Promise<unknown>;
  /** The most that the pool opens, if the store knows it. */
  readonly connections?: number;
  /** For libraries that hide the errors of pg. */
  explain?(error: unknown): Explanation | undefined;
}

/** Thrown by the work: it refuses, and with it the transaction or the saga. Clients read the reason. */
export class Refused extends Error {}

/** All have defaults that serve. */
export interface ParticipantOptions {
  /** Base URLs of all nodes. */
  coordinators?: Iterable<string> | undefined;
  /** Where coordinators and other participants reach this service. Without it somebody else registers it. */
  url?: string | undefined;
  /**
   * What `concordat participant secret NAME` printed, a line each. Without it whoever reaches the service is obeyed.
   */
  secretFile?: string | undefined;
  /** For coordinators with an access file. */
  token?: string | undefined;
  /** Towards coordinators and participants behind https://. */
  tls?: SecureContextOptions | undefined;
  /** Branches that are prepared at a time: 8, or fewer where the pool is small. */
  maxPrepares?: number | undefined;
  /** Milliseconds after which a prepared branch is inquired about: 5000. */
  grace?: number | undefined;
  /** The console, unless given. */
  log?: Pick<Console, "warn" | "error"> | undefined;
}

export interface Reply {
  status: number;
  /** JSON. */
  body: string;
}

/** The participants of a service: names, the work that is done under each, and the routes that coordinators call. */
export class Participants<Tx> {
  constructor(store: Store<Tx>, options?: ParticipantOptions);
  /**
   * The work runs in a transaction of the store, which it neither commits nor rolls back. What it returns is the result
   * of a saga's step.
   */
  on<Payload = any>(name: string, work: (tx: Tx, payload: Payload) => unknown): this;
  /** Undoes a saga's step, whose result it gets. Without it the service refuses to undo the step. */
  undo<Payload = any, Result = any>(name: string, work: (tx: Tx, payload: Payload, result: Result) => unknown): this;
  /** Registers the participants, and looks after branches in doubt every second. */
  start(): void;
  /** New work is put off. Commits are served until the server closes; other replicas go on with the rest. */
  stop(): Promise<void>;
  /** What keeps the service from taking part, with what mends it; for readiness. */
  problem(): Promise<string | undefined>;
  /** At /v1/branches, for Express, NestJS and node:http. */
  readonly handler: (request: IncomingMessage, response: ServerResponse) => Promise<void>;
  /** At /v1/branches, for Hono, Next.js, Deno and Bun. */
  readonly fetch: (request: Request) => Promise<Response>;
  /** For any other framework. Names of headers are in lower case. */
  serve(method: string, path: string, headers: IncomingHttpHeaders, body?: unknown): Promise<Reply>;
  /** Without HTTP and its secret, for concordat-sdk/testing. */
  carryOut(operation: string, xid: string, branch: number, body: Record<string, unknown>): Promise<Reply>;
}

export interface Branch {
  participant: string;
  payload: unknown;
  [member: string]: unknown;
}
export interface Step extends Branch {
  name: string;
}
/**
 * Branches take effect together, or steps one after the other. Their members, and those of locks, are those of the API.
 */
export type Submission = ({ branches: Branch[]; steps?: never } | { steps: Step[]; branches?: never }) & {
  locks?: { name: string; [member: string]: unknown }[];
  protocol?: string;
  /** Milliseconds. */
  timeout?: number;
  /** With "begun" the result says nothing about the outcome. */
  waitFor?: "begun" | "decision" | "completion";
  metadata?: Record<string, string>;
};
export interface Committed {
  xid: string;
  /** Of a saga's steps, by their names. */
  results: Record<string, any>;
  /** The whole of it. */
  answer: Record<string, any>;
}

/** Starts transactions. An abort is an error, so that nobody takes it for a success. */
export class Client {
  /** `deadline` is how many milliseconds a call may take at most, beyond the timeout of a saga: 30,000. */
  constructor(
    coordinators: Iterable<string>,
    options?: { token?: string | undefined; tls?: SecureContextOptions | undefined; deadline?: number | undefined },
  );
  /**
   * The xid is yours, `[A-Za-z0-9._-]{1,64}`: however often the same submission is repeated under it, and by whom, it
   * is carried out once. Rejected with Aborted, OutcomeUnknown or NotBegun.
   */
  submit(xid: string, submission: Submission): Promise<Committed>;
}

export class TransactionError extends Error {
  constructor(xid: string, reason: string);
  readonly xid: string;
}
/** Nothing has happened anywhere, or is undone. */
export class Aborted extends TransactionError {
  constructor(xid: string, reason: string, conflict?: boolean);
  /** Another transaction was in the way: the same work may succeed under a new xid. */
  get isConflict(): boolean;
}
/** It may have been committed, or may still be. Submit the same again, with the same xid. */
export class OutcomeUnknown extends TransactionError {}
/** Nothing was begun: no coordinator could be reached, or the submission is wrong. */
export class NotBegun extends TransactionError {}
