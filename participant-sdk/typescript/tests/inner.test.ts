// Inner transactions beyond the comparing suite: what only one ORM or framework has.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { after, test, type TestContext } from "node:test";
import { PrismaPg } from "@prisma/adapter-pg";
import {
  Participants,
  ambient,
  fence,
  outsideTransaction,
  withTransaction,
  wrapFetch,
  type Store,
} from "concordat-sdk";
import { DrizzleStore } from "concordat-sdk/drizzle";
import { PgStore } from "concordat-sdk/pg";
import { PostgresStore } from "concordat-sdk/postgres";
import { PrismaStore } from "concordat-sdk/prisma";
import { SequelizeStore } from "concordat-sdk/sequelize";
import { Rehearsal, rehearseJoining } from "concordat-sdk/testing";
import { TypeOrmStore } from "concordat-sdk/typeorm";
import { sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import { withReplicas } from "drizzle-orm/pg-core";
import express from "express";
import { Pool } from "pg";
import postgres from "postgres";
import { Sequelize } from "sequelize";
import { DataSource } from "typeorm";
import { pool, recorder, rows, url, withEmptyDatabase, withOrders } from "./database.js";
import { PrismaClient } from "./generated/client.js";
import { transactionOptions } from "./scene_stores.js";

const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }), transactionOptions });
const prismaStore = new PrismaStore(prisma, { timeout: 60_000 });
after(() => prisma.$disconnect());

const insert = (id: string) => `INSERT INTO orders VALUES ('${id}', 1)`;
const ids = async () => (await outsideTransaction(() => rows("SELECT id FROM orders ORDER BY id"))).join("");

function serviceOn<Tx>(t: TestContext, store: Store<Tx>) {
  const service = new Participants(store, { log: recorder() });
  t.after(() => service.stop());
  return service;
}

async function listen(t: TestContext, listener: RequestListener) {
  const server = createServer(listener).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Commits a joined request. Nothing may show before. */
async function joined(t: TestContext, store: Store<any>, handler: () => Promise<unknown>) {
  const joining = serviceOn(t, store).joining("orders");
  const endpoint = joining.endpoint((_, response) => handler().then(() => response.end()));
  const base = await listen(t, (request, response) =>
    endpoint(request, response).catch((error) => response.writeHead(500).end(error.stack)),
  );
  await rehearseJoining([joining], (caller) =>
    caller.transaction(async () => {
      const [before, response] = [await ids(), await wrapFetch()(base, { method: "POST" })];
      assert.ok(response.ok, await response.text());
      assert.equal(await ids(), before);
    }),
  );
}

test("a failed batch of Prisma leaves nothing", (t) =>
  withOrders(async () => {
    for (const [at, db] of [prisma, ambient(prismaStore, prisma)].entries())
      await joined(t, prismaStore, async () => {
        const create = (id: string) => db.order.create({ data: { id, quantity: 1 } });
        await create(`${at}`);
        await assert.rejects(db.$transaction([create("debit"), create(`${at}`)]));
      });
    assert.equal(await ids(), "01");
  }));

test("the extension of Prisma for row-level security keeps its tenant, and stays in the transaction", (t) =>
  withOrders(async () => {
    await pool.query(`ALTER TABLE orders ADD tenant text DEFAULT current_setting('app.tenant', true)`);
    const forTenant = (client: typeof prisma, tenant: string) =>
      client.$extends({
        query: {
          $allModels: {
            async $allOperations({ args, query }) {
              const choose = client.$executeRaw`SELECT set_config('app.tenant', ${tenant}, TRUE)`;
              return (await client.$transaction([choose, query(args)]))[1];
            },
          },
        },
      });
    const create = (db: any, id: string) => db.order.create({ data: { id, quantity: 1 } });
    const service = serviceOn(t, new PrismaStore(forTenant(prisma, "a"), { timeout: 60_000 }));
    service.on("orders", (tx) => create(tx, "1").then(() => tx.$executeRawUnsafe(insert("2"))));
    const extending = serviceOn(t, prismaStore);
    extending.on("orders", () => create(forTenant(ambient(prismaStore, prisma), "b"), "3"));
    const branches = [service, extending].map((one) => new Rehearsal(one).prepare("orders", null));
    const prepared = await Promise.all(branches);
    assert.equal(await ids(), "");
    for (const branch of prepared) await branch.commit();
    await joined(t, prismaStore, () => create(forTenant(ambient(prismaStore, prisma), "c"), "4"));
    assert.equal(String(await rows("SELECT concat(id, tenant) FROM orders ORDER BY id")), "1a,2,3b,4c");
  }));

test("Prisma does not merge the reads of a part with those of other requests", (t) =>
  withOrders(() =>
    joined(t, prismaStore, async () => {
      await prisma.order.create({ data: { id: "a", quantity: 1 } });
      const find = async () => (await prisma.order.findUnique({ where: { id: "a" } }))?.id;
      assert.deepEqual(await Promise.all([find(), outsideTransaction(find)]), ["a", undefined]);
      assert.deepEqual(await Promise.all([outsideTransaction(find), find()]), [undefined, "a"]);
    }),
  ));

test("$primary of Drizzle takes part", (t) =>
  withOrders(async () => {
    const replicated = withReplicas(drizzle(pool), [drizzle(pool)]);
    const store = new DrizzleStore(replicated);
    const write = async (id: string) => void (await ambient(store, replicated).$primary.execute(sql.raw(insert(id))));
    await joined(t, store, () => write("a"));
    const service = serviceOn(t, store).on("orders", () => write("b"));
    await (await new Rehearsal(service).prepare("orders", null)).abort();
    assert.equal(await ids(), "a");
  }));

test("transactions without a callback take turns", (t) =>
  withOrders(async () => {
    const sequelize = new Sequelize(url, { logging: false });
    const source = await new DataSource({ type: "postgres", url }).initialize();
    t.after(() => Promise.all([sequelize.close(), source.destroy()]));
    /** Each returns a function for SQL, and one that commits. */
    const openers: [Store<any>, () => Promise<[(text: string) => Promise<any>, () => Promise<unknown>]>][] = [
      [
        new PgStore(pool),
        async () => {
          const client = await pool.connect();
          await client.query("BEGIN");
          return [
            async (text) => (await client.query(text)).rows,
            () => client.query("COMMIT").then(() => client.release()),
          ];
        },
      ],
      [
        new SequelizeStore(sequelize),
        async () => {
          const transaction = await sequelize.transaction();
          return [async (text) => (await sequelize.query(text, { transaction }))[0], () => transaction.commit()];
        },
      ],
      [
        new TypeOrmStore(source),
        async () => {
          const runner = source.createQueryRunner();
          const { manager } = runner;
          await runner.startTransaction();
          return [(text) => manager.query(text), () => runner.commitTransaction().then(() => runner.release())];
        },
      ],
    ];
    await pool.query(insert("a"));
    for (const [store, open] of openers) {
      const add = async () => {
        const [run, commit] = await open();
        const [{ quantity }] = await run("SELECT quantity FROM orders FOR UPDATE");
        await run(`UPDATE orders SET quantity = ${quantity + 1}`);
        await commit();
      };
      await joined(t, store, () => Promise.all([add(), add(), add()]));
    }
    assert.deepEqual(await rows(), [["a", 10]]);
  }));

test("a read-only transaction that writes is a doubt, also through a function", (t) =>
  withOrders(async () => {
    const db = drizzle(pool);
    await pool.query(`CREATE FUNCTION place() RETURNS int LANGUAGE sql AS $$ ${insert("b")} RETURNING 1 $$`);
    t.after(() => pool.query("DROP FUNCTION place"));
    for (const text of [insert("b"), "SELECT place()"]) {
      const write = () =>
        db.transaction((tx) => tx.execute(sql.raw(text)), { accessMode: "read only" }).catch(() => {});
      await assert.rejects(joined(t, new DrizzleStore(db), write), /read-only: /);
    }
  }));

test("a read on another connection is a doubt only if it misses a committed write", (t) =>
  withOrders(async () => {
    const client = postgres(url);
    const second = new Pool({ connectionString: url });
    t.after(() => Promise.all([client.end(), second.end(), pool.query("DROP FUNCTION add_order")]));
    await pool.query(`CREATE FUNCTION add_order() RETURNS int LANGUAGE sql AS $$ ${insert("x")} RETURNING 1 $$`);
    new PgStore(pool); // postgres.js does not lead to the class of pg's pools
    const [store, count] = [new PostgresStore(client), "SELECT count(*) FROM orders"];
    const db = ambient(store, client);
    const reserved = async () => {
      const own = await client.reserve();
      return own.unsafe(count).finally(() => own.release());
    };
    const reads: (() => Promise<unknown>)[] = [
      () => client.unsafe(count),
      () => client.begin((tx) => tx.unsafe(count)),
      reserved,
      () => second.query(count),
    ];
    for (const [at, read] of reads.entries()) {
      for (const write of [insert("x"), "SELECT add_order()"])
        await assert.rejects(
          joined(t, store, () => db.unsafe(write).then(() => read().catch(() => {}))),
          /unseen-write: /,
          `${at} after ${write}`,
        );
      await joined(t, store, async () => {
        await db.begin((tx) => tx.unsafe(count));
        await read();
        await db.begin((tx) => tx.unsafe(insert(`${at}`)).then(() => read()));
        await outsideTransaction(read);
      });
    }
    await withEmptyDatabase(async (connectionString) => {
      const other = new Pool({ connectionString });
      t.after(() => other.end());
      await joined(t, store, () => db.unsafe(insert("4")).then(() => other.query("SELECT 1")));
    });
    assert.equal(await ids(), "01234");
  }));

test("reserve() and file() of postgres.js cannot write beside the work", (t) =>
  withOrders(async () => {
    const [client, folder] = [postgres(url, { max: 2 }), mkdtempSync(`${tmpdir()}/concordat-`)];
    t.after(() => client.end().then(() => rmSync(folder, { recursive: true })));
    const store = new PostgresStore(client);
    const reserved = async (text: string) => {
      const own = await client.reserve();
      return own.unsafe(text).finally(() => own.release());
    };
    const file = async (text: string) => (writeFileSync(`${folder}/a.sql`, text), client.file(`${folder}/a.sql`));
    for (const run of [reserved, file]) {
      for (const text of [insert("a"), `DO $$ BEGIN ${insert("a")}; END $$`])
        await assert.rejects(
          joined(t, store, () => run(text).catch(() => {})),
          /bypass: /,
        );
      await joined(t, store, async () => assert.equal((await run("SELECT 7 AS n"))[0]!.n, 7));
    }
    await Promise.all([reserved(insert("b")), reserved(insert("c"))]);
    assert.equal(await ids(), "bc");
  }));

test("a computed name of a local setting is refused only if a statement could see it after its transaction", (t) =>
  withOrders(async () => {
    const store = new PgStore(pool);
    for (const text of [
      `SELECT set_config(key, value, true) FROM json_each_text('{"app.admin": "on"}')`,
      "SELECT set_config('app.' || 'admin', 'on', true)",
      "DO $$ BEGIN EXECUTE 'SET LOCAL ' || 'app.admin = 1'; END $$",
    ]) {
      const work = (last: string) => withTransaction(store, (tx) => tx.query(text).then(() => tx.query(last)));
      const read = () => pool.query("SELECT current_setting('app.admin', true)");
      const leaking = () => work(insert("a")).then(read);
      await assert.rejects(joined(t, store, leaking), /unclear-setting: .*constant name/);
      await joined(t, store, () => work(insert("a")));
      assert.deepEqual(await rows("DELETE FROM orders RETURNING id"), [["a"]]);
      const service = serviceOn(t, store).on("orders", async (tx) => void (await tx.query(text)));
      await new Rehearsal(service).step("orders", null); // the handler's own transaction ends its settings
    }
  }));

test("a local transaction has a level and a fence", async (t) => {
  const store = new PgStore(pool);
  t.after(() => pool.query("DELETE FROM concordat_fence"));
  const level = (tx: any) => store.query("SHOW transaction_isolation", [], tx);
  assert.equal(await withTransaction(store, level, { isolation: "serializable" }), "serializable");
  const nested = () => withTransaction(store, level, { isolation: "serializable" });
  await assert.rejects(withTransaction(store, nested), /asks for SERIALIZABLE/);
  await assert.rejects(withTransaction(store, level, { isolation: "snapshot" as any }), TypeError);
  await withTransaction(store, (tx) => fence(store, tx, "invoices", 2));
  await assert.rejects(
    withTransaction(store, (tx) => fence(store, tx, "invoices", 1)),
    { code: "LK409" },
  );
});

test("a GET whose handler raises 404 has a receipt, unless it has written", (t) =>
  withOrders(async () => {
    const joining = serviceOn(t, new PgStore(pool)).joining("orders");
    const missing = joining.endpoint(async (request) => {
      await pool.query(request.url === "/write" ? insert("a") : "SELECT 1");
      throw Object.assign(new Error("no such order"), { status: 404 });
    });
    const base = await listen(t, express().set("env", "test").use(missing));
    await rehearseJoining([joining], async (caller) => {
      const get = (path: string) => caller.transaction(() => wrapFetch()(base + path));
      assert.equal((await get("/read")).status, 404);
      await assert.rejects(get("/write"), /no-receipt: GET \/write answered 404/);
    });
  }));

test("middleware that waits for the row of its own request fails, and names the cause", (t) =>
  withOrders(async () => {
    await pool.query(insert("a"));
    const joining = serviceOn(t, new PgStore(pool)).joining("orders");
    const change = () => pool.query("UPDATE orders SET quantity = quantity + 1");
    const endpoint = joining.endpoint((_, response) => change().then(() => response.end()));
    const base = await listen(t, (request, response) => {
      const end = response.end.bind(response);
      response.end = () => (
        change().then(
          () => end(),
          (error) => end(error.message),
        ),
        response
      ); // as a session store does
      return endpoint(request, response);
    });
    const post = async () => (await wrapFetch()(base, { method: "POST" })).text();
    assert.match(await rehearseJoining([joining], (caller) => caller.transaction(post)), /request's joined work/);
    assert.deepEqual(await rows(), [["a", 2]]);
  }));
