// The bank in NestJS and the migration tools, each on a database without Concordat's tables.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { test } from "node:test";
import { NestFactory } from "@nestjs/core";
import { Participants, installSchema, schemaSql, tableNames, withRecovery } from "concordat-sdk";
import { KnexStore } from "concordat-sdk/knex";
import { Rehearsal, rehearse } from "concordat-sdk/testing";
import { TypeOrmStore, initializeWithRecovery } from "concordat-sdk/typeorm";
import knexOf, { type Knex } from "knex";
import { DataSource, type QueryRunner } from "typeorm";
import { BankModule } from "./bank.js";
import { AUTHORIZED, rows, secretFile, until, withEmptyDatabase } from "./database.js";

test("the bank installs the tables, is ready, and waits for its branch before it closes", () =>
  withEmptyDatabase(async (url) => {
    process.env.DATABASE_URL = url;
    process.env.CONCORDAT_SECRET_FILE = secretFile;
    const app = await NestFactory.create(BankModule, { logger: false, abortOnError: false });
    delete process.env.CONCORDAT_SECRET_FILE;
    app.use("/v1/branches", app.get(Participants).handler);
    await app.listen(0, "127.0.0.1");
    const [source, base] = [app.get(DataSource), await app.getUrl()];
    const post = (operation: string, xid: string, account = "ada") =>
      fetch(`${base}/v1/branches/${xid}/0/${operation}`, {
        method: "POST",
        headers: { "Content-Type": "application/json", Connection: "close", ...AUTHORIZED },
        body: JSON.stringify({ operation, epoch: 1, payload: { account, amount: 0 } }),
      });
    let closed;
    try {
      assert.deepEqual(((await (await fetch(`${base}/readyz`)).json()) as any).info, { concordat: { status: "up" } });
      // This is what migration:generate would write.
      assert.deepEqual((await source.driver.createSchemaBuilder().log()).upQueries, []);
      await source.query("INSERT INTO account VALUES ('ada', 10)");
      await rehearse(app.get(Participants), async (rehearsal) => {
        const step = await rehearsal.step("bank", { account: "ada", amount: -3 });
        assert.deepEqual(step.result, { balance: 7 });
        await step.undo();
      });
      await (await new Rehearsal(app.get(Participants)).prepare("bank", { account: "ada", amount: -3 })).abort();
      assert.deepEqual(await source.query("SELECT balance FROM account"), [{ balance: 10 }]);
      assert.equal((await post("prepare", "last")).status, 200);
      closed = app.close();
      await until(async () => (await post("commit-one-phase", "new", "nobody")).status === 503);
      assert.equal(((await (await post("prepare", "last")).json()) as any).vote, "yes");
      assert.equal((await post("commit", "last")).status, 200);
    } finally {
      await (closed ?? app.close());
    }
  }));

test("a caller that keeps its connection busy does not keep the bank from closing", () =>
  withEmptyDatabase(async (url) => {
    process.env.DATABASE_URL = url;
    const app = await NestFactory.create(BankModule, { logger: false, abortOnError: false });
    const arrived = new Promise<ServerResponse>((resolve) => app.use("/slow", (_: unknown, to: any) => resolve(to)));
    const server = await app.listen(0, "127.0.0.1");
    const socket = connect(server.address().port, "127.0.0.1").setEncoding("utf8");
    socket.write("GET /slow HTTP/1.1\r\nHost: bank\r\n\r\n");
    const slow = await arrived;
    // NestJS 12 itself closes the connection of a response that begins during the shutdown.
    slow.setHeader("Content-Length", 1).flushHeaders();
    assert.match((await once(socket, "data"))[0], /^Connection: keep-alive/m);
    const closed = app.close();
    try {
      await until(() => !server.listening);
      slow.end(".");
      await once(socket, "data");
      socket.write("GET /next HTTP/1.1\r\nHost: bank\r\n\r\n");
      assert.match((await once(socket, "data"))[0], /^Connection: close/m);
    } finally {
      socket.destroy();
      await closed;
    }
  }));

test("TypeORM's migrations pass a branch that an earlier process has left", () =>
  withEmptyDatabase(async (url) => {
    const group = createServer((_, response) => response.end('{"outcome": "committed"}')).listen(0, "127.0.0.1");
    await once(group, "listening");
    const earlier = await new DataSource({ type: "postgres", url }).initialize();
    await earlier.query(`${schemaSql()} CREATE TABLE item (id text)`);
    const service = new Participants(new TypeOrmStore(earlier)).on("items", (manager) =>
      manager.query("INSERT INTO item VALUES ('a')"),
    );
    const coordinators = [`http://127.0.0.1:${(group.address() as AddressInfo).port}`];
    await service.carryOut("prepare", "left", 0, { epoch: 1, coordinators });
    await earlier.destroy();
    class Label1767225600000 {
      up = (runner: QueryRunner) => runner.query("ALTER TABLE item ADD label text");
    }
    const later = new DataSource({ type: "postgres", url, migrations: [Label1767225600000], migrationsRun: true });
    await initializeWithRecovery(later, { grace: 0 });
    assert.deepEqual(await later.query("SELECT * FROM item"), [{ id: "a", label: null }]);
    await later.destroy();
    group.close();
  }));

test("a migration of Knex installs the same functions as the program does", () =>
  withEmptyDatabase(async (url) => {
    const up = (knex: Knex) => installSchema(new KnexStore(knex));
    const migrationSource = {
      getMigrations: async () => ["concordat"],
      getMigrationName: (name: string) => name,
      getMigration: async () => ({ up, down: async () => {} }),
    };
    const knex = knexOf({ client: "pg", connection: url, migrations: { migrationSource } });
    const store = new KnexStore(knex);
    await withRecovery(store, () => knex.migrate.latest());
    const functions =
      "SELECT md5(string_agg(prosrc, '' ORDER BY prosrc)) FROM pg_proc WHERE starts_with(proname, 'concordat_')";
    assert.deepEqual([[await store.query(functions, [])]], await rows(functions));
    const tables = await knex("pg_tables").whereRaw("tablename ~ '^concordat_\\D+$'").pluck("tablename");
    assert.deepEqual(tableNames().sort(), tables.map((name) => `public.${name}`).sort());
    await knex.destroy();
  }));
