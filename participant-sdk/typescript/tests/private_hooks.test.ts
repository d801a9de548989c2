// A store whose library lacks a private hook takes no work. on_mysql.ts has the cases of MySQL.
import assert from "node:assert/strict";
import { test } from "node:test";
import { PrismaPg } from "@prisma/adapter-pg";
import { Participants } from "concordat-sdk";
import { DrizzleStore } from "concordat-sdk/drizzle";
import { KnexStore } from "concordat-sdk/knex";
import { PgStore } from "concordat-sdk/pg";
import { PostgresStore } from "concordat-sdk/postgres";
import { PrismaStore } from "concordat-sdk/prisma";
import { SequelizeStore } from "concordat-sdk/sequelize";
import { Rehearsal } from "concordat-sdk/testing";
import { TypeOrmStore } from "concordat-sdk/typeorm";
import { drizzle } from "drizzle-orm/node-postgres";
import knexOf from "knex";
import { Pool } from "pg";
import postgres from "postgres";
import { Sequelize, Transaction } from "sequelize";
import { DataSource } from "typeorm";
import { AUTHORIZED, pool, recorder, rows, secretFile, url, withOrders } from "./database.js";
import { PrismaClient } from "./generated/client.js";
import { assertRefuses, without } from "./lost_hooks.js";
import { transactionOptions } from "./scene_stores.js";

const newPool = () => new Pool({ connectionString: url, allowExitOnIdle: true });
const newPrisma = () => new PrismaClient({ adapter: new PrismaPg(newPool()), transactionOptions });

for (const hook of ["_request", "_extensions", "_originalClient", "_engineConfig.adapter", "$extends"])
  test(`Prisma without ${hook}`, (t) => {
    const prisma: any = newPrisma();
    t.after(() => prisma.$disconnect());
    return assertRefuses(new PrismaStore(without(prisma._originalClient, hook)), hook, "prisma");
  });

test("Prisma's adapter without externalPool", () =>
  assertRefuses(new PrismaStore(without(newPrisma(), "_engineConfig.adapter.externalPool")), "externalPool", "prisma"));

test("a client of Prisma with none of the known methods", async () => {
  const service = new Participants(new PrismaStore({} as any), { log: recorder() }).on("orders", () => 1);
  service.start();
  assert.match(String(await service.problem().finally(() => service.stop())), /use a tested version \(prisma 7/);
});

test("an extended client of Prisma works, but neither a facade nor another adapter", async (t) => {
  const prisma = newPrisma();
  const adapter = Object.assign(new PrismaPg(newPool()), { adapterName: "@prisma/adapter-neon" });
  const other = new PrismaClient({ adapter, transactionOptions });
  t.after(() => Promise.all([prisma.$disconnect(), other.$disconnect()]));
  await prisma.$connect();
  const methods = ["$transaction", "$queryRawUnsafe", "$executeRawUnsafe"] as const;
  const facade: any = Object.fromEntries(methods.map((name) => [name, prisma[name].bind(prisma)]));
  const serviceOn = (client: any) => {
    const service = new Participants(new PrismaStore(client, { timeout: 60_000 }), { log: recorder(), secretFile });
    t.after(() => service.stop());
    return service.on("orders", () => 1);
  };
  const extended = serviceOn(prisma.$extends({}));
  assert.equal(await extended.problem(), undefined);
  assert.equal((await new Rehearsal(extended).step("orders", null)).result, 1);
  for (const [client, remedy] of [
    [facade, /the client of Prisma itself/],
    [other, /use @prisma\/adapter-pg/],
  ]) {
    const service = serviceOn(client);
    assert.match(String(await service.problem()), remedy);
    await assert.rejects(new Rehearsal(service).step("orders", null), remedy);
  }
});

test("pg without Client", async () => {
  await assertRefuses(new PgStore(without(newPool(), "Client")), "Client", "pg");
  await assertRefuses(new DrizzleStore(drizzle(without(newPool(), "Client"))), "Client", "pg");
});

for (const hook of ["session", "session.client"])
  test(`Drizzle without ${hook}`, () =>
    assertRefuses(new DrizzleStore(without(drizzle(newPool()), hook)), hook, "drizzle-orm"));

for (const hook of ["client.acquireConnection", "client.getPoolSettings"])
  test(`Knex without ${hook}`, (t) => {
    const knex = knexOf({ client: "pg", connection: url });
    t.after(() => knex.destroy());
    return assertRefuses(new KnexStore(without(knex, hook)), hook, "knex");
  });

for (const hook of ["connectionManager._connect", "connectionManager.config"])
  test(`Sequelize without ${hook}`, () =>
    assertRefuses(new SequelizeStore(without(new Sequelize(url), hook)), hook, "sequelize"));

const UNUSED = { get: () => undefined, set() {}, configurable: true };

test("Sequelize that keeps the connection of a transaction elsewhere", (t) => {
  const sequelize = new Sequelize(url);
  Object.defineProperty(Transaction.prototype, "connection", UNUSED);
  t.after(() => (without(Transaction.prototype, "connection"), sequelize.close()));
  return assertRefuses(new SequelizeStore(sequelize), "connection", "sequelize");
});

for (const hook of ["transactionDepth", "broadcaster.broadcast", "databaseConnection"])
  test(`TypeORM without ${hook}`, () => {
    const source = new DataSource({ type: "postgres", url });
    const create = source.driver.createQueryRunner.bind(source.driver);
    source.driver.createQueryRunner = (mode) =>
      hook === "databaseConnection" ? Object.defineProperty(create(mode), hook, UNUSED) : without(create(mode), hook);
    return assertRefuses(new TypeOrmStore(source), hook, "typeorm");
  });

for (const [method, hook] of [
  ["unsafe", "handler"],
  ["unsafe", "strings"],
  ["batch", "parts"],
] as const)
  test(`postgres.js without ${hook}`, (t) => {
    const sql: any = postgres(url);
    t.after(() => sql.end());
    const create = sql[method];
    const changed = t.mock.method(sql, method, (...args: unknown[]) => without(create(...args), hook));
    const store = new PostgresStore(sql);
    changed.mock.restore(); // this version of the driver needs the member itself
    return assertRefuses(store, hook, "postgres");
  });

test("a service that lacks a hook still ends the branches of its predecessor", (t) =>
  withOrders(async () => {
    const before = new Participants(new PgStore(pool), { log: recorder(), stopTimeout: 0 });
    before.on("orders", (client) => client.query("INSERT INTO orders VALUES ('a', 1)"));
    const { xid } = await new Rehearsal(before).prepare("orders", null);
    await before.stop();
    const after = new Participants(new PrismaStore(without(newPrisma(), "_request")), { secretFile });
    t.after(() => after.stop());
    await after.serve("POST", `/v1/branches/${xid}/0/commit`, AUTHORIZED, '{"operation": "commit", "epoch": 1}');
    assert.deepEqual(await rows(), [["a", 1]]);
  }));
