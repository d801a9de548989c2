import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import type { SecureContextOptions } from "node:tls";
import type { Group } from "./client/group_types.cjs";

export * from "./client/group_types.cjs";
export * from "./locks/lock_types.cjs";

// Payloads

/** Converts between JSON text and the application's values, like the global `JSON`. */
export interface Json {
  parse(text: string): any;
  stringify(value: any): string | undefined;
}

/** A Standard Schema, as zod, Valibot and ArkType make them, or a function that converts a value or throws. */
export type Schema<T> =
  | {
      readonly "~standard": {
        validate(value: unknown): SchemaResult<T> | Promise<SchemaResult<T>>;
      };
    }
  | ((value: any) => T | Promise<T>);
export type SchemaResult<T> =
  { readonly value: T; readonly issues?: undefined } | { readonly issues: readonly { readonly message: string }[] };

// Errors of a function

/** Thrown by a function to vote no. The transaction or the saga aborts, and clients read the reason. */
export class Refused extends Error {
  /** @param options a `code` of at most 64 characters, and `details` of at most 16 KiB, written as a result is */
  constructor(reason?: string, options?: { code?: string | undefined; details?: unknown; cause?: unknown });
  code: string | undefined;
  details: any;
}
/** Thrown by a function if the same work can succeed again. Clients may repeat it, and a saga repeats the step. */
export class Conflict extends Refused {
  constructor(reason?: string);
}
/** Thrown by a function to roll its work back and be called again, until the transaction's timeout. */
export class TryLater extends Error {
  /**
   * @param milliseconds how long the coordinator waits. Default: 1000
   * @param reason a text for operators
   */
  constructor(milliseconds?: number, reason?: string);
  readonly milliseconds: number;
}

// Participants

export type Log = Pick<Console, "warn" | "error">;

export type Isolation = "read committed" | "repeatable read" | "serializable";

export interface ParticipantOptions {
  /** Has no effect, because each violation is an error. `false` is refused. */
  strict?: boolean | undefined;
  /** The base URLs of all nodes. */
  coordinators?: Iterable<string> | undefined;
  /**
   * All groups, in place of `coordinators`, for a service that takes part in several.
   * Sharding is beta: see docs/reference/stability.md.
   */
  groups?: readonly Group[] | undefined;
  /** The base URL of this service. With it the service registers its participants, and otherwise needs `secretFile`. */
  url?: string | undefined;
  /**
   * The scheme, host and port at which other replicas reach this very process. With it a joined transaction may call the
   * service several times. It needs `secretFile`, and one of the package's stores.
   */
  instanceUrl?: string | undefined;
  /**
   * A file with the output of `concordat participant secret NAME`. Without it the service requires the secret that it
   * gets from the cluster when it registers.
   */
  secretFile?: string | undefined;
  /** The token for coordinators with an access file. */
  token?: string | undefined;
  /** A file whose token takes its place. A change counts within a second. */
  tokenFile?: string | undefined;
  /** Certificates for coordinators and participants behind https://. */
  tls?: SecureContextOptions | undefined;
  /** How many functions run at the same time. Default: 8. The limit is the size of the pool less 2. */
  maxPrepares?: number | undefined;
  /** How many calls wait for one of these places, until none has come free for 500 ms. Default: 1024. */
  maxQueued?: number | undefined;
  /**
   * Lets coordinators send several calls in one request, which saves processor time under load. Such a call does not run
   * in the asynchronous context of the HTTP request. Default: false.
   */
  batches?: boolean | undefined;
  /** Milliseconds until the service asks for the outcome of a prepared branch. Default: 5000. */
  grace?: number | undefined;
  /** Milliseconds for which `stop()` waits for prepared branches. Default: 10,000. */
  stopTimeout?: number | undefined;
  /** Reads payloads, and writes results and events. By default a BigInt is written as a string. */
  json?: Json | undefined;
  /** A second store, for decisions. It is needed behind a pooler, or without `openConnection`. */
  decisions?: Pick<Store<any>, "query"> | undefined;
  /** False for a service that has only sagas and reservations, and so needs no XA or PREPARE. Default: true. */
  preparedTransactions?: boolean | undefined;
  /** On MySQL and MariaDB: the tables that are not InnoDB, and that no branch writes. */
  ignoredTables?: readonly string[] | undefined;
  /** The keys of a transaction's metadata that the functions get in `currentBranch().metadata`. */
  metadata?: readonly string[] | undefined;
  /**
   * Maps settings of PostgreSQL to keys of the metadata, and declares these keys. Each function runs with their values,
   * for row-level security. Work without a value is refused.
   */
  settings?: Readonly<Record<string, string>> | undefined;
  /** Gets warnings and errors. Default: `console`. */
  log?: Log | undefined;
}

/** Three functions that each commit at once. All get the payload of the branch. */
export interface Reservation<Tx, Payload> {
  /** Checks and converts the payload. */
  payload?: Schema<Payload>;
  /** Runs for a prepare. It throws `Refused` to vote no. Its return value is the result, if the client asks. */
  reserve(tx: Tx, payload: Payload): unknown;
  /** Runs for a commit. After an error it runs again, until it succeeds. */
  confirm(tx: Tx, payload: Payload): unknown;
  /** Runs for an abort. After an error it runs again, until it succeeds. */
  release(tx: Tx, payload: Payload): unknown;
  /** Runs `release` also after a `reserve` that failed or was interrupted, for effects outside the database. */
  releaseWhenBegun?: boolean;
}

export interface Reply {
  status: number;
  /** JSON text. */
  body: string;
  /** Send these with the response. */
  headers?: Record<string, string>;
}

export interface Metric {
  name: string;
  help: string;
  type: "counter" | "gauge";
  labelNames: string[];
  samples: { labels: Record<string, string>; value: number }[];
}

/** The participants of a service: their functions, and the routes that coordinators call. */
export class Participants<Tx> {
  /** Opens no connection yet. Throws if a URL in the options is invalid. */
  constructor(store: Store<Tx>, options?: ParticipantOptions);
  /**
   * Sets the function of a participant. It runs in a transaction of the store, which it neither commits nor rolls back.
   * Its return value is the result of a saga's step, or of a branch that asks for one. Throws if the name is taken.
   */
  on<Payload = any>(name: string, work: (tx: Tx, payload: Payload) => unknown): this;
  /** Sets a function with a typed payload. The service refuses a payload that does not fit the schema. */
  on<Payload>(name: string, schemas: { payload: Schema<Payload> }, work: (tx: Tx, payload: Payload) => unknown): this;
  /** Sets the function that undoes a saga's step, and gets its result. Without it the service refuses the undo. */
  undo<Payload = any, Result = any>(name: string, work: (tx: Tx, payload: Payload, result: Result) => unknown): this;
  /** Sets an undo with a typed payload, a typed result, or both. */
  undo<Payload = any, Result = any>(
    name: string,
    schemas: { payload?: Schema<Payload>; result?: Schema<Result> },
    work: (tx: Tx, payload: Payload, result: Result) => unknown,
  ): this;
  /** Adds a participant that holds no locks until the decision (try, confirm, cancel). Throws if the name is taken. */
  reservation<Payload = any>(name: string, functions: Reservation<Tx, Payload>): this;
  /**
   * Lets endpoints and callers of this service join transactions, as the participant `name`. Call it before `start()`.
   * Joining is beta: see docs/reference/stability.md.
   * @param options `deadline`: milliseconds for which a request to the coordinators is repeated. Default: 30,000
   */
  joining(name: string, options?: Pick<ClientOptions, "deadline">): Joining<Tx>;
  /** Begins to register the participants and to end branches in doubt. Call it before the application's migrations. */
  start(): void;
  /**
   * Puts new work off, and waits up to `stopTimeout` for the open parts and prepared branches of this process, and for
   * their hooks. Call it before the server and the pool close.
   */
  stop(): Promise<void>;
  /** Returns what keeps the service from taking part, with the remedy, or undefined if it is ready. */
  problem(): Promise<string | undefined>;
  /** Returns the metrics in the Prometheus text format. */
  metrics(): string;
  /** Returns the metrics as values, for a registry other than prom-client's. */
  collectMetrics(): Metric[];
  /** Serves /v1/branches in Express, NestJS and node:http. */
  readonly handler: (request: IncomingMessage, response: ServerResponse) => Promise<void>;
  /** Serves /v1/branches in Hono, Next.js, Deno and Bun. */
  readonly fetch: (request: Request) => Promise<Response>;
  /** Serves one call in any other framework. The names of the headers must be in lower case. */
  serve(method: string, path: string, headers: IncomingHttpHeaders, body?: unknown): Promise<Reply>;
  /** Carries out a call without HTTP and its secret, and waits for hooks. concordat-sdk/testing uses it. */
  carryOut(
    operation: string,
    xid: string,
    branch: number,
    body: Record<string, unknown>,
    headers?: IncomingHttpHeaders,
  ): Promise<Reply>;
}

/**
 * Runs a task, usually the migrations, and meanwhile ends the branches that earlier processes have left prepared.
 * Their locks would block the task for ever. Returns or throws what the task does.
 */
export function withRecovery<T>(
  store: Store<any>,
  task: () => PromiseLike<T>,
  options?: Pick<
    ParticipantOptions,
    "coordinators" | "token" | "tokenFile" | "tls" | "grace" | "decisions" | "preparedTransactions" | "log"
  >,
): Promise<T>;

// The branch

export type Hook = () => unknown;

/** The branch that a function works for. */
export interface CurrentBranch {
  readonly xid: string;
  /** -1 in a joined transaction, whose work runs before the branch has a number. */
  readonly branch: number;
  readonly participant: string;
  /** The work is a step of a saga or its undo, and commits at once. */
  readonly isStep: boolean;
  readonly isUndo: boolean;
  /** The results of the steps that this step `uses`, by their names. */
  readonly results: Record<string, any>;
  /** The values of the keys that the service declares as `metadata`. Joined work has none. */
  readonly metadata: Readonly<Record<string, string | undefined>>;
  /** Returns a header of the coordinator's call. `confirm` and `release` get the mapped headers of `reserve`. */
  header(name: string): string | undefined;
  /** Adds an event to the outbox, in the transaction of the work. Returns its id. Rejects after the function's end. */
  publish(topic: string, payload: unknown, options?: EventOptions): Promise<string>;
  /** The same for each event in turn, but with few statements. If one event is invalid, none is written. */
  publishAll(events: Iterable<{ topic: string; payload: unknown } & EventOptions>): Promise<string[]>;
  /** Rejects with SQLSTATE LK409 if this database has seen a newer token of the lock. Await it before the writes. */
  fence(lock: string, token: number | bigint | string): Promise<void>;
  /** Runs the hook in this process once the work has committed. A crash loses it. Its error is logged. */
  afterCommit(hook: Hook): void;
  /** Runs the hook in this process once the work is rolled back. A crash loses it. Its error is logged. */
  afterAbort(hook: Hook): void;
}

/** Returns the branch of the running function, also in the code that it calls. Throws outside a function. */
export function currentBranch(): CurrentBranch;
/**
 * Returns the handle that the running function or the effect of `once()` has on this store, or else undefined. In an
 * endpoint that joins, all statements on it are one transaction.
 */
export function currentTransaction<Tx>(store: Store<Tx>): Tx | undefined;
/** Runs a task as if no function were running. Its queries through TypeORM or Sequelize commit by themselves. */
export function outsideBranch<T>(task: () => T): T;

/**
 * Returns a stand-in for the store's pool or client. It uses `currentTransaction(store)` if there is one, and else
 * `database`. TypeORM and Sequelize need none.
 */
export function ambient<Database extends object>(store: Store<any>, database: Database): Database;
/**
 * Runs the work in a new transaction, or in that of an enclosing call. In a function or in joined work it is an inner
 * transaction. Its error fails a joined transaction.
 */
export function withTransaction<Tx, T>(store: Store<Tx>, work: (tx: Tx) => T | PromiseLike<T>): Promise<T>;
export function withTransaction<Tx, T>(
  store: Store<Tx>,
  work: (tx: Tx) => T | PromiseLike<T>,
  options: { isolation?: Isolation | undefined } | undefined,
): Promise<T>;
/** Does what `CurrentBranch.fence` does, in any open transaction of the application. */
export function fence<Tx>(store: Store<Tx>, tx: Tx, lock: string, token: number | bigint | string): Promise<void>;

// Joined transactions

export interface TransactionOptions {
  /** The level of the caller's own work. Default: that of the store. */
  isolation?: Isolation | undefined;
  /** Milliseconds until the coordinators abort the transaction. Default: theirs. */
  timeout?: number | undefined;
  /** Stored with the transaction, and shown to operators. */
  metadata?: Record<string, string> | undefined;
  /** What operators see as the caller's endpoint. Default: the name of the function. */
  name?: string | undefined;
}

export interface EndpointOptions {
  /** Makes the work of a joined request one transaction at this level. */
  isolation?: Isolation | undefined;
  /**
   * One transaction may call the endpoint several times. Each call is a branch that does not see the others. It excludes
   * `instanceUrl`.
   */
  independent?: boolean | undefined;
  /** Answers a request without a transaction with 400, so that the endpoint never commits by itself. */
  required?: boolean | undefined;
  /** What operators see after the method. Default: the route in Express, and else the path. */
  route?: string | undefined;
}

/** A service's access to joined transactions. `Participants.joining` and `Client.joining` return it. */
export abstract class Joining<Tx = unknown> {
  /**
   * Runs the work in a transaction, which the endpoints that it calls through `wrapFetch` join. Returns its value after
   * the commit. Rejects with the error of the work, `Aborted`, `OutcomeUnknown` or `NotBegun`. Inside a joined
   * transaction the work is a part of that one, also on a second database. To enter a second database again, its
   * service needs `instanceUrl`.
   */
  transaction<T>(work: (tx: Tx) => T | PromiseLike<T>, options?: TransactionOptions): Promise<T>;
  /**
   * Wraps a handler of Express or node:http, so that it joins the transaction of its request. The work ends when the
   * response has ended and the handler's promise is fulfilled. Without a transaction the handler runs unchanged.
   *
   * An error rolls the work back before the error handlers run, and drops the response. In node:http the promise then
   * rejects, and you send a response. The work is also rolled back if the caller hangs up. If the handler runs on after
   * its response, its own listeners for `finish` and `close` run at once.
   */
  endpoint<In extends IncomingMessage, Out extends ServerResponse>(
    handler: (request: In, response: Out, next: (error?: any) => void) => unknown,
    options?: EndpointOptions,
  ): (request: In, response: Out, next?: (error?: any) => void) => Promise<void>;
  /**
   * Middleware that passes a further request on to the replica that has its part. Mount it before authentication and
   * body parsers. It also serves the other databases of this process that have the same `instanceUrl`.
   * Behind it, a write is the violation `bypass` if the request has a transaction and its Express route lacks
   * `endpoint`. Middleware before an endpoint may write.
   */
  readonly forward: (request: IncomingMessage, response: ServerResponse, next: () => void) => void;
  /** Middleware that answers a request of a transaction with 400. Mount it between joining routes and the others. */
  readonly rejectOthers: (request: IncomingMessage, response: ServerResponse, next: () => void) => void;
}

/**
 * Returns a `fetch` that carries the joined transaction and collects receipts. It follows no redirect in a transaction.
 * It changes nothing in `outsideTransaction`, and in requests without a transaction that have passed `endpoint` or
 * `rejectOthers`. In a participant's handler it sends only GET and HEAD. Elsewhere it rejects each call.
 * @param send Default: the global `fetch`
 */
export function wrapFetch(send?: typeof fetch): typeof fetch;
/** @param options `strict` has no effect, and `false` is refused */
export function wrapFetch(send: typeof fetch | undefined, options: { strict?: boolean | undefined }): typeof fetch;
/** Runs a task whose calls and queries are no part of the running transaction. They commit by themselves. */
export function outsideTransaction<T>(task: () => T | PromiseLike<T>): Promise<T>;
/** Returns the xid of the running joined transaction or branch, or else undefined. */
export function currentXid(): string | undefined;

// Events

/** The exact value of a Kafka record. */
export class Payload {
  private constructor();
  readonly value: Uint8Array | null;
  static bytes(data: ArrayBufferView | ArrayBuffer): Payload;
  /** UTF-8, without quotes. */
  static text(text: string): Payload;
  /** A string gets quotes, and null becomes `null`. */
  static json(value: unknown, json?: Json): Payload;
  /** No value, which deletes the key from a compacted topic. */
  static tombstone(): Payload;
}

export interface EventOptions {
  /** A UUID. Default: a random one. */
  id?: string | undefined;
  /** Has no effect, because each violation is an error. `false` is refused. */
  strict?: boolean | undefined;
  /** Default: 900,000. The relay and the topic must allow a higher limit. */
  maxPayloadBytes?: number | undefined;
  /** Default: the log of the service, or `console`. */
  log?: Log | undefined;
  /** Events with the same key keep their order. */
  key?: string | Uint8Array | undefined;
  type?: string | undefined;
  /** The library adds `traceparent` and `tracestate`. */
  headers?: Record<string, string> | undefined;
  /** Writes a bare payload that is no string. A string is sent as it is. */
  json?: Json | undefined;
}

/** Adds an event to the outbox, in an open transaction of the application. Returns the id of the event. */
export function publish<Tx>(
  store: Store<Tx>,
  tx: Tx,
  topic: string,
  payload: unknown,
  options?: EventOptions,
): Promise<string>;

export interface KafkaMessage {
  offset: string | number | bigint;
  /** Milliseconds since 1970. */
  timestamp?: string | number | bigint | undefined;
  /** An object, a Map, or a list of objects. */
  headers?: object | undefined;
}
/** A record of KafkaJS, Confluent's client, node-rdkafka or @platformatic/kafka. */
export type KafkaRecord = { topic: string; partition: number } & (KafkaMessage | { message: KafkaMessage });

export interface OnceOptions {
  /** Set it if the topic has `LogAppendTime`. */
  logAppendTime?: boolean;
  /** For how long the inbox keeps ids. Default: 8. */
  keepDays?: number;
  /** Has no effect, because each violation is an error. `false` is refused. */
  strict?: boolean | undefined;
  /** Default: `console`. */
  log?: Log | undefined;
}

/** The inbox cannot know whether the consumer has processed a record. `concordat inbox settle` decides it. */
export class UnknownRecord extends Error {}

/**
 * Runs the effect of a record in a transaction, unless this consumer has processed the record before. Returns whether
 * the effect ran. After an error nothing is recorded, so the next delivery runs it again.
 *
 * In a running transaction each call has a savepoint, and the calls run in turn. Send no other statements meanwhile.
 */
export function once<Tx>(
  store: Store<Tx>,
  consumer: string,
  record: KafkaRecord,
  effect: (tx: Tx) => unknown,
  options?: OnceOptions,
): Promise<boolean>;

// Tables

/** Returns one SQL statement that installs or upgrades Concordat's tables and functions. It can run repeatedly. */
export function schemaSql(): string;
/** Runs `schemaSql()` or `mysqlSchemaStatements()` through the store. Rejects with the error of the database. */
export function installSchema(store: Pick<Store<any>, "query" | "dialect">): Promise<void>;
/** Returns the names of Concordat's tables as `schema.table`, for tools that must leave them alone. */
export function tableNames(schema?: string): string[];
/** Returns the statements that install Concordat on MySQL and MariaDB. Run each without parameters. */
export function mysqlSchemaStatements(): string[];
/** Returns the names of Concordat's tables on MySQL and MariaDB, for tools that must leave them alone. */
export function mysqlTableNames(): string[];

// The client

export interface Branch {
  participant: string;
  payload: unknown;
  /** Asks for the result of a branch or a held step, which `resultOf` gives. */
  result?: boolean | undefined;
  [member: string]: unknown;
}
export interface Step extends Branch {
  name: string;
}
/** Branches take effect together, steps one after the other. Their members and those of locks are as in the API. */
export type Submission = ({ branches: Branch[]; steps?: never } | { steps: Step[]; branches?: never }) & {
  locks?: { name: string; [member: string]: unknown }[];
  protocol?: string;
  /** Milliseconds. */
  timeout?: number;
  /**
   * By default `submit` waits for the decision, and up to three more seconds for completion. "completion" waits until
   * the deadline, "decision" does not wait for completion, and with "begun" the outcome may be "undecided".
   */
  waitFor?: "begun" | "decision" | "completion";
  /** How often the work runs again after a conflict, under the xids `XID.2`, `XID.3` and so on. Default: 0. */
  conflictRetries?: number;
  metadata?: Record<string, string>;
};
export interface Committed {
  /** The xid of the last run. */
  xid: string;
  /** The results of a saga's steps, by their names. */
  results: Record<string, any>;
  /**
   * Returns the result of a branch by its position from 0, or of a step by its name. `null` is a value. Throws if the
   * result was not asked for, or has expired.
   */
  resultOf<T = any>(branch: number | string): T;
  /** The transaction as the coordinator has sent it. */
  answer: Record<string, any>;
}
export interface Result extends Committed {
  /** "undecided" only with `waitFor: "begun"`. */
  outcome: "committed" | "undecided";
  /** All participants have committed, so a read sees their work. */
  completed: boolean;
}
export interface Status extends Committed {
  outcome: "committed" | "aborted" | "undecided";
  /** All participants have carried out the decision. */
  completed: boolean;
  reason: string | undefined;
  /** Of the refusal that has aborted the transaction, as are the `details`. */
  code?: string;
  details?: any;
  /** The same work may succeed under a new xid. */
  isConflict: boolean;
}
/** A transaction that has begun. */
export interface Handle {
  readonly xid: string;
  /** Waits for the outcome, as `Client.submit` does. Rejects with `Aborted` or `OutcomeUnknown`. */
  result(): Promise<Result>;
  /** Calls `Client.status` with this xid. */
  status(): Promise<Status | undefined>;
  /** Calls `Client.abort` with this xid. */
  abort(): Promise<Status | undefined>;
}

export interface SagaOptions extends Omit<TransactionOptions, "name"> {
  /** A saga has no work of its own. */
  isolation?: undefined;
  /** Stops the run, unless its commit or abort has begun. */
  signal?: AbortSignal | undefined;
}
export interface StepOptions<T> {
  /** Steps whose order can change need a unique name. Default: the next number. */
  name?: string;
  /** How the participant undoes the step: with the same payload, not at all, or with another payload. */
  compensation: "same" | "none" | { payload: unknown };
  /** Checks and converts the result. One that does not fit stops the run. */
  result?: Schema<T>;
  /** Milliseconds for one call of the participant. */
  timeout?: number;
}
/** One run of a saga. Steps run one after the other, and reject with `Refused`, `Aborted` or `SagaStopped`. */
export interface Saga {
  readonly xid: string;
  /** When the first run opened the saga. */
  readonly started: Date;
  /** Runs a step, and returns its result. A step that an earlier run has finished gives what it gave then. */
  step<T = any>(participant: string, payload: unknown, options: StepOptions<T>): Promise<T>;
  /** Prepares a step, and asks for its result. A schema checks and converts it. */
  hold<T = any>(
    participant: string,
    payload: unknown,
    options: { result: true | Schema<T>; timeout?: number; name?: string },
  ): Promise<T>;
  /** Prepares a step, which commits or rolls back with the saga. */
  hold(participant: string, payload: unknown, options?: { timeout?: number; name?: string }): Promise<void>;
}

export interface ClientOptions {
  /** Only implies `reserveRetryXids`, because each violation is an error. `false` is refused. */
  strict?: boolean | undefined;
  /** The token for coordinators with an access file. */
  token?: string | undefined;
  /** A file whose token takes its place. A change counts within a second. */
  tokenFile?: string | undefined;
  /** Certificates for coordinators behind https://. */
  tls?: SecureContextOptions | undefined;
  /** Milliseconds that a call may take, beyond the timeout of a saga. Default: 30,000. */
  deadline?: number | undefined;
  /** For `conflictRetries`: no new xid may end like `.2`, and `status` and `abort` follow runs. */
  reserveRetryXids?: boolean | undefined;
  /** Has no effect: a transaction inside another always needs `outsideTransaction`. `false` is refused. */
  requireOutside?: boolean | undefined;
  /** Writes payloads and reads results. By default a BigInt is written as a string. */
  json?: Json | undefined;
}

/** Starts transactions. An abort is an error, so that no caller takes it for a success. */
export class Client {
  /** Takes the base URLs of all nodes. Throws a TypeError if there is none, or one is invalid. */
  constructor(coordinators: Iterable<string>, options?: ClientOptions);
  /**
   * Carries out a transaction or a saga once, however often the same submission is repeated under this xid. The xid
   * matches `[A-Za-z0-9._-]{1,64}`. Rejects with `Aborted`, `OutcomeUnknown` or `NotBegun`.
   */
  submit(xid: string, submission: Submission): Promise<Result>;
  /** Begins a transaction or a saga, and does not wait for its outcome. Rejects with `OutcomeUnknown` or `NotBegun`. */
  start(xid: string, submission: Submission): Promise<Handle>;
  /**
   * Runs a function as a saga, and returns its value after the commit. A later call with this xid continues it, so
   * the function must take the same steps for the same results. `Refused` that leaves it aborts the saga. Any other
   * error passes, and decides nothing. Also rejects with `Aborted`, `SagaStopped`, `OutcomeUnknown` or `NotBegun`.
   */
  saga<T>(xid: string, work: (saga: Saga) => T | PromiseLike<T>, options?: SagaOptions): Promise<T>;
  /**
   * Runs a function during a cut, and returns its value once the cut is confirmed. The function starts one snapshot in
   * each database. Commits wait meanwhile, so read the snapshots afterwards. After a broken cut it runs again, and must
   * first end its earlier snapshots. Its errors release the hold and pass. Also rejects with `CutError`.
   */
  cut<T>(work: (cut: Cut) => T | PromiseLike<T>, options?: CutOptions): Promise<T>;
  /**
   * Lets a service without a database open joined transactions and pass them on. Operators see its `name`.
   * Joining is beta: see docs/reference/stability.md.
   */
  joining(name: string): Joining<undefined>;
  /** Returns the status, or undefined if the group does not know the xid. Rejects with `OutcomeUnknown`. */
  status(xid: string): Promise<Status | undefined>;
  /**
   * Aborts a transaction unless it has committed: read `outcome`. Returns undefined if the group does not know the
   * xid. Rejects with `OutcomeUnknown`.
   */
  abort(xid: string): Promise<Status | undefined>;
}

/** The base class of the errors that say how a transaction has ended, or that its outcome is unknown. */
export class TransactionError extends Error {
  constructor(xid: string, reason: string);
  readonly xid: string;
}
/** The transaction has no effect, or its steps are being undone. */
export class Aborted extends TransactionError {
  constructor(xid: string, reason: string, conflict?: boolean);
  /** Another transaction was in the way: the same work may succeed under a new xid. */
  get isConflict(): boolean;
  /** Of the refusal that has aborted the transaction, as are the `details`. */
  readonly code: string | undefined;
  readonly details: any;
}
/** The transaction may have committed, or may commit later. Submit it again with the same xid. */
export class OutcomeUnknown extends TransactionError {}
/** The call has begun nothing: no coordinator could be reached, or the submission is wrong. */
export class NotBegun extends TransactionError {}
/** This run of a saga cannot go on, and has decided nothing. Another run may continue until the timeout. */
export class SagaStopped extends TransactionError {}
/** An earlier run has committed the saga, and the group has forgotten its results. Do not run it again. */
export class AlreadyCommitted extends SagaStopped {}

// Cuts

export interface CutOptions {
  /** Registered names. Default: all participants. */
  participants?: readonly string[] | undefined;
  /** Milliseconds for which commits may be held, at most 2000. After that the cut is broken. Default: 500. */
  limit?: number | undefined;
  /** The number of cuts that are tried. Default: 5. */
  attempts?: number | undefined;
}

/** A short time in which no transaction is half committed at the chosen participants. */
export interface Cut {
  readonly id: string;
  /** The xids of unfinished sagas, which the snapshots may show in part. */
  readonly sagas: readonly string[];
  /**
   * The group was restored, so branches may commit without it. Then list the prepared branches before the snapshots,
   * and discard the snapshots if only some show one of these xids as committed.
   */
  readonly restored: boolean;
}

/** No cut was confirmed: discard the snapshots. */
export class CutError extends Error {
  constructor(code: string, reason: string);
  /** "cut-broken", "cut-busy", "participant-behind", "unavailable", or another code of the API. */
  readonly code: string;
}

// Stores

export type Value = string | number | boolean | null;

/** "mysql" also stands for MariaDB. */
export type Dialect = "postgresql" | "mysql";

/** What the server says of an error. Class 08 also stands for a connection that broke or could not be made. */
export interface Explanation {
  sqlstate: string;
  message: string;
  /** The number of the error on MySQL and MariaDB. */
  errno?: number | undefined;
  /** The server's function that raised the error. */
  routine?: string | undefined;
}

/** Connects the library to the service's database library. Only `transaction` and `query` are required. */
export interface Store<Tx> {
  /** Runs the work in a transaction. Commits when the work is fulfilled. Otherwise rolls back, and rejects. */
  transaction(work: (tx: Tx) => Promise<void>): Promise<unknown>;
  /**
   * Runs SQL with `$1` for the first value, and returns the first value of the first row. With `tx` it is a part of
   * that transaction, without it commits by itself. SQL without values may be several statements in one message.
   */
  query(sql: string, values: Value[], tx?: Tx): Promise<unknown>;
  /** Default: "postgresql". Only the package's stores have "mysql", where `query` takes one statement, with `?`. */
  readonly dialect?: Dialect | undefined;
  /** The size of the pool. */
  readonly connections?: number | undefined;
  /** Finds the SQLSTATE in an error that hides the one of the driver. */
  explain?(error: unknown): Explanation | undefined;
  /** Tells whether an error without a SQLSTATE is a conflict, such as one of optimistic locking. */
  isConflict?(error: unknown): boolean;
  /** Opens a connection outside the pool, with the settings of the pool. Decisions run on it. */
  openConnection?: (() => Promise<Connection>) | undefined;
  /** Hands a transaction of `transaction()` over to a branch. Without it the handle outlives the function. */
  control?(tx: Tx): TransactionControl | undefined;
  /** Checks the configuration. With a `problem` the service is not ready. `start()` logs a `warning`. */
  check?(): { problem?: string; warning?: string };
}

/** A connection with autocommit. */
export interface Connection {
  /** Runs SQL as `Store.query` does. */
  query(sql: string, values: Value[]): Promise<unknown>;
  /** Tells whether the connection is known to be lost. */
  isBroken?(): boolean;
  close(): Promise<void>;
}

export interface Hooks {
  afterCommit: Hook[];
  afterAbort: Hook[];
}

/** The library's access to the transaction of a branch. */
export interface TransactionControl {
  /** Runs a statement of the library in the transaction, also after `close()`. */
  query(sql: string, values: Value[]): Promise<unknown>;
  /** Does what the ORM does before a commit. */
  beforeCommit?(): Promise<void>;
  /**
   * Ends the handle, and waits for its queries. Rejects if the work has tried to end the transaction.
   * @param isExempt tells whether the running code is the store's own, which may use the handle until the store ends it
   */
  close(isExempt?: () => boolean): Promise<void>;
  /** Tells whether the connection is lost. Without it the library asks the server. */
  isBroken?(): boolean;
  /** Tells whether the work has sent a statement after `close()`. A joined request then gives no receipt. */
  hasLateStatement?(): boolean;
  /** Returns the ORM's hooks, which the store must not run itself. */
  hooks?(): Hooks;
}
