// The library on pg: its guard, its hooks, its test kit, bad input, and what the page shows.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-node";
import {
  Participants,
  Refused,
  TryLater,
  currentBranch,
  once,
  publish,
  withRecovery,
  type ParticipantOptions,
  type Store,
} from "concordat-sdk";
import { KnexStore } from "concordat-sdk/knex";
import { PgStore } from "concordat-sdk/pg";
import { registerMetrics } from "concordat-sdk/prom-client";
import { Rehearsal, rehearse } from "concordat-sdk/testing";
import { TypeOrmStore } from "concordat-sdk/typeorm";
import knexOf from "knex";
import { Pool, type PoolClient } from "pg";
import { Registry } from "prom-client";
import { DataSource } from "typeorm";
import { z } from "zod";
import { AUTHORIZED, connectionWait, pool, recorder, rows, secretFile, until, url, withOrders } from "./database.js";

const store = new PgStore(pool);
const ORDER = { order: "A-1", quantity: 1 };
const PLACE = "INSERT INTO orders VALUES ($1, $2)";

function serviceWith(work: (client: PoolClient, payload: any) => unknown, options: ParticipantOptions = {}) {
  return new Participants(store, { log: recorder(), secretFile, ...options }).on("orders", work);
}
const place = (client: PoolClient, { order, quantity }: typeof ORDER) =>
  client.query(PLACE, [order, quantity]).then(() => {});

test("require and import give the same classes", () => {
  assert.equal(createRequire(import.meta.url)("concordat-sdk").Refused, Refused);
});

test("the guard tells statements that end a transaction from those that only look so", async () => {
  const rehearsal = new Rehearsal(serviceWith(async (client, sql) => void (await client.query(sql))));
  for (const sql of [
    "SELECT CASE WHEN true THEN 'a; COMMIT' END -- ; COMMIT",
    `SELECT E'\\'; COMMIT', 1 AS "; end", $a$ $$; COMMIT $a$, 2 AS a$b$`,
    "SAVEPOINT a; ROLLBACK TO a; ROLLBACK WORK TO SAVEPOINT a",
    "DO $$ BEGIN PERFORM 1; END $$",
  ])
    await rehearsal.step("orders", sql);
  for (const sql of [
    "end",
    "Abort",
    "ROLLBACK AND CHAIN",
    "SELECT '\\'; COMMIT",
    "SELECT 1 AS a$b$;commit",
    "PREPARE TRANSACTION 'a'",
  ])
    await assert.rejects(rehearsal.step("orders", sql), /neither commit nor roll back/, sql);
});

test("the handle takes callbacks, and its release is refused", async () => {
  const withCallback = (client: PoolClient) =>
    new Promise((resolve) => client.query("SELECT 7 AS n", (_, found) => resolve(found.rows)));
  assert.deepEqual((await new Rehearsal(serviceWith(withCallback)).step("orders", null)).result, [{ n: 7 }]);
  await assert.rejects(
    new Rehearsal(serviceWith((client) => client.release())).step("orders", null),
    /neither release/,
  );
});

test("a stale plan is a conflict, and the next run gets a new plan", () =>
  withOrders(async () => {
    const own = new Pool({ connectionString: url, max: 1 });
    const service = new Participants(new PgStore(own), { log: recorder() });
    service.on("orders", async (client) => void (await client.query({ name: "all", text: "SELECT * FROM orders" })));
    const rehearsal = new Rehearsal(service);
    await rehearsal.step("orders", null);
    await pool.query("ALTER TABLE orders ADD label text");
    await assert.rejects(rehearsal.step("orders", null), /retryable: SQLSTATE 0A000/);
    await rehearsal.step("orders", null);
    await own.end();
  }));

test("decisions run with the settings that the application gives its connections", async () => {
  const own = new Pool({ connectionString: url });
  own.on("connect", (client) => void client.query("SET search_path = pg_catalog"));
  assert.match((await new Participants(new PgStore(own)).problem())!, /search_path does not lead to them/);
  assert.equal(own.totalCount, 0);
  await own.end();
});

test("a long integer arrives exactly, or is refused before the work", async () => {
  const seen: unknown[] = [];
  const note = (_: unknown, payload: unknown) => void seen.push(payload);
  const functions = { reserve: note, confirm: note, release: note, releaseWhenBegun: true };
  const service = serviceWith(note)
    .on("exact", { payload: z.bigint() }, note)
    .on("float", { payload: z.number() }, note);
  service.reservation("seats", { payload: z.bigint(), ...functions }).reservation("untyped", functions);
  async function send(participant: string, payload: string, parse = (text: string) => text, branch = 0) {
    const body = `{"operation": "commit-one-phase", "epoch": 1, "participant": "${participant}", "payload": ${payload}}`;
    const path = `/${randomUUID()}/${branch}/commit-one-phase`;
    let reply = { status: 0, body: "" };
    await until(async () => (reply = await service.serve("POST", path, AUTHORIZED, parse(body))).status !== 503);
    return reply.body;
  }
  const id = 9007199254740993n;
  for (const name of ["orders", "float", "untyped"]) assert.match(await send(name, `${id}`), /invalid payload/);
  assert.match(await send("orders", `${id}`, JSON.parse), /has rounded/);
  for (const name of ["exact", "seats"]) await send(name, `${id}`);
  const ordinary = [0.1 + 0.2, 1e20, 6.02e23, 2 ** 53 - 1, `"${id}`];
  await send("orders", JSON.stringify(ordinary));
  assert.deepEqual(seen.splice(0), [id, id, id, ordinary]);

  const nanoseconds = 1767225600001 * 1e6;
  service.on("coerced", { payload: z.coerce.bigint() }, note);
  await send("orders", `${nanoseconds}`, JSON.parse);
  for (const name of ["orders", "float", "exact", "coerced"]) await send(name, `${nanoseconds}`);
  assert.deepEqual(seen.splice(0), [nanoseconds, nanoseconds, nanoseconds, 1767225600001000000n, 1767225600001000000n]);

  service.undo("orders", note).undo("float", { payload: z.number(), result: z.number() }, note);
  service.undo("exact", { payload: z.bigint() }, note);
  const undo = `{"compensates": "a", "branch": 0, "payload": ${id}, "result": ${id}}`;
  await send("orders", undo, JSON.parse, 32768);
  for (const name of ["orders", "float", "exact"]) await send(name, undo, undefined, 32768);
  assert.deepEqual(seen, [Number(id), Number(id), Number(id), id]);
});

test("a function has a typed payload, an event and hooks", () =>
  withOrders(async () => {
    const [log, sent] = [recorder(), [] as string[]];
    const service = new Participants(store, { log });
    const sendMail = (order: string) => assert.equal(sent.push(order), 0, "no mail today");

    const Order = z.object({ order: z.string(), quantity: z.coerce.bigint(), due: z.coerce.date() });
    service.on("orders", { payload: Order }, async (client, order) => {
      await client.query("INSERT INTO orders VALUES ($1, $2)", [order.order, order.quantity]);
      const branch = currentBranch();
      await branch.publish("orders", order, { key: order.order, type: "order.placed" });
      branch.afterCommit(() => sendMail(order.order));
      return { tenant: branch.header("X-Tenant"), due: order.due };
    });

    const [rehearsal, due] = [new Rehearsal(service), new Date(0)];
    const step = await rehearsal.step(
      "orders",
      { order: "A-1", quantity: 2n, due },
      { headers: { "X-Tenant": "acme" } },
    );
    assert.deepEqual([step.result, sent], [{ tenant: "acme", due: due.toISOString() }, ["A-1"]]);
    assert.match(log.lines.join(), /a hook of .* failed: .*no mail today/);
    assert.deepEqual(await rows("DELETE FROM concordat_outbox RETURNING type"), [["order.placed"]]);
    await assert.rejects(step.undo(), new Refused("this service has no undo orders"));
    service.undo("orders", { result: () => Order.parse({}) }, () => {});
    const second = await rehearsal.step("orders", { order: "A-2", quantity: 2n, due });
    await assert.rejects(second.undo(), /^Refused: invalid result: ZodError: order: /);
    await pool.query("DELETE FROM concordat_outbox");
  }));

test("a list of events is written whole or refused, even if the handler does not await it", () =>
  withOrders(async () => {
    const events = [1, 2, 3, 4, 5, 6, 7].map((payload) => ({ topic: "orders", payload }));
    const service = new Participants(store).on("orders", async (client) => {
      for (const wrong of [events[0], [...events, { topic: "orders", value: 8 }]])
        await assert.rejects(currentBranch().publishAll(wrong as never), TypeError);
      currentBranch()
        .publishAll(events)
        .catch(() => {});
      await client.query("SELECT 1");
    });
    await new Rehearsal(service).step("orders", {});
    assert.equal((await rows("DELETE FROM concordat_outbox RETURNING id")).length, events.length);
  }));

test("a reservation is confirmed or released, and a payload that does not fit leaves nothing to release", () =>
  withOrders(async () => {
    const [service, Order] = [new Participants(store), z.object({ order: z.string() })];
    service.reservation("seats", {
      payload: Order,
      reserve: (client, { order }) => client.query("INSERT INTO orders VALUES ($1, 0)", [order]),
      confirm: (client, { order }) => client.query("UPDATE orders SET quantity = 1 WHERE id = $1", [order]),
      release: (client, { order }) => client.query("DELETE FROM orders WHERE id = $1", [order]),
    });
    const nothing = () => {};
    service.reservation("calls", {
      payload: Order,
      releaseWhenBegun: true,
      reserve: nothing,
      confirm: nothing,
      release: nothing,
    });
    await rehearse(service, async (rehearsal) => {
      await (await rehearsal.prepare("seats", ORDER)).commit();
      await rehearsal.prepare("seats", { order: "A-2" });
      await assert.rejects(rehearsal.prepare("calls", {}), /invalid payload: order/);
    });
    assert.deepEqual([await rows(), await rows("SELECT xid FROM concordat_branch WHERE reserved")], [[["A-1", 1]], []]);
  }));

test("the records of all Kafka clients have the same identity", () =>
  withOrders(async () => {
    const id = Buffer.from(randomUUID());
    const position = { topic: "orders", partition: 0 };
    const effects = [];
    for (const record of [
      { ...position, message: { offset: "1", timestamp: `${Date.now()}`, headers: { id } } },
      { ...position, offset: 2, timestamp: Date.now(), headers: [{ id }] },
      { ...position, offset: 3n, timestamp: BigInt(Date.now()), headers: new Map([[Buffer.from("ce_id"), id]]) },
    ]) {
      const isNew = await once(store, "shipping", record, async (client) => {
        await client.query("INSERT INTO orders VALUES ('A-1', 1)");
        await publish(store, client, "shipments", { order: "A-1" }, { key: "A-1" });
      });
      effects.push(isNew);
    }
    assert.deepEqual(effects, [true, false, false]);
    assert.deepEqual(await rows("DELETE FROM concordat_outbox RETURNING topic"), [["shipments"]]);
  }));

test("the test kit aborts what a failed test leaves, and does not run inside a transaction", () =>
  withOrders(async () => {
    const service = serviceWith(place);
    await rehearse(service, async (rehearsal) => {
      const branch = await rehearsal.prepare("orders", ORDER);
      assert.deepEqual(await rows(), []);
      await branch.commit();
    });
    const failing = rehearse(service, (rehearsal) =>
      rehearsal.prepare("orders", { ...ORDER, order: "A-2" }).then(() => assert.fail("no")),
    );
    await assert.rejects(failing, /no/);
    const nesting = new Rehearsal(serviceWith(() => new Rehearsal(service).prepare("orders", ORDER)));
    await assert.rejects(nesting.step("orders", null), /cannot run inside a transaction/);
    await assert.rejects(new Rehearsal(serviceWith(() => Promise.reject(new TryLater(7)))).step("orders", null), {
      milliseconds: 7,
    });
  }));

test("metrics appear in a registry of prom-client", () =>
  withOrders(async () => {
    const [service, registry] = [new Participants(new PgStore(pool)).on("orders", place), new Registry()];
    registerMetrics(service, registry);
    await rehearse(service, (rehearsal) => rehearsal.prepare("orders", ORDER));
    await registry.metrics();
    assert.match(await registry.metrics(), /^concordat_branch_votes_total\{vote="yes"\} 1$/m);
  }));

test("the work has a span in the coordinator's trace, and its event names that span", async () => {
  const exporter = new InMemorySpanExporter();
  const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
  provider.register();
  const trace = randomUUID().replaceAll("-", "");
  const rehearsal = new Rehearsal(serviceWith(() => currentBranch().publish("orders", "text")));
  await rehearsal.step("orders", null, { headers: { traceparent: `00-${trace}-00f067aa0ba902b7-01` } });
  await provider.forceFlush();
  const { spanId } = exporter.getFinishedSpans()[0]!.spanContext();
  const taken = await rows("DELETE FROM concordat_outbox RETURNING headers ->> 'traceparent'");
  assert.deepEqual(taken, [[`00-${trace}-${spanId}-01`]]);
  await provider.shutdown();
});

test("batches need the option, and their calls run outside the request", async () => {
  const tenants = new AsyncLocalStorage<string>();
  const body = JSON.stringify({ operation: "commit-one-phase", epoch: 1 });
  const requests = [{ path: `/v1/branches/${randomUUID()}/0/commit-one-phase`, headers: {}, body }];
  const post = async (options: ParticipantOptions) => {
    const service = serviceWith(() => tenants.getStore() ?? "none", options);
    const request = new Request("http://shop/v1/branches/batch", {
      method: "POST",
      headers: AUTHORIZED,
      body: JSON.stringify({ requests }),
    });
    const response = await tenants.run("acme", () => service.fetch(request));
    const { answers } = (await response.json()) as { answers?: { result: string }[] };
    await service.stop();
    return [response.status, response.headers.get("concordat-batch"), answers?.[0]?.result];
  };
  assert.deepEqual(await post({}), [404, null, undefined]);
  assert.deepEqual(await post({ batches: true }), [200, "requests", "none"]);
});

test("an empty secret admits no call, and a small pool gets a warning", async () => {
  const folder = mkdtempSync(join(tmpdir(), "secret-"));
  writeFileSync(join(folder, "empty"), "\n");
  for (const secretFile of ["", join(folder, "empty")]) {
    const service = serviceWith(place, { secretFile });
    assert.match((await service.problem())!, /empty.*concordat participant secret/);
    const reply = await service.serve(
      "POST",
      "/x/0/abort",
      { authorization: "Bearer " },
      { operation: "abort", epoch: 1 },
    );
    assert.equal(reply.status, secretFile ? 401 : 500);
  }
  rmSync(folder, { recursive: true });
  const [log, small] = [recorder(), new Pool({ connectionString: url, max: 1 })];
  const service = new Participants(new PgStore(small), { log });
  service.start();
  assert.equal(await service.problem(), undefined);
  await service.stop();
  assert.match(log.lines.join("\n"), /^.*with a pool of 1.*$/);
});

test("readiness names autocommit, and another kind of database", async () => {
  const problemOf = (other: Store<any>) => new Participants(other).problem().then(String);
  const careless = { transaction: (work: (tx: null) => Promise<void>) => work(null), query: store.query.bind(store) };
  assert.match(await problemOf(careless as Store<any>), /autocommit/);
  assert.match(
    await problemOf(new KnexStore(knexOf({ client: "mssql" }))),
    /is mssql, but this library needs PostgreSQL/,
  );
  assert.match(
    await problemOf(
      new TypeOrmStore(new DataSource({ type: "cockroachdb", driver: {}, timeTravelQueries: false, database: "shop" })),
    ),
    /is cockroachdb/,
  );
});

test("a restore of old tables stops the work, but not the recovery of a migration", () =>
  withOrders(async () => {
    const [[current]] = (await rows("SELECT pg_get_functiondef('concordat_revision'::regproc)")) as [[string]];
    const service = serviceWith(place);
    const group = createServer((_, response) => response.end('{"outcome": "committed"}')).listen(0, "127.0.0.1");
    await new Promise((resolve) => group.on("listening", resolve));
    const coordinators = [`http://127.0.0.1:${(group.address() as AddressInfo).port}`];
    const body = { operation: "prepare", epoch: 1, participant: "orders", payload: ORDER, coordinators };
    const prepare = async () => (await service.carryOut("prepare", randomUUID(), 0, body)).status;
    assert.equal(await prepare(), 200);
    await pool.query(current.replace(/SELECT \d+/, "SELECT 34"));
    try {
      assert.match((await service.problem())!, /older than version 0\.9\.0/);
      assert.equal(await prepare(), 503);
      await withRecovery(new PgStore(pool), () => until(async () => (await rows()).length === 1), { grace: 0 });
    } finally {
      await pool.query(current);
      group.close();
    }
    assert.equal(await service.problem(), undefined);
  }));

test("the wait for a pool without a time-out ends with a later call", (context) =>
  withOrders(async () => {
    connectionWait.isExtended = false;
    context.after(() => void (connectionWait.isExtended = true));
    const own = new Pool({ connectionString: url, max: 1 });
    const rehearsal = new Rehearsal(new Participants(new PgStore(own), { log: recorder() }).on("orders", place));
    const taken = await own.connect();
    await Promise.all(
      [rehearsal.step("orders", ORDER), rehearsal.prepare("orders", ORDER)].map((call) =>
        assert.rejects(call, TryLater),
      ),
    );
    taken.release();
    await until(() => own.idleCount === 1 && own.waitingCount === 0);
    await own.end();
    assert.deepEqual(await rows(), []);
  }));
