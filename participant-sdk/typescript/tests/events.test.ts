// Events on PostgreSQL.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Payload, once, publish, withTransaction, type Store } from "concordat-sdk";
import { PgStore } from "concordat-sdk/pg";
import { Pool } from "pg";
import { pool, rows, url, withOrders } from "./database.js";
import { testEvents } from "./event_cases.js";
import { APPLICATIONS } from "./scene_stores.js";

const store = new PgStore(pool);
const record = { topic: "order", partition: 0, offset: 0, timestamp: Date.now() };

for (const [name, make] of Object.entries(APPLICATIONS))
  testEvents(name, make, url, async (sql) => (await rows(sql))?.flat());

test("a store in autocommit mode is refused", async () => {
  const own: Store<Pool> = { transaction: (work) => work(pool), query: (sql, values) => store.query(sql, values) };
  await assert.rejects(
    once(own, "autocommit", record, () => {}),
    /autocommit/,
  );
  assert.ok(await once(store, "autocommit", record, () => {}));
});

test("the server is asked about autocommit if the driver cannot tell", async (t) => {
  const client = await pool.connect();
  t.after(() => client.query("DELETE FROM concordat_outbox").finally(() => client.release(true)));
  Object.assign(client, { getTransactionStatus: undefined }); // as in pg 8.16
  await assert.rejects(publish(store, client, "order", 1), /autocommit/);
  await client.query("BEGIN");
  await publish(store, client, "order", Payload.json(1));
  await client.query("ROLLBACK");
  assert.equal((await client.query("SELECT FROM concordat_outbox")).rowCount, 0);
});

test("a transaction fails if a failed record has undone another task's statement", () =>
  withOrders(async () => {
    const batch = withTransaction(store, async (client) => {
      let start = () => {};
      const other = new Promise<void>((resolve) => (start = resolve)).then(() =>
        client.query("INSERT INTO orders VALUES ('a', 1)"),
      );
      await once(store, "overlap", record, () => (start(), other.then(() => assert.fail()))).catch(() => {});
    });
    await assert.rejects(batch, /also undone other statements/);
  }));
