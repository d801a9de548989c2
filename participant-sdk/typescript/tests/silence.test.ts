// The limits for a silent database server. tests/fault/silence lets a real one vanish.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test, type TestContext } from "node:test";
import { Participants, type Store } from "concordat-sdk";
import { PgStore } from "concordat-sdk/pg";
import { Pool } from "pg";
import { pool, recorder, rows, until, url } from "./database.js";

const SLEEP = "SELECT pg_sleep(600)";
const SLEEPERS = `FROM pg_stat_activity WHERE query = '${SLEEP}' AND wait_event = 'PgSleep'`;

/** Runs the task until its statement hangs, and then lets the limits of 10 s expire. */
async function expiring<T>(context: TestContext, task: () => Promise<T>): Promise<T> {
  const timers = context.mock.method(globalThis, "setTimeout");
  const result = task();
  result.catch(() => {});
  await until(async () => (await rows(`SELECT 1 ${SLEEPERS}`)).length > 0);
  for (const { arguments: given, result: timer } of timers.mock.calls) {
    const [callback, milliseconds, value] = given as unknown as [(value: unknown) => void, number, unknown];
    if (milliseconds === 10_000 && value !== undefined && !(timer as any)._destroyed) callback(value);
  }
  return result.finally(() => rows(`SELECT pg_terminate_backend(pid, 60000) ${SLEEPERS}`));
}

test("a connection for decisions is given up, and closed", async (context) => {
  const store: Store<any> = new PgStore(pool);
  const connection = await store.openConnection!();
  let sleeping: Promise<unknown> = Promise.resolve();
  store.openConnection = async () => ({ ...connection, query: () => (sleeping = connection.query(SLEEP, [])) });
  const service = new Participants(store, { log: recorder() });
  assert.match(String(await expiring(context, () => service.problem())), /did not answer in time/);
  await assert.rejects(sleeping, /Connection terminated/);
  await service.stop();
});

test("a consumer drops a connection on which its own statement hangs", async (context) => {
  const require = createRequire(import.meta.url);
  const { inboxOf } = createRequire(require.resolve("concordat-sdk"))("./events/inbox.cjs");
  const own = new Pool({ connectionString: url });
  const store = new PgStore(own);
  const hang = () => inboxOf(store).onPrimary((tx: any) => store.query(SLEEP, [], tx));
  await assert.rejects(expiring(context, hang), /Connection terminated/);
  assert.equal(own.totalCount, 0);
  await own.end();
});

test("a consumer leaves no further sessions while one waits for the standby", async (context) => {
  const require = createRequire(import.meta.url);
  const { inboxOf } = createRequire(require.resolve("concordat-sdk"))("./events/inbox.cjs");
  const store: Store<any> = new PgStore(pool);
  const query = store.query.bind(store);
  // The server has no standby, so a sleeping session stands for one that waits for it.
  store.query = (sql, values, tx) =>
    sql.includes("SyncRep") ? query(sql.replace("SyncRep", "PgSleep"), ["0 s"], tx) : query(sql, values, tx);
  const inbox = inboxOf(store);
  const hangAndRepeat = async () => {
    await assert.rejects(inbox.onPrimary((tx: any) => query(SLEEP, [], tx)));
    await assert.rejects(
      inbox.onPrimary(async () => {}),
      /wait for the synchronous standby/,
    );
  };
  await expiring(context, hangAndRepeat);
  assert.equal(await inbox.onPrimary(async () => "applied"), "applied");
});
