// Mistakes in options and keys that no compiler finds in JavaScript, or in a configuration file.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { Client, Locks, Participants, once, publish, withTransaction, wrapFetch } from "concordat-sdk";
import { ConcordatModule } from "concordat-sdk/nestjs";
import { PgStore } from "concordat-sdk/pg";
import { startDevNode } from "concordat-sdk/testing";
import { nobody, pool, recorder } from "./database.js";

const { checkSpelling } = createRequire(import.meta.resolve("concordat-sdk/pg"))("../shared/options.cjs");
const store = new PgStore(pool);
const pairsIn = (lines: string[]) => lines.map((line) => line.match(/(?<=`)\w+(?=`)/g)?.join(" "));

test("a misspelled option of a service gets a warning, and an unrelated one does not", () => {
  const log = recorder();
  const misspelled = { secret_file: "", instanceURL: "", coordinator: [], stirct: true, stopTimeoutMs: 1, grase: 1 };
  new Participants(store, { ...misspelled, ...{ port: 80, name: "orders", store }, token: "a", log });
  assert.deepEqual(pairsIn(log.lines), [
    "secret_file secretFile",
    "instanceURL instanceUrl",
    "coordinator coordinators",
    "stirct strict",
    "stopTimeoutMs stopTimeout",
    "grase grace",
  ]);
});

test("a misspelled option of a client, a lock or a transaction gets one warning", async (t) => {
  const [log, coordinators] = [recorder(), [await nobody()]];
  t.mock.method(console, "warn", log.warn);
  for (let round = 0; round < 2; round += 1) {
    new Client(coordinators, { tokenfile: "" } as any).joining("shop").endpoint(() => {}, { independant: true } as any);
    await new Locks(coordinators, { owner: "shop", TTL: 5000 } as any).close();
    await withTransaction(store, () => {}, { isolationLevel: "read committed" } as any);
  }
  const expected = ["tokenfile tokenFile", "independant independent", "TTL ttl", "isolationLevel isolation"];
  assert.deepEqual(pairsIn(log.lines), expected);
});

test("a misspelled option is refused if its value asks for a protection", async (t) => {
  t.mock.method(console, "warn", () => {});
  const joining = new Client([await nobody()]).joining("shop");
  const [work, service] = [() => assert.fail("the work has run"), new Participants(store)];
  const record = { topic: "order", partition: 0, offset: 0, timestamp: Date.now() };
  const steps = { reserve: work, confirm: work, release: work };
  const slips: [string, () => unknown][] = [
    ["isolation", () => withTransaction(store, work, { isolationLevel: "Serializable" } as any)],
    ["isolation", () => joining.transaction(work, { isolation_level: "REPEATABLE READ" } as any)],
    ["required", () => joining.endpoint(work, { require: true } as any)],
    ["releaseWhenBegun", () => service.reservation("seats", { ...steps, releaseWhenBegin: true } as any)],
    ["keepDays", () => once(store, "slips", record, work, { keep_days: 30 } as any)],
    ["logAppendTime", () => once(store, "slips", record, work, { LogAppendTime: true } as any)],
    ["idOf", () => checkSpelling("consumer", { groupId: "slips", id_of: work })],
  ];
  for (const [meant, slip] of slips) await assert.rejects(async () => slip(), RegExp(`rename it to \`${meant}\``));
  for (const own of [{ requires: ["admin"] }, { isolationMode: "tenant" }, { require: true, required: false }])
    joining.endpoint(work, own as any);
  checkSpelling("saga", { isolationLevel: "serializable" }); // A saga has no isolation that a new name could give.
});

test("the switches are accepted as true, and refused as false", async (t) => {
  const [log, coordinators] = [recorder(), [await nobody()]];
  t.mock.method(console, "warn", log.warn);
  t.after(() => pool.query("DELETE FROM concordat_outbox"));
  const inNest = async (options: object) => {
    @Module({ imports: [ConcordatModule.forRootAsync({ useFactory: () => options })] })
    class Shop {}
    await NestFactory.createApplicationContext(Shop, { logger: false, abortOnError: false });
  };
  const record = { topic: "order", partition: 0, offset: 0, timestamp: Date.now() };
  const places: ((strict: boolean) => unknown)[] = [
    (strict) => new Participants(store, { strict }),
    (strict) => new Client(coordinators, { strict }),
    (requireOutside) => new Client(coordinators, { requireOutside }),
    (strict) => wrapFetch(fetch, { strict }),
    (strict) => withTransaction(store, (tx) => publish(store, tx, "orders", {}, { strict })),
    (strict) => once(store, "switches", record, () => {}, { strict }),
    (strict) => inNest({ strict }),
    (requireOutside) => inNest({ client: { requireOutside } }),
  ];
  for (const place of places) {
    await place(true);
    await assert.rejects(async () => place(false), /cannot be turned off: .*outsideTransaction\(\)/, String(place));
  }
  assert.deepEqual(log.lines, []);
});

test("an event is refused if a value would not arrive", async () => {
  const [order, bytes, unawaited] = [{ order: 17 }, Buffer.from("a"), Promise.resolve("a")];
  const publishAll = withTransaction(store, async (tx) => {
    const send = (options: object, payload: unknown = {}) => publish(store, tx, "orders", payload, options);
    for (const key of ["a", 17, bytes, ["a", 17], new URL("urn:a"), { toString: () => "a" }]) await send({ key });
    await send({ headers: { tenant: "a", attempt: 2, absent: undefined } });
    for (const key of [order, `${order}`, [order], unawaited, new Map(), () => "a"])
      await assert.rejects(send({ key }), /the key of an event/);
    await assert.rejects(send({ type: order }), /the type of an event/);
    for (const headers of [new Map([["a", "b"]]), new Headers({ a: "b" }), [["a", "b"]]])
      await assert.rejects(send({ headers }), /Object.fromEntries/);
    for (const tenant of [bytes, unawaited]) await assert.rejects(send({ headers: { tenant } }), /header tenant/);
    await assert.rejects(send({}, unawaited), /await it/);
    throw new Error("rolled back");
  });
  await assert.rejects(publishAll, /^Error: rolled back/);
});

test("a job whose key cannot be recorded does not run", async () => {
  await using node = await startDevNode();
  await using locks = new Locks([node.url], { owner: "shop" });
  let runs = 0;
  for (const key of [17, 17, undefined] as any[]) await assert.rejects(locks.once("invoices", key, () => (runs += 1)));
  assert.equal(runs, 0);
});
