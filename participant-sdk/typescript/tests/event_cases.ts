// The tests of publish(), once() and a consumer's transactions, which run for each store on both kinds of servers.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import {
  Client,
  NotBegun,
  OutcomeUnknown,
  Participants,
  Payload,
  Refused,
  TryLater,
  UnknownRecord,
  ambient,
  currentBranch,
  once,
  publish,
  withTransaction,
  type EventOptions,
} from "concordat-sdk";
import type { ConsumedRecord } from "concordat-sdk/kafka";
import { Rehearsal } from "concordat-sdk/testing";
import { recorder, until } from "./database.js";
import type { Application } from "./scene_stores.js";

const load = createRequire(createRequire(import.meta.url).resolve("concordat-sdk"));
const { Cursor } = load("./events/cursor.cjs");
const { inboxOf } = load("./events/inbox.cjs");
const { RecentIds } = load("./events/recent_ids.cjs");
const { metricsOf, prometheusText } = load("./shared/metrics.cjs");
const VECTORS = JSON.parse(readFileSync(new URL("../event-vectors.json", import.meta.url), "utf8"));

const bytes = (hex: string, times = 1) => Buffer.from(hex.repeat(times), "hex");
const recordAt = (offset: number) => ({ topic: "order", partition: 0, offset, timestamp: 1766476800000 });
const insert = (id: string) => `INSERT INTO effect VALUES ('${id}')`;
const nothing = () => {};

function consumed(offset: number, value: string): ConsumedRecord {
  const headerEntries: ConsumedRecord["headerEntries"] = [
    ["id", null],
    ["empty", bytes("")],
    ["id", bytes("ff00")],
  ];
  const place = { topic: "order", partition: 0, offset: BigInt(offset), timestamp: BigInt(Date.now()) };
  return {
    ...place,
    isAppendTime: true,
    key: null,
    value: Buffer.from(value),
    headers: new Map(headerEntries),
    headerEntries,
  };
}

/** `cells` runs a statement outside the store, and returns the cells of all rows. */
export const testEvents = (
  name: string,
  make: (url: string) => Application,
  url: string,
  cells: (sql: string) => Promise<unknown[]>,
) =>
  test(`events with ${name}`, async (t) => {
    const app = make(url);
    await app.connect?.();
    const { store } = app;
    const isMysql = store.dialect === "mysql";
    await cells("CREATE TABLE effect (id varchar(10) PRIMARY KEY)");
    t.after(() => Promise.all([app.close(), cells("DROP TABLE effect"), cells("DELETE FROM concordat_outbox")]));
    const stored = (id: string) =>
      cells(`SELECT ${isMysql ? "event_key" : "key"}, payload FROM concordat_outbox WHERE event_id = '${id}'`);
    const send = (payload: unknown, options?: EventOptions, topic = "order") =>
      withTransaction(store, (tx) => publish(store, tx, topic, payload, options));
    const running =
      (...statements: string[]) =>
      async (tx: unknown) => {
        for (const sql of statements) await app.sql(tx, sql);
      };

    await t.test("the vectors of publish", async () => {
      for (const { name, form, hex, value, repeat, id, headers = { a: "ü" }, ...rest } of VECTORS.publish) {
        const content = form === "bytes" ? bytes(hex, repeat) : repeat ? value.repeat(repeat) : value;
        const payload = form === "bare" ? content : Payload[form as "json"](content);
        const key = rest.key && bytes(rest.key);
        const sent = send(payload, { id, key, headers }, rest.topic);
        if (rest.refused) await assert.rejects(sent, /^(Type|Range)Error/, name);
        else
          assert.deepEqual(
            await stored(await sent),
            [key ?? null, rest.sent === null ? null : bytes(rest.sent, repeat)],
            name,
          );
        if (rest.returned) assert.equal(await sent, rest.returned);
      }
    });

    await t.test("the vectors of once", async () => {
      for (const { name, records, applied } of VECTORS.once) {
        const [consumer, results] = [randomUUID(), [] as boolean[]];
        for (const { topic, offset, time_ms, headers: pairs } of records) {
          const headers = pairs.map(([name, hex]: [string, string]) => ({ [name]: bytes(hex) }));
          const record = { ...recordAt(offset), topic, headers, ...(time_ms && { timestamp: time_ms }) };
          results.push(await once(store, consumer, record, nothing));
        }
        assert.deepEqual(results, applied, name);
      }
    });

    await t.test("bare values are sent, and flawed events are refused", async () => {
      for (const value of [null, "a"]) assert.equal(String((await stored(await send(value)))[1]), String(value));
      await assert.rejects(send("a", { headers: { id: "7" } }), /reserved header id/);
      await assert.rejects(send(bytes("ff")), /Payload.bytes/);
      await assert.rejects(send("a".repeat(900_001)), /maxPayloadBytes/);
      await send("a".repeat(1_000_001), { maxPayloadBytes: 1_000_001 });
    });

    await t.test("an event needs a transaction or a branch", async () => {
      if (app.root) await assert.rejects(publish(store, app.root, "order", 1), /open transaction/);
      await app.ordinary?.((tx) => publish(store, tx, "order", Payload.json(1)));
      if (app.root)
        await withTransaction(store, () => publish(store, ambient(store, app.root!), "order", Payload.json(1)));
      const [service, id] = [new Participants(store, { log: recorder() }), randomUUID()];
      service.on("orders", () => currentBranch().publish("order", Payload.tombstone(), { id, key: bytes("ff") }));
      await new Rehearsal(service).step("orders", {}).finally(() => service.stop());
      assert.deepEqual(await stored(id), [bytes("ff"), null]);
    });

    await t.test("a caught error leaves nothing in the caller's transaction", async () => {
      const consumer = randomUUID();
      const batch = await withTransaction(store, (outer) =>
        Promise.allSettled([
          once(store, consumer, recordAt(0), (tx) => running(insert("a"))(tx).then(() => assert.fail())),
          once(store, consumer, recordAt(1), () =>
            once(store, consumer, recordAt(2), () => app.sql(outer, insert("b"))),
          ),
          once(store, consumer, recordAt(0), running(insert("c"), insert("c"))),
        ]),
      );
      assert.deepEqual(
        batch.map(({ status }) => status),
        ["rejected", "fulfilled", "rejected"],
      );
      assert.deepEqual(await cells("SELECT id FROM effect"), ["b"]);
      if (!isMysql)
        await assert.rejects(once(store, consumer, recordAt(0), (tx) => running(insert("b"))(tx).catch(nothing)));
      assert.ok(await once(store, consumer, recordAt(0), nothing));
    });

    await t.test("an unknown record is refused, and logged once", async () => {
      const [consumer, log] = [randomUUID(), recorder()];
      const columns = `consumer, topic, ${isMysql ? "part" : "partition"}, next_offset, newest_ms, updated_at`;
      await cells(`INSERT INTO concordat_inbox_position (${columns}) VALUES ('${consumer}', 'order', 0, 9, 0, now())`);
      for (const offset of [3, 4])
        await assert.rejects(once(store, consumer, recordAt(offset), nothing, { log }), UnknownRecord);
      assert.match(log.lines.join("\n"), /^.*offset 3 of order\[0\].*concordat inbox settle.*$/);
    });

    await t.test("old privileges are refused", async (t) => {
      const [username, { password }] = [`old_${name}`, new URL(url)];
      await cells(`CREATE USER ${username}${isMysql ? ` IDENTIFIED BY '${password}'` : ""}`);
      if (isMysql) await cells(`GRANT EXECUTE ON * TO ${username}`);
      for (const table of ["inbox", "inbox_position"]) await cells(`GRANT ALL ON concordat_${table} TO ${username}`);
      const old = make(Object.assign(new URL(url), { username }).href);
      t.after(old.close);
      t.after(() => cells(`${isMysql ? "" : `DROP OWNED BY ${username}; `}DROP USER ${username}`));
      await old.connect?.();
      const record = { ...recordAt(0), timestamp: Date.now(), headers: { id: new Uint8Array([0, 255]) } };
      const isNew = () => once(old.store, username, record, () => assert.fail("the effect has run"));
      await assert.rejects(isNew(), /older than version 0\.9\.0/);
      await assert.rejects(withTransaction(old.store, isNew), /older than version 0\.9\.0/);
      await cells(`GRANT ALL ON ${isMysql ? "*" : "ALL TABLES IN SCHEMA public"} TO ${username}`);
      await until(() => once(old.store, username, record, nothing).catch(() => false));
      assert.equal(await once(store, username, record, nothing), false);
    });

    await t.test("only failures of the record count as attempts", async () => {
      const consumer = randomUUID();
      const cursor = new Cursor(store, { name: consumer, maxAttempts: 1, log: recorder() }, "order", 0);
      await cursor.locate({ offset: "0" });
      if (isMysql)
        await cells("CREATE PROCEDURE IF NOT EXISTS fail(n int) SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = n");
      const outages = isMysql
        ? [1290, 1213, 1114].map((errno) => `CALL fail(${errno})`)
        : ["25006", "40P01", "53100"].map((state) => `DO 'BEGIN RAISE SQLSTATE ''${state}''; END'`);
      const fail = () => assert.fail("deadlock detected");
      const deferred = ["CREATE TEMP TABLE t (n int UNIQUE INITIALLY DEFERRED)", "INSERT INTO t VALUES (1), (1)"];
      const poison = running(...(isMysql ? [insert("d")] : deferred));
      for (const effect of [...outages.map((sql) => running(sql)), running(insert("d")), fail, fail, poison, poison]) {
        const value = effect === poison ? Buffer.alloc(9_000_000) : bytes("ff");
        const record = { ...consumed(Number(cursor.offset), "a"), key: null, value, headerEntries: [] };
        await cursor.take([record], effect).catch(() => cursor.locate(cursor));
      }
      const parked = `SELECT payload FROM concordat_inbox_parked WHERE consumer = '${consumer}' ORDER BY record_offset`;
      assert.deepEqual([cursor.offset, await cells(parked)], ["3", [bytes("ff"), null]]);
    });

    const startCursor = async (options = {}) => {
      const [name, log] = [randomUUID(), recorder()];
      const cursor = new Cursor(
        store,
        { name, maxAttempts: 1, log, recentIds: new RecentIds(store, log), ...options },
        "order",
        0,
      );
      await cursor.locate({ first: "0", end: "9" });
      const metric = async (metric: string) => {
        await inboxOf(store).upkeep.measure(name, log);
        const text: string = prometheusText(metricsOf(store).collect());
        return Number(new RegExp(`concordat_inbox_${metric}{consumer="${name}"} (.*)`).exec(text)?.[1]);
      };
      return { cursor, name, log, metric };
    };

    await t.test("a batch skips duplicates, and fails as a whole", async () => {
      const { cursor, name } = await startCursor();
      await cells("DELETE FROM effect");
      /** Each letter is the id of a record, and the row that its handler inserts. */
      const take = (ids: string, afterY: (tx: unknown) => unknown = nothing) => {
        const records = [...ids].map((id, at) => ({
          ...consumed(Number(cursor.offset) + at, id),
          headerEntries: [["id", Buffer.concat([bytes("ff"), Buffer.from(id)])]],
        }));
        return cursor.take(records, async (tx: unknown, { value }: ConsumedRecord) => {
          await app.sql(tx, insert(String(value)));
          if (String(value) === "y") await afterY(tx);
        });
      };
      const effects = async () => (await cells("SELECT id FROM effect ORDER BY id")).join("");
      await take("aabac");
      await take("bcdd");
      const position = await cells(
        `SELECT next_offset, skipped FROM concordat_inbox_position WHERE consumer = '${name}'`,
      );
      assert.deepEqual(position.map(Number), [9, 5]);
      const swallowing = (tx: unknown) => running(isMysql ? "ROLLBACK" : insert("a"))(tx).catch(nothing);
      for (const failure of [running(insert("a")), swallowing, running("COMMIT")]) {
        await assert.rejects(take("xyz", failure));
        assert.deepEqual([cursor.offset, cursor.singleUntil, await effects()], ["9", 11n, "abcd"]);
      }
      for (const id of "xyz") await take(id); // one attempt would have parked the first
      assert.equal(await effects(), "abcdxyz");
    });

    await t.test("the vectors of failures", async () => {
      const errors = [new TryLater(), new OutcomeUnknown("xid", "no answer"), new Refused("no")];
      for (const [number, vector] of VECTORS.failures.entries()) {
        const { cursor, metric } = await startCursor();
        let sql = vector.postgresql;
        if (sql && isMysql) {
          await cells(`CREATE PROCEDURE IF NOT EXISTS fail_${number}() ${vector.mysql}`);
          sql = `CALL fail_${number}()`; // MySQL cannot prepare a SIGNAL
        }
        const failing = sql ? running(sql) : () => Promise.reject(errors.find(({ name }) => name === vector.thrown));
        await assert.rejects(cursor.take([consumed(0, "a")], failing));
        await cursor.take([consumed(0, "a")], nothing);
        assert.equal(await metric("parked_records"), vector.waits ? 0 : 1, sql ?? vector.thrown);
      }
    });

    await t.test("a parked record comes back from its row, and the gauges follow", async () => {
      const [{ cursor, name, metric }, record] = [await startCursor(), consumed(0, "a")];
      const retry = async (handler: (tx: unknown, record: ConsumedRecord) => unknown) => {
        await cells(`UPDATE concordat_inbox_retry SET is_requested = true WHERE consumer = '${name}'`);
        await cursor.locate(cursor);
        while (cursor.hasRetries) await cursor.retryNext(handler);
        return metric("parked_records");
      };
      await assert.rejects(cursor.take([record], () => assert.fail()));
      await cursor.take([record], nothing);
      assert.equal(await retry(() => assert.fail()), 1);
      const retried: ConsumedRecord[] = [];
      assert.deepEqual([await retry((_, one) => retried.push(one)), retried, cursor.offset], [0, [record], "1"]);
      await cursor.skipTo(3n);
      await cursor.locate({ first: "7", end: "9" });
      assert.deepEqual([await metric("lost_offsets"), await metric("blocked_seconds")], [4, 0]);
    });

    await t.test("different records with one id are counted, and idOf tells them apart", async () => {
      const applied = async (idOf?: (record: ConsumedRecord) => unknown) => {
        const [{ cursor, log, metric }, values] = [await startCursor({ idOf }), [] as string[]];
        for (const [offset, value] of [..."aabc"].entries())
          await cursor.take([consumed(offset, value)], () => values.push(value));
        return [values.join(""), (await metric("id_conflicts_total")) || 0, log.lines.length];
      };
      assert.deepEqual(await applied(), ["a", 2, 1]);
      assert.deepEqual(await applied(({ value }) => value), ["abc", 0, 0]);
      assert.deepEqual(await applied(() => ""), ["aabc", 0, 0]);
      await assert.rejects(
        applied(({ value }) => ["order", String(value)]),
        /idOf.* an array/,
      );
      const { cursor, metric } = await startCursor({ idOf: () => assert.fail("no id") });
      await assert.rejects(cursor.take([consumed(0, "a")], nothing), /no id/);
      await cursor.take([consumed(0, "a")], nothing);
      assert.equal(await metric("parked_records"), 1);
    });

    await t.test("a record waits for the coordinators, but not for a valid xid", async (t) => {
      const busy = createServer((_, response) => response.writeHead(503).end('{"effect": "none", "retryable": false}'));
      await new Promise<void>((resolve) => busy.listen(0, "127.0.0.1", resolve));
      t.after(() => busy.close());
      const client = new Client([`http://127.0.0.1:${(busy.address() as AddressInfo).port}`]);
      const { cursor, metric } = await startCursor();
      for (const xid of ["valid", "valid", "not valid"])
        await assert.rejects(
          cursor.take([consumed(0, "a")], () => client.submit(xid, { protocol: "saga", steps: [] })),
          NotBegun,
        );
      await cursor.take([consumed(0, "a")], nothing);
      assert.equal(await metric("parked_records"), 1);
    });

    await t.test("once expires old ids, but not in the caller's transaction", async (t) => {
      const [consumer, fresh] = [randomUUID(), make(url)];
      t.after(() => Promise.all([fresh.close(), cells("DELETE FROM concordat_inbox_retention")]));
      await fresh.connect?.();
      await once(store, consumer, recordAt(0), nothing);
      await cells(`UPDATE concordat_inbox_id SET day = '2020-01-01' WHERE consumer = '${consumer}'`);
      await cells("INSERT INTO concordat_inbox_retention (id, days) VALUES (1, 1000)");
      const ids = async () => (await cells(`SELECT 1 FROM concordat_inbox_id WHERE consumer = '${consumer}'`)).length;
      await withTransaction(fresh.store, () => once(fresh.store, consumer, recordAt(1), nothing));
      assert.equal(await ids(), 2);
      await once(fresh.store, consumer, recordAt(1), nothing);
      assert.equal(await ids(), 1);
    });
  });
