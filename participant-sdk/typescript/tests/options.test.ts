// Mistakes in options and keys that no compiler finds in JavaScript, or in a configuration file.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { Client, Locks, Participants, once, publish, withTransaction, wrapFetch } from "concordat-sdk";
import { ConcordatModule } from "concordat-sdk/nestjs";
import { PgStore } from "concordat-sdk/pg";
import { startDevNode } from "concordat-sdk/testing";
import { nobody, pool, recorder } from "./database.js";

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
    await withTransaction(store, () => {}, { isolationLevel: "serializable" } as any);
  }
  const expected = ["tokenfile tokenFile", "independant independent", "TTL ttl", "isolationLevel isolation"];
  assert.deepEqual(pairsIn(log.lines), expected);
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

test("an event's key that has no text of its own gets a warning", async () => {
  const [log, counts] = [recorder(), [] as number[]];
  const publishAll = withTransaction(store, async (tx) => {
    for (const key of ["a", 17, Buffer.from("a"), { order: 17 }] as any[]) {
      await publish(store, tx, "orders", {}, { key, log });
      counts.push(log.lines.length);
    }
    throw new Error("rolled back");
  });
  await assert.rejects(publishAll, /rolled back/);
  assert.deepEqual(counts, [0, 0, 0, 1]);
});

test("a job whose key cannot be recorded does not run", async () => {
  await using node = await startDevNode();
  await using locks = new Locks([node.url], { owner: "shop" });
  let runs = 0;
  for (const key of [17, 17, undefined] as any[]) await assert.rejects(locks.once("invoices", key, () => (runs += 1)));
  assert.equal(runs, 0);
});
