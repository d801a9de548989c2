// Programs for version 0.4.0, with stores of their own. Do not adapt them to a later interface.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, test } from "node:test";
import { Client, Participants, Refused, type Committed, type Store, type Value } from "concordat-sdk";
import { DrizzleStore } from "concordat-sdk/drizzle";
import { PgStore } from "concordat-sdk/pg";
import { PrismaStore } from "concordat-sdk/prisma";
import { Rehearsal } from "concordat-sdk/testing";
import { PrismaPg } from "@prisma/adapter-pg";
import { drizzle } from "drizzle-orm/node-postgres";
import knexOf, { type Knex } from "knex";
import { Pool, type PoolClient } from "pg";
import { QueryTypes, Sequelize, type Transaction } from "sequelize";
import { pool, recorder, rows, url, withOrders } from "./database.js";
import { PrismaClient } from "./generated/client.js";

const knex = knexOf({ client: "pg", connection: url, log: recorder() });
const sequelize = new Sequelize(url, { logging: false });
const prisma = new PrismaClient({ adapter: new PrismaPg(pool), transactionOptions: { maxWait: 60_000 } });
const first = (row: object | undefined) => Object.values(row ?? {})[0];
const INSERT = "INSERT INTO orders VALUES ('A-1', 1)";

const onKnex: Store<Knex.Transaction> = {
  transaction: (work) => knex.transaction(work),
  query: async (text, values, trx) => first((await (trx ?? knex).raw(text.replace(/\$\d+/g, "?"), values)).rows?.[0]),
};
const onSequelize: Store<Transaction> = {
  transaction: (work) => sequelize.transaction(work),
  query: async (text: string, bind: Value[], transaction?: Transaction) =>
    first((await sequelize.query(text, { bind, transaction: transaction ?? null, type: QueryTypes.SELECT }))[0]),
};

export const submit = (client: Client): Promise<Committed> => client.submit("x", { branches: [], waitFor: "begun" });

const rehearsalOf = <Tx>(store: Store<Tx>, work: (tx: Tx) => unknown) =>
  new Rehearsal(new Participants(store, { log: recorder() }).on("orders", work));

after(() => Promise.all([knex.destroy(), sequelize.close(), prisma.$disconnect()]));

for (const [name, store] of Object.entries<Store<any>>({ Knex: onKnex, Sequelize: onSequelize })) {
  test(`two methods on ${name} are a store`, () =>
    withOrders(async () => {
      assert.equal(await new Participants(store).problem(), undefined);
      const branch = await rehearsalOf(store, (tx) => store.query(INSERT, [], tx)).prepare("orders", null);
      await branch.commit();
      await branch.commit();
      assert.deepEqual(
        [await rows(), (await rehearsalOf(store, () => 7).step("orders", null)).result],
        [[["A-1", 1]], 7],
      );
      const deadlock = (tx: unknown) => store.query("DO 'BEGIN RAISE deadlock_detected; END'", [], tx);
      await assert.rejects(rehearsalOf(store, deadlock).step("orders", null), /retryable: SQLSTATE 40P01/);
    }));
}

test("work that Knex has rolled back is not committed", () =>
  withOrders(async () => {
    for (const failure of [new Error("no funds"), undefined]) {
      const work = async (trx: Knex.Transaction) => {
        await trx.raw(INSERT);
        await trx.rollback();
        if (failure) throw failure;
      };
      await assert.rejects(rehearsalOf(onKnex, work).step("orders", null), Refused);
    }
  }));

test("a store that hides a failed commit is not believed", () =>
  withOrders(async () => {
    const rollBack = (work: (trx: Knex.Transaction) => Promise<void>) =>
      knex.transaction((trx) => work(trx).then(() => trx.rollback()));
    await assert.rejects(
      rehearsalOf({ ...onKnex, transaction: rollBack }, () => 7).step("orders", null),
      /^Error: 500/,
    );
  }));

test("a lost connection of such a store means a later call", async () => {
  const service = new Participants(onKnex, { log: recorder() }).on("orders", async (trx) => {
    await trx.raw("SELECT pg_terminate_backend(pg_backend_pid())").catch(() => {});
    await trx.raw("SELECT 1");
  });
  const call = { operation: "commit-one-phase", epoch: 1 };
  assert.equal((await service.serve("POST", `/v1/branches/${randomUUID()}/0/commit-one-phase`, {}, call)).status, 503);
});

test("a second store carries the decisions", () =>
  withOrders(async () => {
    const statements: string[] = [];
    const decisions = {
      query: (text: string, values: Value[]) => (statements.push(text), onSequelize.query(text, values)),
    };
    const service = new Participants(onKnex, { decisions }).on("orders", () => {});
    await (await new Rehearsal(service).prepare("orders", null)).commit();
    assert.match(statements.at(-1)!, /^COMMIT PREPARED/);
  }));

test("a subclass of a store sets up each transaction", async () => {
  class Serializable extends PgStore {
    override transaction(work: (tx: PoolClient) => Promise<void>) {
      return super.transaction((client) =>
        client.query("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE").then(() => work(client)),
      );
    }
  }
  const level = async (client: PoolClient) => first((await client.query("SHOW transaction_isolation")).rows[0]);
  assert.equal((await rehearsalOf(new Serializable(pool), level).step("orders", null)).result, "serializable");
});

for (const [Base, argument] of [
  [PgStore, pool],
  [DrizzleStore, drizzle(pool)],
  [PrismaStore, prisma],
] as [new (argument: any) => Store<any>, unknown][]) {
  test(`a subclass of ${Base.name} runs a query after the work`, () =>
    withOrders(async () => {
      let queries = 0;
      class Audited extends Base {
        override transaction(work: (tx: unknown) => Promise<void>) {
          return super.transaction(async (tx) => {
            try {
              await work(tx);
              await this.query(INSERT, [], tx);
            } finally {
              await this.query("RESET ROLE", [], tx);
              queries += 1;
            }
          });
        }
      }
      const rehearsal = rehearsalOf(new Audited(argument), () => 7);
      assert.equal((await rehearsal.step("orders", null)).result, 7);
      await (await rehearsal.prepare("orders", null)).commit();
      assert.deepEqual([await rows(), queries], [[["A-1", 1]], 2]);
    }));
}

for (const event of ["connect", "acquire"] as const) {
  test(`the settings that a pool makes on "${event}" hold for decisions`, async () => {
    const own = new Pool({ connectionString: url, options: "-c search_path=nowhere" });
    own.on(event, (client) => void client.query("SET search_path = public"));
    let inUse = 0;
    own.on("acquire", () => (inUse += 1));
    own.on("release", (_, client) => {
      inUse -= 1;
      if (event === "acquire") void client.query("RESET search_path");
    });
    const service = new Participants(new PgStore(own), { log: recorder() }).on("orders", () => {});
    assert.equal(await service.problem(), undefined);
    await (await new Rehearsal(service).prepare("orders", null)).commit();
    await service.stop();
    assert.equal(inUse, 0);
    await own.removeAllListeners("release").query("SELECT 1"); // waits for the last RESET
    await own.end();
  });
}
