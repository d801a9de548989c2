// What each store does beyond the scenes.
import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import {
  Client,
  NotBegun,
  Participants,
  Refused,
  currentTransaction,
  installSchema,
  outsideBranch,
  outsideTransaction,
  publish,
  withTransaction,
  wrapFetch,
} from "concordat-sdk";
import { PgStore } from "concordat-sdk/pg";
import { PostgresStore } from "concordat-sdk/postgres";
import { PrismaStore } from "concordat-sdk/prisma";
import { SequelizeStore } from "concordat-sdk/sequelize";
import { Rehearsal } from "concordat-sdk/testing";
import { TypeOrmStore } from "concordat-sdk/typeorm";
import { PrismaPg } from "@prisma/adapter-pg";
import { Pool } from "pg";
import postgres from "postgres";
import { DataTypes, Sequelize, Transaction } from "sequelize";
import { DataSource } from "typeorm";
import { nobody, pool, recorder, rows, url, withOrders } from "./database.js";
import { PrismaClient } from "./generated/client.js";
import { APPLICATIONS, transactionOptions } from "./scene_stores.js";

const insert = (id: string) => `INSERT INTO orders VALUES ('${id}', 1)`;
const ignore = () => {};

function gate() {
  let open = ignore;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { open, opened };
}

for (const [name, make] of Object.entries(APPLICATIONS)) {
  describe(name, () => {
    const app = make(url);
    const service = new Participants(app.store, { log: recorder() });
    const rehearsal = new Rehearsal(service);
    let work: (tx: any) => unknown;
    service.on("orders", (tx) => work(tx));
    const prepare = (next: typeof work) => ((work = next), rehearsal.prepare("orders", null));
    before(() => app.connect?.());
    after(() => service.stop().then(app.close));

    test("the transaction follows the running code", () =>
      withOrders(async () => {
        const branch = await prepare(() => app.sql(currentTransaction(app.store), insert("a")));
        assert.deepEqual([await rows(), currentTransaction(app.store)], [[], undefined]);
        await branch.commit();
        assert.deepEqual(await rows(), [["a", 1]]);
      }));

    test("a rollback in a catch does not hide the error", () =>
      withOrders(async () => {
        const careless = async (tx: unknown) => {
          try {
            await app.sql(tx, `${insert("a")}, ('a', 2)`);
          } catch (error) {
            await (name === "knex" ? app.rollback!(tx) : app.sql(tx, "ROLLBACK"));
            throw error;
          }
        };
        const reason = 'SQLSTATE 23505: duplicate key value violates unique constraint "orders_pkey"';
        await assert.rejects(prepare(careless), new Refused(reason));
      }));

    test("no statement follows the end of the transaction in the same message", () =>
      withOrders(async () => {
        await assert.rejects(
          prepare((tx) => app.sql(tx, `/* a /* b */ */ ROLLBACK; ${insert("a")}`)),
          /neither commit nor roll back/,
        );
        assert.deepEqual(await rows(), []);
      }));

    test("a function may return a list of queries that have not begun", () =>
      withOrders(async () => {
        await (await prepare((tx) => [app.sql(tx, insert("a"))])).commit();
        assert.deepEqual(await rows(), [["a", 1]]);
      }));

    test("after the function, only the store itself may use the handle", (context) =>
      withOrders(async () => {
        const ended = gate();
        let late: Promise<unknown>;
        work = (tx) => void (late = outsideBranch(() => ended.opened.then(() => app.sql(tx, insert("late")))));
        const transaction = app.store.transaction.bind(app.store);
        context.mock.method(app.store, "transaction", (body: (tx: unknown) => Promise<void>) =>
          transaction(async (tx: any) => {
            await body(tx);
            ended.open();
            await assert.rejects(late);
            await app.sql(tx, insert("a"));
          }),
        );
        await rehearsal.step("orders", null);
        assert.deepEqual(await rows(), [["a", 1]]);
      }));

    test("a step may cure a deferred violation of an inner transaction later", () =>
      withOrders(async () => {
        await pool.query("ALTER TABLE orders ADD UNIQUE (quantity) INITIALLY DEFERRED");
        const fresh = new Participants(app.store, { log: recorder() }).on("orders", async (tx) => {
          await withTransaction(app.store, async (inner) => app.sql(inner, `${insert("a")}, ('b', 1)`));
          await app.sql(tx, "UPDATE orders SET quantity = 2 WHERE id = 'b'");
        });
        await new Rehearsal(fresh).step("orders", null).finally(() => fresh.stop());
        assert.equal((await rows()).length, 2);
      }));

    if (name !== "postgres")
      test("a pool of pg without a store reads in a handler, and writes only in outsideTransaction()", (t) =>
        withOrders(async () => {
          const second = new Pool({ connectionString: url });
          t.after(() => second.end());
          for (const sql of [insert("a"), `DO $$ BEGIN ${insert("a")}; END $$`])
            await assert.rejects(
              prepare(() => second.query(sql).catch(ignore)),
              /bypass: /,
            );
          const branch = await prepare(async () => {
            await outsideTransaction(() => second.query(insert("b")));
            assert.equal((await second.query("SELECT id FROM orders")).rowCount, 1);
          });
          await branch.abort();
          await second.query(insert("c"));
          assert.deepEqual(
            [await rows("SELECT id FROM orders ORDER BY id"), second.idleCount],
            [[["b"], ["c"]], second.totalCount],
          );
        }));

    if (name !== "postgres")
      test("a write through a pool is refused although the handler does not await it", (t) =>
        withOrders(async () => {
          const second = new Pool({ connectionString: url, max: 1 });
          t.after(() => second.end());
          const busy = await second.connect();
          let late: Promise<unknown> | undefined;
          const branch = await prepare(() => void (late = second.query(insert("a"))));
          await branch.abort().finally(() => busy.release());
          await assert.rejects(late!, /bypass: /);
          assert.deepEqual(await rows(), []);
        }));

    test("the schema installs again", () => installSchema(app.store));

    if (!app.nested) return;

    test("a nested transaction is a savepoint, and its release runs no commit hook", () =>
      withOrders(async () => {
        let commits = 0;
        const branch = await prepare(async (tx) => {
          await app.nested!(tx, async (inner) => {
            await app.sql(inner, insert("kept"));
            if (name !== "knex")
              app.hooks?.(
                inner,
                async () => (commits += 1),
                async () => {},
              );
          });
          const fail = async (inner: unknown) => Promise.reject(await app.sql(inner, insert("lost")));
          await app.nested!(tx, fail).then(
            () => assert.fail(),
            () => {},
          );
        });
        assert.deepEqual([await rows(), commits], [[], 0]);
        await branch.commit();
        assert.deepEqual([await rows(), commits], [[["kept", 1]], name === "typeorm" || name === "sequelize" ? 1 : 0]);
      }));

    test("an event goes out with an ordinary transaction", async () => {
      await app.ordinary!((tx) => publish(app.store, tx, "orders", { id: 7n }, { key: "$1 ?" }));
      await assert.rejects(async () =>
        app.ordinary!((tx) => publish(app.store, tx, "orders", "lost").then(assert.fail)),
      );
      const taken = "DELETE FROM concordat_outbox RETURNING convert_from(key, 'UTF8'), convert_from(payload, 'UTF8')";
      assert.deepEqual(await rows(taken), [["$1 ?", '{"id":"7"}']]);
    });

    if (name !== "typeorm" && name !== "sequelize") return;

    test("a query that names no transaction joins the branch", () =>
      withOrders(async () => {
        await (await prepare(() => app.pooled(insert("a")))).abort();
        assert.deepEqual(await rows(), []);
      }));

    test("a nested transaction that fails takes no other work with it", () =>
      withOrders(async () => {
        const [begun, written] = [gate(), gate()];
        const overlapping = async (tx: unknown) => {
          const failing = app.nested!(tx, () => (begun.open(), written.opened.then(() => assert.fail())));
          await begun.opened;
          await app.pooled(insert("a"));
          written.open();
          await failing.then(ignore, ignore);
        };
        await (await prepare(overlapping)).commit();
        assert.deepEqual(await rows(), [["a", 1]]);
      }));

    test("half of a nested transaction is not prepared", () =>
      withOrders(async () => {
        const written = gate();
        const half = async (inner: unknown) => (await app.sql(inner, insert("a")), written.open(), gate().opened);
        await assert.rejects(
          prepare((tx) => (void app.nested!(tx, half), written.opened)),
          /nested transaction is still open/,
        );
      }));
  });
}

test("work that outlasts the time-out of PrismaStore is a conflict, and frees its rows", () =>
  withOrders(async () => {
    const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }), transactionOptions });
    const service = new Participants(new PrismaStore(prisma, { timeout: 1000 })).on("orders", async (tx) => {
      await tx.order.create({ data: { id: "a", quantity: 1 } });
      await outsideTransaction(() => pool.query("INSERT INTO orders VALUES ('a', 2)")); // waits until the store has rolled back
    });
    await assert.rejects(new Rehearsal(service).prepare("orders", null), /retryable: the work took more than 1000 ms/);
    await prisma.$disconnect();
  }));

test("a handler sends only reads, and begins another transaction only in outsideTransaction()", async (t) => {
  const [base, sent] = [await nobody(), [] as unknown[]];
  const send = wrapFetch(async (_, init) => (sent.push(init), new Response()));
  const submit = () => new Client([base], { deadline: 1 }).submit("inner", { branches: [] });
  const isSent = (error: Error) => error instanceof NotBegun && !error.message.includes("outsideTransaction");
  const ended = gate();
  let late: Promise<unknown> | undefined;
  const service = new Participants(new PgStore(pool)).on("orders", async () => {
    await send(base);
    await assert.rejects(send(base, { method: "POST" }), /outsideTransaction/);
    await assert.rejects(submit(), { name: "NotBegun", message: /outsideTransaction/ });
    await assert.rejects(outsideTransaction(submit), isSent);
    await assert.rejects(new Client([base]).joining("shop").transaction(ignore), /outsideTransaction/);
    await assert.rejects(outsideBranch(submit), isSent);
    late = ended.opened.then(submit);
  });
  t.after(() => service.stop());
  await new Rehearsal(service).step("orders", null);
  ended.open();
  await assert.rejects(late!, isSent);
  await assert.rejects(send(base), /GET . has no transaction.*outsideTransaction/);
  assert.deepEqual(sent, [undefined]);
});

test("the hooks of Sequelize's models find the transaction of the branch", () =>
  withOrders(async () => {
    const sequelize = new Sequelize(url, { logging: false });
    const Order = sequelize.define(
      "order",
      { id: { type: DataTypes.TEXT, primaryKey: true }, quantity: DataTypes.INTEGER },
      { timestamps: false },
    );
    let commits = 0;
    Order.afterCreate((_, { transaction }) => transaction!.afterCommit(() => void (commits += 1)));
    const service = new Participants(new SequelizeStore(sequelize)).on("orders", async () => {
      await Order.create({ id: "a", quantity: 1 });
      await Order.findOrCreate({ where: { id: "b", quantity: 2 } });
      await assert.rejects(Order.findOrCreate({ where: { id: "b", quantity: 3 } }), /Validation error|unique/i);
    });
    const branch = await new Rehearsal(service).prepare("orders", null);
    assert.equal(commits, 0);
    await branch.commit();
    assert.equal(commits, 2);
    await sequelize.close();
  }));

test("a nested transaction of Sequelize rolls back all its work, also around another one", () =>
  withOrders(async () => {
    const sequelize = new Sequelize(url, { logging: false });
    const hooks: string[] = [];
    const work = async () => {
      const failing = sequelize.transaction(async (transaction) => {
        await sequelize.query(insert("a"), { transaction });
        await sequelize.transaction({ transaction }, async (savepoint) => {
          await sequelize.query(insert("b"));
          savepoint.afterCommit(() => void hooks.push("savepoint"));
        });
        // Without the option `transaction` it is independent, as it is outside a branch.
        await sequelize.transaction(async (other) => other.afterCommit(() => void hooks.push("independent")));
        throw new Error("no funds");
      });
      await assert.rejects(failing, /no funds/);
      await sequelize.query(insert("c"));
    };
    const service = new Participants(new SequelizeStore(sequelize)).on("orders", work);
    const branch = await new Rehearsal(service).prepare("orders", null);
    assert.deepEqual(hooks.slice(), []);
    await branch.commit();
    await sequelize.close();
    assert.deepEqual([await rows(), hooks], [[["c", 1]], ["independent"]]);
  }));

test("a nested transaction does not run below the isolation level that it asks for", async () => {
  const { SERIALIZABLE, READ_COMMITTED, REPEATABLE_READ } = Transaction.ISOLATION_LEVELS;
  const sequelize = new Sequelize(url, { logging: false, isolationLevel: REPEATABLE_READ });
  const source = await new DataSource({ type: "postgres", url }).initialize();
  const services = [
    new Participants(new SequelizeStore(sequelize), { log: recorder() }).on("orders", (_, isolationLevel) =>
      sequelize.transaction({ isolationLevel }, async () => 7),
    ),
    new Participants(new TypeOrmStore(source), { log: recorder() }).on("orders", (_, level) =>
      source.transaction(level, async () => 7),
    ),
  ];
  for (const rehearsal of services.map((service) => new Rehearsal(service))) {
    assert.equal((await rehearsal.step("orders", READ_COMMITTED)).result, 7);
    await assert.rejects(rehearsal.step("orders", SERIALIZABLE), /asks for SERIALIZABLE, but the branch runs at RE/);
  }
  await Promise.all([sequelize.close(), source.destroy()]);
});

test("a transaction that a query runner of TypeORM leaves open is not committed", async () => {
  const source = await new DataSource({ type: "postgres", url }).initialize();
  const service = new Participants(new TypeOrmStore(source), { log: recorder() });
  service.on("orders", () => source.createQueryRunner().startTransaction());
  await assert.rejects(new Rehearsal(service).step("orders", null), /nested transaction is still open/);
  await source.destroy();
});

test("a data source of TypeORM closes while a function runs", async () => {
  const source = await new DataSource({ type: "postgres", url }).initialize();
  const [begun, closing] = [gate(), gate()];
  const service = new Participants(new TypeOrmStore(source)).on("orders", () => (begun.open(), closing.opened));
  const step = new Rehearsal(service).step("orders", null);
  await begun.opened;
  setImmediate(closing.open);
  await Promise.all([source.destroy(), step]);
});

test("the connections for decisions pass the `verify` of a pool", async () => {
  const verify = (client: any, done: (error?: Error) => void) => client.query("SET search_path = verified", done);
  const connection = await (new PgStore(new Pool({ connectionString: url, verify })) as any).openConnection();
  assert.equal(await connection.query("SHOW search_path", []), "verified");
  await connection.close();
});

test("events work if Sequelize puts a search path before each query", async () => {
  const sequelize = new Sequelize(url, { logging: false, dialectOptions: { prependSearchPath: true } });
  const store = new SequelizeStore(sequelize);
  const published = sequelize.transaction((tx) => publish(store, tx, "orders", "lost").then(() => assert.fail("sent")));
  await assert.rejects(published, /sent/);
  await sequelize.close();
});

test("a file of postgres.js cannot end the transaction", (context) =>
  withOrders(async () => {
    const sql = postgres(url, { onnotice: ignore });
    const folder = await mkdtemp(join(tmpdir(), "concordat-"));
    context.after(() => Promise.all([sql.end(), rm(folder, { recursive: true })]));
    await writeFile(join(folder, "escape.sql"), `ROLLBACK; ${insert("a")}`);
    await writeFile(join(folder, "insert.sql"), "INSERT INTO orders VALUES ($1, 1)");
    const service = new Participants(new PostgresStore(sql), { log: recorder() });
    const rehearsal = new Rehearsal(service.on("orders", (tx, [name, values]) => tx.file(join(folder, name), values)));
    context.after(() => service.stop());
    const failure = await rehearsal.prepare("orders", ["escape.sql", []]).catch(String);
    assert.deepEqual(await rows(), []);
    assert.match(String(failure), /neither commit nor roll back/);
    await assert.rejects(rehearsal.prepare("orders", ["missing.sql", []]), /ENOENT/);
    await (await rehearsal.prepare("orders", ["insert.sql", ["b"]])).commit();
    assert.deepEqual(await rows(), [["b", 1]]);
  }));
