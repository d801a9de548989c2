// postgres.js hides the warning of a cancelled wait for the standby. test_typescript_standby.py runs this file:
// DATABASE_URL names a database on a server of its own, whose synchronous standby never comes.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { Participants, installSchema, type ParticipantOptions } from "concordat-sdk";
import { PgStore } from "concordat-sdk/pg";
import { PostgresStore } from "concordat-sdk/postgres";
import { Rehearsal } from "concordat-sdk/testing";
import postgres from "postgres";
import { pool, recorder, rows, secretFile, until, url } from "./database.js";

await installSchema(new PgStore(pool));
await pool.query("CREATE TABLE item (id serial)");

function storeOn(t: TestContext) {
  const sql = postgres(url, { onnotice() {} });
  t.after(() => sql.end());
  return new PostgresStore(sql);
}

const serviceOn = (t: TestContext, options?: ParticipantOptions) =>
  new Participants(storeOn(t), { log: recorder(), secretFile, ...options }).on("items", async (sql) => {
    await sql`INSERT INTO item DEFAULT VALUES`;
  });

async function nameStandby(name: string) {
  await pool.query(`ALTER SYSTEM SET synchronous_standby_names = '${name}'`);
  await pool.query("SELECT pg_reload_conf()");
}

/** Runs a task, and cancels each wait for the standby once. Returns its error or value, and the number of waits. */
async function cancelling(task: () => Promise<unknown>) {
  const waits = "SELECT pid, query_start::text FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
  const cancelled = new Set<string>();
  let isOver = false;
  const result = task()
    .catch((error) => error)
    .finally(() => (isOver = true));
  await until(async () => {
    for (const wait of (await rows(waits)) as [number, string][])
      if (cancelled.size < cancelled.add(String(wait)).size) await rows(`SELECT pg_cancel_backend(${wait[0]})`);
    return isOver;
  });
  return { result: await result, waits: cancelled.size };
}

/** The server begins to wait some time after the reload. */
async function requireStandby() {
  await nameStandby("absent");
  await until(async () => (await cancelling(() => rows("INSERT INTO item DEFAULT VALUES"))).waits);
}

const step = async (service: Participants<any>) =>
  String((await cancelling(() => new Rehearsal(service).step("items", null))).result);

await test("with `decisions`, a cancelled wait is no commit", async (t) => {
  const service = serviceOn(t, { decisions: storeOn(t) });
  t.after(() => nameStandby("").then(() => service.stop()));
  await requireStandby();
  assert.match(await step(service), /wait for the synchronous standby was cancelled/);
});

await test("a service without a readiness probe learns of a new standby", { timeout: 60_000 }, async (t) => {
  const service = serviceOn(t);
  t.after(() => nameStandby("").then(() => service.stop()));
  await until(async () => !(await cancelling(() => rows("INSERT INTO item DEFAULT VALUES"))).waits);
  service.start();
  await new Rehearsal(service).step("items", null);
  await requireStandby();
  await until(async () => /wait for the synchronous standby was cancelled/.test(await step(service)));
});

await pool.end();
