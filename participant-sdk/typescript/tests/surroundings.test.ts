// The code around a joined handler: guards, hooks, and tasks that nobody awaits.
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { test } from "node:test";
import { inspect } from "node:util";
import { Client, currentBranch, outsideTransaction, withTransaction } from "concordat-sdk";
import { PgStore } from "concordat-sdk/pg";
import { rehearseJoining } from "concordat-sdk/testing";
import { Pool } from "pg";
import { nobody, pool, rows, url, withOrders } from "./database.js";
import { type Task, replica, transaction } from "./replicas.js";
import { databaseOf } from "./scene_handlers.js";
import { APPLICATIONS } from "./scene_stores.js";

const store = new PgStore(pool);
const insert = (id: string) => `INSERT INTO orders VALUES ('${id}', 1)`;
const idsIn = async (db = pool) =>
  (await outsideTransaction(() => db.query("SELECT id FROM orders ORDER BY id"))).rows.map(({ id }) => id).join("");

for (const [name, make] of Object.entries(APPLICATIONS)) {
  test(`with ${name} a guard reads in the part, and its writes survive an abort`, (t) =>
    withOrders(async () => {
      const app = make(url);
      await app.connect?.();
      await pool.query(`CREATE FUNCTION audit() RETURNS text LANGUAGE sql AS $$ ${insert("f")} RETURNING id $$`);
      t.after(() => pool.query("DROP FUNCTION audit"));
      const read = async (sql: string, db = databaseOf(app)) => JSON.stringify(await (app.read ?? app.sql)(db, sql));
      let guard: Task = () => {};
      const { service, joining, call } = await replica(t, app.store, { guard: () => guard() });
      const aborted = transaction([joining], async () => {
        await call(() => app.sql(databaseOf(app), insert("earlier")).then(() => {}));
        guard = async () => {
          await assert.rejects(read("SELECT 1 / 0"));
          await outsideTransaction(() => read("SELECT audit()"));
          assert.match(await read("SELECT id FROM orders"), /earlier/);
          const asTenant = () =>
            withTransaction(app.store, async (tx) => {
              await app.sql(tx, "SET LOCAL app.tenant = 't'");
              await read("SELECT set_config('app.item', 'earlier', true)", tx);
              const found = await read("SELECT id FROM orders WHERE id = current_setting('app.item')", tx);
              assert.equal(/earlier/.test(found), name !== "postgres");
              await app.sql(tx, "INSERT INTO orders VALUES (current_setting('app.tenant'), 1)");
            });
          await (name === "postgres" ? outsideTransaction(asTenant) : asTenant());
          assert.doesNotMatch(await read("SELECT current_setting('app.item', true)"), /earlier/);
          const undone = withTransaction(app.store, (tx) => app.sql(tx, insert("x")).then(() => assert.fail("undo")));
          await assert.rejects(undone, /undo/);
        };
        await call(() => app.sql(databaseOf(app), insert("later")).then(() => {}));
        assert.fail("regret");
      });
      await assert.rejects(aborted, /regret/).finally(() => service.stop().then(app.close));
      assert.equal(await idsIn(), "ft");
    }));

  test(`with ${name} tasks that nobody awaits follow the outcome, also of a handler that does not write`, (t) =>
    withOrders(async () => {
      const app = make(url);
      await app.connect?.();
      const { service, joining, call } = await replica(t, app.store);
      t.after(() => service.stop().then(app.close));
      // The text of this statement does not show that it writes.
      const write = async (id: string) => app.sql(databaseOf(app), `DO 'BEGIN ${insert(`'${id}'`)}; END'`);
      const results: Promise<string>[] = [];
      const start = (task: Promise<unknown>) =>
        void results.push(
          task.then(
            () => "written",
            (error) => inspect(error),
          ),
        );
      const late = async (id: string, task: Task = () => withTransaction(app.store, () => write(id))) => {
        const gate = new EventEmitter();
        await call(() => start(once(gate, "open").then(task)));
        gate.emit("open");
      };
      await rehearseJoining([joining], async (caller) => {
        await caller.transaction(() => call(() => start(write("a").then(() => write("b")))).then(() => late("c")));
        await caller.transaction(() => late("d"));
        await assert.rejects(
          caller.transaction(() =>
            late("x")
              .then(() => late("y", () => write("y")))
              .then(() => late("z", () => app.sql(databaseOf(app), insert("z"))))
              .then(() => assert.fail("regret")),
          ),
          /regret/,
        );
      });
      for (const [at, result] of (await Promise.all(results)).entries())
        assert.match(result, at < 3 ? /^written$/ : /a background task cannot write/);
      assert.equal(await idsIn(), "abcd");
    }));
}

test("a task that outlives joined work submits nothing, and its write through a second pool follows the outcome", (t) =>
  withOrders(async () => {
    const second = new Pool({ connectionString: url });
    t.after(() => second.end());
    const { joining, call } = await replica(t, store);
    const client = new Client([await nobody()], { deadline: 1 });
    const submit = () => client.submit("late", { branches: [] }).catch(String);
    const results: Promise<unknown>[] = [];
    const late = async (...tasks: (() => unknown)[]) => {
      const gate = new EventEmitter();
      await call(() => void results.push(...tasks.map((task) => once(gate, "open").then(task).catch(String))));
      gate.emit("open");
    };
    const write = (id: string) => () => second.query(insert(id));
    await rehearseJoining([joining], async (caller) => {
      const work = () => late(write("x"), submit, () => outsideTransaction(submit)).then(() => assert.fail("regret"));
      await assert.rejects(caller.transaction(work), /regret/);
      await caller.transaction(() => late(write("a")));
    });
    const [written, submitted, submittedOutside] = (await Promise.all(results)).map(String);
    assert.equal(await idsIn(), "a");
    assert.match(written!, /a background task cannot write/);
    assert.match(submitted!, /NotBegun.*outsideTransaction/);
    assert.doesNotMatch(submittedOutside!, /outsideTransaction/);
  }));

test("the guard of a further request needs no free connection", (t) =>
  withOrders(async () => {
    const own = new Pool({ connectionString: url, max: 3, connectionTimeoutMillis: 60_000 });
    const { joining, call } = await replica(t, new PgStore(own), { guard: () => own.query("SELECT 1") });
    t.after(() => own.end());
    await transaction([joining], async () => {
      await call(() => own.query(insert("a")));
      const others = await Promise.all([own.connect(), own.connect()]);
      await call(() => own.query(insert("b"))).finally(() => others.forEach((one) => one.release()));
    });
    assert.equal(await idsIn(), "ab");
  }));

test("the guard of a request without a transaction can call other services", async (t) => {
  const other = await replica(t, store);
  const { call } = await replica(t, store, { guard: () => other.call(() => {}) });
  assert.equal(await call(() => "served", undefined, fetch), "served");
});

// A busy machine does not reach the limit of 5 s for hooks, because database.ts extends it.
test("a caller's hooks have run when its transaction returns", (t) =>
  withOrders(async () => {
    const { joining, call } = await replica(t, store);
    const work = () => {
      currentBranch().afterAbort(() => call(() => rows(insert("a"))));
      assert.fail("regret");
    };
    await assert.rejects(
      rehearseJoining([joining], () => joining.transaction(work)),
      /regret/,
    );
    assert.equal(await idsIn(), "a");
  }));

test("a caller's hooks do not wait for recovery if another replica gets the decision", (t) =>
  withOrders(async () => {
    const [{ joining }, other] = [await replica(t, store), await replica(t, store)];
    const [own, others] = [joining, other.joining].map((one: any) => one.local.protocol);
    t.mock.method(own, "finish", others.finish.bind(others));
    const [hook, poll] = [t.mock.fn(), t.mock.method(own.prepared, "poll")];
    const work = () => rows(insert("a")).then(() => currentBranch().afterCommit(hook));
    await rehearseJoining([joining], () => joining.transaction(work));
    assert.equal(hook.mock.callCount(), 1);
    assert.ok(poll.mock.calls.some((call: any) => call.arguments[1]?.length === 1));
  }));

for (const sql of ["SELECT id FROM orders FOR UPDATE", `${insert("b")};SELECT id FROM orders`])
  for (const name of ["pg", "postgres"])
    test(`with ${name} a guard cannot run ${sql}, even if it catches the error`, (t) =>
      withOrders(async () => {
        let guard: Task = () => {};
        let refusal: unknown;
        const app = APPLICATIONS[name]!(url);
        const { service, joining, call } = await replica(t, app.store, { guard: () => guard() });
        t.after(() => service.stop().then(app.close));
        const read = async (tx: unknown) => {
          for (const one of sql.split(";")) await app.sql(tx, one);
        };
        const aborted = transaction([joining], async () => {
          await call(() => app.sql(databaseOf(app), insert("a")).then(() => {}));
          guard = () => withTransaction(app.store, read).catch((error) => (refusal = error));
          await call(() => {});
        });
        await assert.rejects(aborted, /409/);
        assert.match(String(refusal), /unseen-write: .*outsideTransaction/);
        assert.equal(await idsIn(), "");
      }));

test("the response waits for the open transaction of a task", (t) =>
  withOrders(async () => {
    const { joining, call } = await replica(t, store);
    await transaction([joining], async () => {
      await call(async () => {
        const client = await pool.connect();
        await client.query("BEGIN");
        await client.query(insert("a"));
        void idsIn()
          .then(() => idsIn())
          .then(() => client.query("COMMIT"));
      });
      await call(() => void withTransaction(store, (tx) => idsIn().then(() => tx.query(insert("b")))));
    });
    assert.equal(await idsIn(), "ab");
  }));

test("a task keeps asking for the outcome while no coordinator answers", async (t) => {
  const { joining } = await replica(t, store);
  const answers = [{ status: 0 }, { status: 503 }, { ok: true, body: { outcome: "committed" } }, { status: 403 }];
  await rehearseJoining([joining], async (caller: any) => {
    const group = new caller.group.constructor({ request: async () => ({ body: {}, ...answers.shift() }) });
    assert.deepEqual([await group.hasCommitted("a"), await group.hasCommitted("b")], [true, false]);
  });
});
