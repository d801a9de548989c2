// The scene service of tests/scenes/README.md.
import { AsyncResource } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { Readable } from "node:stream";
import { json } from "node:stream/consumers";
import { finished } from "node:stream/promises";
import {
  Aborted,
  Client,
  Conflict,
  Locks,
  NotBegun,
  OutcomeUnknown,
  Refused,
  TryLater,
  currentBranch,
  currentTransaction,
  currentXid,
  once,
  outsideTransaction,
  withTransaction,
  type Joining,
  type Participants,
} from "concordat-sdk";
import { z } from "zod";
import { Prisma } from "./generated/client.js";
import { runCut, runSaga, told, type Action } from "./scene_callers.js";
import { callGroups, runNode } from "./scene_groups.js";
import { databaseOf, handlerActions, type Memory } from "./scene_handlers.js";
import { callLocks } from "./scene_locks.js";
import { actionsOf, callerOf, serverOf } from "./scene_servers.js";
import { APPLICATIONS, MYSQL_APPLICATIONS, type Application } from "./scene_stores.js";

const DUPLICATE_COLUMN = 1060;
const WITH_RESULT = ["describe", "call", "echo", "try", "no-context", "outside", "transaction", "submit"];
const HANDLER_RESULTS = ["block", "second", "savepoint", "read", "locked", "fenced", "once"];
const withoutContext = AsyncResource.bind((task: () => unknown) => task());

const FAILURES: Record<string, (detail: any) => unknown> = {
  bug: (nothing) => nothing.length,
  network: (url) => fetch(url),
  eof: () => finished(new Readable().destroy()),
  text: (message) => Promise.reject(new Error(message)),
};

class Actor {
  kept: unknown;
  detached: Promise<unknown>[] = [];
  joining!: Joining;
  #other: Promise<Application> | undefined;
  readonly app: Application;

  constructor(
    readonly open: () => Application,
    readonly call: ReturnType<typeof callerOf>,
    readonly locks: Locks,
    readonly client: Client,
  ) {
    this.app = open();
  }

  /** A second store on the same database, with a pool of its own. */
  other = () =>
    (this.#other ??= (async (app: Application) => {
      await app.connect?.();
      return app;
    })(this.open()));

  #loaded = new WeakMap<IncomingMessage, Memory>();

  load = async (request: IncomingMessage) => {
    const [{ "x-load": query, "x-audit": statement }, memory] = [request.headers, {}];
    this.#loaded.set(request, memory);
    if (query) await this.run(databaseOf(this.app), [["read", query]], memory);
    if (statement) await this.app.pooled(String(statement));
  };

  handle = async (request: IncomingMessage, response: ServerResponse, isBare = false) => {
    const actions: Action[] = await actionsOf(request);
    if (isBare) return { value: (await this.run(databaseOf(this.app), actions, this.#loaded.get(request))) ?? null };
    const run = (tx: unknown) =>
      this.run(
        tx,
        actions.filter(([name]) => name !== "answer"),
      );
    const value =
      (await (currentXid() ? run(currentTransaction(this.app.store)) : withTransaction(this.app.store, run))) ?? null;
    const [, status, bytes] = actions.find(([name]) => name === "answer") ?? [];
    if (status) response.setHeader("X-Scene", "yes").statusCode = status;
    return { value, padding: status && "x".repeat(bytes) };
  };

  async transaction(joining: Joining, actions: Action[], timeout: number) {
    let xid;
    const work = (tx: unknown) => {
      xid = currentXid();
      return this.run(tx, actions);
    };
    return { ...(await told(joining.transaction(work, { timeout }))), xid };
  }

  async run(tx: unknown, actions: Action[] = [], memory: Memory = {}): Promise<unknown> {
    let result;
    for (const [name, ...args] of actions) {
      const value = await this.actions(tx, memory)[name]!(...args);
      if (WITH_RESULT.includes(name) || HANDLER_RESULTS.includes(name)) result = value ?? result;
    }
    return result;
  }

  actions(tx: unknown, memory: Memory): Record<string, (...args: any[]) => unknown> {
    const { app } = this;
    const note = (id: string) => () => app.pooled(`INSERT INTO note VALUES ('${id}')`);
    return {
      ...handlerActions(this, this.run.bind(this), tx, memory),
      insert: (id) => app.insert(tx, id),
      sql: (statement) => app.sql(tx, statement),
      commit: () => (app.commit ? app.commit(tx) : app.sql(tx, "COMMIT")),
      rollback: () => (app.rollback ? app.rollback(tx) : app.sql(tx, "ROLLBACK")),
      try: (action) => this.run(tx, [action], memory).catch(() => {}),
      detach: (...actions) => this.detached.push(this.run(tx, actions).catch(() => {})),
      task: (url, text) =>
        this.detached.push(
          fetch(url)
            .then(() => app.pooled(text))
            .catch(() => {}),
        ),
      callback: (text, url) => {
        const callback = () => app.pooled(text).then(() => this.call("POST", url, []));
        // Only TypeORM and Sequelize have hooks that wait for the outcome in the application's own transactions.
        if (app.hooks && !app.root) app.hooks(tx, callback, async () => {});
        else currentBranch().afterCommit(callback);
      },
      save: (id) => app.save!(id),
      keep: () => void (this.kept = tx),
      hooks(id) {
        currentBranch().afterCommit(note(`${id}:commit`));
        currentBranch().afterAbort(note(`${id}:abort`));
      },
      "orm-hooks": (id) => app.hooks!(tx, note(`${id}:commit`), note(`${id}:abort`)),
      "before-commit": (id) => app.beforeCommit!(tx, () => app.insert(tx, id)),
      stale: (id) => app.stale!(tx, id),
      refuse: (reason, code, details) => Promise.reject(new Refused(reason, { code, details })),
      "note-tenant"(id) {
        const { metadata, header } = currentBranch();
        const text = `${id}:${metadata.tenant ?? "-"}:${header("X-Tenant") ?? "-"}`;
        return app.sql(tx, `INSERT INTO note VALUES ('${text.replaceAll("'", "''")}')`);
      },
      conflict: () => Promise.reject(new Conflict()),
      later: (milliseconds) => Promise.reject(new TryLater(milliseconds)),
      fail: (kind, detail) => FAILURES[kind]!(detail),
      publish: (topic, key, payload) => currentBranch().publish(topic, payload, { key }),
      "publish-all": (topic, key, payloads: unknown[]) =>
        currentBranch().publishAll(payloads.map((payload) => ({ topic, payload, key }))),
      call: this.call,
      fence: (lock, token) => currentBranch().fence(lock, token),
      echo: (value) => value,
      "no-context": (action) => withoutContext(() => this.run(tx, [action])),
      outside: (action) => outsideTransaction(() => this.run(tx, [action], memory)),
      transaction: (...actions) => this.joining.transaction((tx) => this.run(tx, actions)),
      submit: async (xid) =>
        (await this.client.submit(xid, { branches: [{ participant: "peer", payload: {} }] })).outcome,
      describe() {
        const { xid, branch, participant, isStep, results, header } = currentBranch();
        return { xid, branch, participant, is_step: isStep, results, tenant: header("X-Tenant") };
      },
    };
  }
}

function addFunctions(service: Participants<unknown>, actor: Actor, name: string) {
  service.on(name, (tx, payload) => actor.run(tx, payload.do ?? payload.payload.do));
  service.undo(name, (tx, payload) => actor.run(tx, payload.do));
  service.reservation(`${name}-seats`, {
    releaseWhenBegun: true,
    reserve: (tx, payload) => actor.run(tx, payload.reserve),
    confirm: (tx, payload) => actor.run(tx, payload.confirm),
    release: (tx, payload) => actor.run(tx, payload.release),
  });
  service.on(`${name}-typed`, { payload: z.object({ id: z.string(), quantity: z.int() }) }, (_, { id }) => {
    const date = new Date(Date.UTC(2026, 11, 24)).toISOString().slice(0, 10); // JavaScript has no type for a day
    return { id, amount: new Prisma.Decimal("12.5"), uuid: randomUUID(), date };
  });
}

async function callClient({
  coordinators,
  deadline_ms,
  method,
  xid,
  branches,
  steps,
  metadata,
  wait_for,
  conflict_retries,
  reserve_retry_xids,
}: any) {
  const client = new Client(coordinators, { deadline: deadline_ms, reserveRetryXids: reserve_retry_xids });
  const submission = {
    ...(steps ? { steps } : { branches }),
    metadata,
    waitFor: wait_for,
    conflictRetries: conflict_retries,
  };
  const calls = {
    submit: () => client.submit(xid, submission),
    start: async () => (await client.start(xid, submission)).result(),
    status: () => client.status(xid),
    abort: () => client.abort(xid),
  };
  try {
    const found = await calls[method as keyof typeof calls]();
    const results = branches?.map((_: unknown, number: number) => {
      try {
        return [found!.resultOf(number)];
      } catch {
        return [];
      }
    });
    return { ...found, result: found?.outcome ?? "not_found", branch_results: results };
  } catch (error) {
    if (error instanceof Aborted)
      return { ...error, details: error.details, result: error.isConflict ? "conflict" : "aborted" };
    if (error instanceof OutcomeUnknown) return { xid: error.xid, result: "unknown", error: error.message };
    if (error instanceof NotBegun) return { xid: error.xid, result: "not_begun", error: error.message };
    throw error;
  }
}

async function serve(store: string, { port, database, participant, coordinators, groups, ...files }: any) {
  const { secret_file: secretFile, token_file: tokenFile, instance_url: instanceUrl } = files;
  const [name = "", server] = store.split("-");
  const open = () => (server ? MYSQL_APPLICATIONS : APPLICATIONS)[name]!(database);
  const client = new Client(coordinators, { tokenFile });
  const actor = new Actor(open, callerOf(name), new Locks(coordinators, { owner: participant, ttl: 60_000 }), client);
  const { app } = actor;
  const nodes = groups ? { groups, url: `http://127.0.0.1:${port}` } : { coordinators };
  const settings = {
    store: app.store,
    name: participant,
    ...nodes,
    grace: 300,
    stopTimeout: 60_000,
    maxPrepares: 4,
    maxQueued: 64,
    batches: true,
    instanceUrl,
    secretFile,
    tokenFile,
    metadata: files.metadata,
    settings: files.settings,
  };
  const { service, joining, endpoints } = await serverOf(name, settings, actor);
  const withoutDatabase = client.joining(participant);
  actor.joining = joining;
  addFunctions(service, actor, participant);
  const routes: Record<string, (body: any) => unknown> = {
    "/readyz": () => service.problem().then((problem) => problem && Promise.reject(new Error(problem))),
    "/metrics": () => service.metrics(),
    "/sql": async (body) => void (await app.pooled(body.sql)),
    "/kept": async ({ id }) => void (await app.insert(actor.kept, id)),
    "/detached": async () => void (await Promise.all(actor.detached.splice(0))),
    "/once": ({ time_ms, ...record }) =>
      once(app.store, "scenes", { ...record, timestamp: time_ms }, (tx) =>
        app.sql(tx, `INSERT INTO note VALUES ('${record.headers.id}')`),
      ),
    "/client": callClient,
    "/transaction": (body) =>
      actor.transaction(body.database === false ? withoutDatabase : joining, body.do, body.brief ? 1000 : 60_000),
    "/saga": runSaga,
    "/cut": runCut,
    "/groups": callGroups,
    "/node": runNode,
    "/locks": callLocks,
    "/stop": () => service.stop(),
  };
  const route = async (request: IncomingMessage) => routes[request.url!]!(await json(request).catch(() => ({})));
  service.start();
  await app.connect?.();
  await app.store
    .query(`ALTER TABLE item ADD COLUMN ${server ? "" : "IF NOT EXISTS"} label text`, [])
    .catch((error) => (error.errno === DUPLICATE_COLUMN ? undefined : Promise.reject(error)));
  createServer((request, response) => {
    if (request.url!.startsWith("/v1/branches/")) return service.handler(request, response);
    if (!routes[request.url!]) return endpoints(request, response);
    return route(request).then(
      (answer = {}) => response.end(typeof answer === "string" ? answer : JSON.stringify(answer)),
      (error) => response.writeHead(500).end(String(error)),
    );
  }).listen(port, "127.0.0.1");
}

await Promise.all(Object.entries(JSON.parse(process.env.STORES!)).map(([name, store]) => serve(name, store)));
