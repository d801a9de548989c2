// What the scenes leave out on MySQL. test_typescript_mysql.py runs it: DATABASE_URL names an empty database,
// MODEST_URL is the same for a user without global rights, and POSTGRES_URL a server without prepared transactions.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { PrismaMariaDb } from "@prisma/adapter-mariadb";
import {
  Participants,
  Refused,
  ambient,
  currentBranch,
  installSchema,
  mysqlSchemaStatements,
  mysqlTableNames,
  once as consume,
  outsideTransaction,
  publish,
  withRecovery,
  withTransaction,
  wrapFetch,
  type ParticipantOptions,
  type Store,
} from "concordat-sdk";
import { KnexStore } from "concordat-sdk/knex";
import { Mysql2Store } from "concordat-sdk/mysql2";
import { PrismaStore } from "concordat-sdk/prisma";
import { SequelizeStore } from "concordat-sdk/sequelize";
import { Rehearsal, rehearse, rehearseJoining } from "concordat-sdk/testing";
import { TypeOrmStore, initializeWithRecovery } from "concordat-sdk/typeorm";
import knexOf, { type Knex } from "knex";
import { createPool, type PoolConnection, type ResultSetHeader } from "mysql2/promise";
import { Sequelize, Transaction } from "sequelize";
import { DataSource, EntitySchema, type MigrationInterface, type QueryRunner } from "typeorm";
import { nobody, recorder, secretFile, until } from "./database.js";
import { testEvents } from "./event_cases.js";
import { assertRefuses, without } from "./lost_hooks.js";
import { replica, transaction, type Task } from "./replicas.js";
import { APPLICATIONS, MYSQL_APPLICATIONS, prismaOnMysql } from "./scene_stores.js";

const pool = createPool({ uri: process.env.DATABASE_URL!, connectionLimit: 10 });
const store = new Mysql2Store(pool);
const url = process.env.DATABASE_URL!.split("?")[0]!; // after the first login the server needs no public key
const LOCAL = { preparedTransactions: false };
const services: Participants<any>[] = [];

const column = async (sql: string) => ((await pool.query({ sql, rowsAsArray: true }))[0] as unknown[][]).flat();
const items = (prefix: string) => column(`SELECT SUBSTRING(id, 37) FROM item WHERE id LIKE '${prefix}%' ORDER BY id`);
const insert = (id: string) => `INSERT INTO item (id) VALUES ('${id}')`;

function serviceOn<Tx>(store: Store<Tx>, options?: ParticipantOptions) {
  const service = new Participants(store, { log: recorder(), secretFile, ...options });
  services.push(service);
  return service;
}

async function step<Tx>(store: Store<Tx>, work: (tx: Tx) => unknown, options?: ParticipantOptions) {
  const service = serviceOn(store, options).on("items", work);
  return (await new Rehearsal(service).step("items", {}).finally(() => service.stop())).result;
}

await test("readiness names missing procedures and tables without transactions", async () => {
  assert.match((await serviceOn(store).problem())!, /lacks Concordat's procedures/);
  await withRecovery(store, () => installSchema(store));
  assert.deepEqual((await column("SHOW TABLES")).sort(), mysqlTableNames().sort());
  await pool.query("CREATE TABLE item (id varchar(100) PRIMARY KEY, quantity int DEFAULT 0, version int DEFAULT 0)");
  await pool.query("CREATE TABLE cache (id int) ENGINE = MyISAM");
  assert.match((await serviceOn(store).problem())!, /cache uses MyISAM/);
  assert.equal(await serviceOn(store, { ignoredTables: ["cache"] }).problem(), undefined);
  await pool.query("DROP TABLE cache");
  assert.throws(() => serviceOn(store, { decisions: { query: store.query } }), /leave `decisions` out/);
  assert.throws(() => serviceOn(store, { preparedTransactions: "false" as any }), /true or false/);
  assert.throws(() => new Mysql2Store({} as any), /createPool/);
});

async function assertInstalls(install: () => Promise<unknown>) {
  await pool.query("DROP PROCEDURE concordat_ready_1");
  await install();
  assert.equal(await serviceOn(store).problem(), undefined);
}

await test("an installation does not wait for a prepared branch", async (t) => {
  const service = serviceOn(store).on("items", (tx) => tx.query(insert(randomUUID())).then(() => {}));
  const branch = await new Rehearsal(service).prepare("items", {});
  t.after(() => branch.abort());
  const query: typeof store.query = (sql, values) => {
    assert.doesNotMatch(sql, /^CREATE \w+ IF NOT EXISTS (?!concordat_ready_1)/m);
    return store.query(sql, values);
  };
  await assertInstalls(() => installSchema({ dialect: "mysql", query } as any));
});

await test("a consumer, and a service without probes, find the highest revision within a minute", async (t) => {
  const [ofConsumer, ofService] = [new Mysql2Store(pool), new Mysql2Store(pool)];
  const isNew = (store: Store<any>) =>
    consume(store, "shop", { topic: randomUUID(), partition: 0, offset: 0, timestamp: Date.now() }, () => {});
  const service = serviceOn(ofService, LOCAL).on("items", () => currentBranch()!.fence("lock", 1));
  const isFenced = () =>
    new Rehearsal(service).step("items", {}).then(
      () => false,
      (error) => /corrected/.test(error.message),
    );
  service.start();
  assert.deepEqual([await isNew(ofConsumer), await isFenced()], [true, false]);
  const inputs = [..."abcdefghijklmno"].map((name) => `${name} text`).join();
  const corrections = {
    receive_99: `(${inputs}) SELECT 0`,
    receive_100: `(${inputs}) SELECT 1`,
    fenced_99: "(a text, b text) SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'corrected'",
  };
  t.after(() => service.stop());
  for (const [name, body] of Object.entries(corrections)) {
    await pool.query(`CREATE PROCEDURE concordat_${name}${body}`);
    t.after(() => pool.query(`DROP PROCEDURE concordat_${name}`));
  }
  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => now() + 59_000);
  assert.equal(await isNew(ofConsumer), false);
  await until(isFenced);
});

await test("reading the revisions takes no snapshot in the caller's transaction", async () => {
  const [fresh, id] = [new Mysql2Store(pool), randomUUID()];
  await withTransaction(fresh, () =>
    consume(fresh, "shop", { topic: id, partition: 0, offset: 0, timestamp: Date.now() }, async (tx) => {
      await pool.query(insert(id));
      assert.equal(await fresh.query(`SELECT id FROM item WHERE id = '${id}'`, [], tx), id);
    }),
  );
});

await test("migrations of TypeORM and Knex complete an installation", async () => {
  class Concordat1767225600000 implements MigrationInterface {
    async up(runner: QueryRunner) {
      for (const statement of mysqlSchemaStatements()) await runner.query(statement);
    }
    async down() {} // the tables hold promises to other services
  }
  const source = new DataSource({ type: "mysql", url, migrations: [Concordat1767225600000], migrationsRun: true });
  await assertInstalls(() => initializeWithRecovery(source));
  assert.deepEqual((await source.driver.createSchemaBuilder().log()).upQueries, []);
  await source.destroy();
  const migrationSource = {
    getMigrations: async () => ["concordat"],
    getMigrationName: String,
    getMigration: async () => ({ up: (knex: Knex) => installSchema(new KnexStore(knex)), down: async () => {} }),
  };
  const knex = knexOf({ client: "mysql2", connection: url, migrations: { migrationSource } });
  await assertInstalls(() => knex.migrate.latest());
  await knex.destroy();
});

await test("the function and the reservation of the page take goods", async () => {
  await pool.query("CREATE TABLE stock (sku varchar(100) PRIMARY KEY, quantity int) SELECT 'lamp' sku, 3 quantity");
  const service = serviceOn(store);
  async function take(connection: PoolConnection, { sku, quantity }: { sku: string; quantity: number }) {
    const sql = "UPDATE stock SET quantity = quantity - ? WHERE sku = ? AND quantity >= ?";
    const [result] = await connection.execute<ResultSetHeader>(sql, [quantity, sku, quantity]);
    if (result.affectedRows === 0) throw new Refused("out of stock");
  }
  service.on("inventory", take);
  const reserving = serviceOn(store, LOCAL);
  for (const service of [reserving])
    service.reservation("inventory", {
      reserve: take,
      confirm() {},
      release: (connection, { sku, quantity }) =>
        connection.execute("UPDATE stock SET quantity = quantity + ? WHERE sku = ?", [quantity, sku]),
    });
  for (const one of [service, reserving])
    await rehearse(one, async (rehearsal) => {
      await (await rehearsal.prepare("inventory", { sku: "lamp", quantity: 2 })).abort();
      await (await rehearsal.prepare("inventory", { sku: "lamp", quantity: 1 })).commit();
      await assert.rejects(rehearsal.prepare("inventory", { sku: "lamp", quantity: 3 }), /out of stock/);
    });
  assert.deepEqual(await column("SELECT quantity FROM stock"), [1]);
});

await test("a service with only sagas needs no prepared transactions", async () => {
  const apps = [MYSQL_APPLICATIONS.mysql2!(process.env.MODEST_URL!), APPLICATIONS.pg!(process.env.POSTGRES_URL!)];
  for (const { store, close } of apps) {
    await installSchema(store);
    assert.match((await serviceOn(store).problem())!, /XA_RECOVER_ADMIN|max_prepared_transactions/);
    const service = serviceOn(store, LOCAL).on("items", () => "'\\ ? 🙂");
    assert.equal(await service.problem(), undefined);
    assert.equal((await new Rehearsal(service).step("items", {})).result, "'\\ ? 🙂");
    await assert.rejects(new Rehearsal(service).prepare("items", {}), /switched prepared transactions off/);
    const joining = service.joining("shop");
    const joined = rehearseJoining([joining], () => joining.transaction(() => assert.fail()));
    await assert.rejects(joined, /endpoints need prepared transactions to join: this service has switched/);
    await close();
  }
});

for (const [name, open] of Object.entries(MYSQL_APPLICATIONS))
  await test(`${name}: installs, nests, publishes, and sends nothing after a deadlock`, async (t) => {
    const [app, id] = [open(url), randomUUID()];
    t.after(app.close);
    await app.connect?.();
    await assertInstalls(() => installSchema(app.store));
    await step(app.store, async (tx) => {
      await app.insert(tx, `${id}a`);
      await assert.rejects(async () => app.insert(tx, `${id}a`));
      const failing = async (tx: unknown) => app.insert(tx, `${id}b`).then(() => assert.fail("inner"));
      if (app.nested) await assert.rejects(async () => app.nested!(tx, failing), /inner/);
    });
    const announce = (tx: unknown) => publish(app.store, tx, id, "'\\ ? 🙂");
    await (app.ordinary?.(announce) ?? withTransaction(app.store, announce));
    assert.equal(String(await column(`SELECT payload FROM concordat_outbox WHERE topic = '${id}'`)), "'\\ ? 🙂");
    await pool.query(
      "CREATE PROCEDURE IF NOT EXISTS deadlock() BEGIN ROLLBACK; SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213; END",
    );
    const goOn = (tx: unknown) =>
      Promise.allSettled(["CALL deadlock()", insert(`${id}c`)].map((sql) => app.sql(tx, sql)));
    await assert.rejects(
      step(app.store, (tx) => goOn(tx).then(() => {}), LOCAL),
      /retryable: error 1213/,
    );
    assert.deepEqual(await items(id), ["a"]);
  });

await test("without XA the guard stops statements that commit", async () => {
  const id = randomUUID();
  const run = (sql: string) =>
    step(store, (tx) => [tx.query(insert(id)), tx.query(sql)].map((one) => one.then(() => 1)), LOCAL);
  for (const sql of [
    "# a\ncommit",
    "/*!50000 COMMIT */",
    "START TRANSACTION",
    "DROP TABLE IF EXISTS nothing",
    "SET @@autocommit=0",
  ])
    await assert.rejects(run(sql), /neither commit nor roll back/, sql);
  assert.deepEqual(await items(id), []);
  await run("SELECT 'it\\'s; COMMIT' AS `; commit` -- ; COMMIT");
  await assert.rejects(
    withTransaction(store, (tx) => publish(store, tx, "a b", 1)),
    /the topic "a b"/,
  );
});

await test("XA keeps the ORM's isolation level, and drops no earlier write unnoticed", async (t) => {
  const sequelize = new Sequelize(url, { logging: false, isolationLevel: Transaction.ISOLATION_LEVELS.READ_COMMITTED });
  t.after(() => sequelize.close());
  await step(new SequelizeStore(sequelize), async () => {
    const count = async () => (await sequelize.query("SELECT id FROM item"))[0].length;
    const before = await count();
    await outsideTransaction(() => pool.query(insert(randomUUID())));
    assert.equal(await count(), before + 1);
  });
  class Auditing extends Mysql2Store {
    transaction(work: (tx: PoolConnection) => Promise<void>) {
      return super.transaction((tx) => tx.query(insert(randomUUID())).then(() => work(tx)));
    }
  }
  await assert.rejects(
    step(new Auditing(pool), () => {}),
    /before the function/,
  );
});

await test("Prisma's time-out leaves no connection inside XA", async (t) => {
  const [prisma, id] = [prismaOnMysql(url, "connectionLimit=1&noControlAfterUse=true"), randomUUID()];
  t.after(() => prisma.$disconnect());
  const waiting = async (tx: Pick<typeof prisma, "item">) => {
    await tx.item.create({ data: { id: `${id}a` } });
    await prisma.item.create({ data: { id: `${id}b` } }); // gets the only connection after the time-out
  };
  await assert.rejects(step(new PrismaStore(prisma, { timeout: 300 }), waiting));
  await prisma.item.createMany({ data: [{ id: `${id}b` }], skipDuplicates: true });
  assert.deepEqual(await items(id), ["b"]);
});

await test("a store whose library lacks a private hook takes no work", async (t) => {
  const changed = without(createPool({ uri: url }), "pool.config.connectionConfig"); // never connects
  await assertRefuses(new Mysql2Store(changed), "connectionConfig", "mysql2");
  const source = without(new DataSource({ type: "mysql", url }), "driver.createConnectionOptions");
  await assertRefuses(new TypeOrmStore(source), "createConnectionOptions", "typeorm");
  for (const hook of ["startTransaction", "performIO", "onError"]) {
    const prisma: any = prismaOnMysql(url);
    t.after(() => prisma.$disconnect());
    await prisma.$connect();
    const { adapter } = prisma._engineConfig;
    const connect = adapter.connect.bind(adapter);
    adapter.connect = async () => {
      const driver = await connect();
      return without(driver, hook);
    };
    await assertRefuses(new PrismaStore(prisma), hook, "prisma");
  }
});

await test("streams and callbacks of a pool take part", async () => {
  const [joining, id, core] = [serviceOn(store).joining("shop"), randomUUID(), pool.pool];
  const work = async () => {
    await new Promise((resolve) => core.query(insert(`${id}a`), () => core.execute(insert(`${id}b`), resolve)));
    const rows = await core.query(`SELECT id FROM item WHERE id LIKE '${id}%'`).stream().toArray();
    throw new Error(`${rows.length} rows`);
  };
  await assert.rejects(
    rehearseJoining([joining], () => joining.transaction(work)),
    /2 rows/,
  );
  assert.deepEqual(await items(id), []);
});

await test("without XA no write follows a procedure that has rolled back, however it was called", async (t) => {
  const several = createPool({ uri: url, multipleStatements: true });
  t.after(() => several.end());
  await pool.query("CREATE PROCEDURE give_up() BEGIN SELECT 1; ROLLBACK; END");
  const calls = [
    (tx: PoolConnection) => tx.query("CALL give_up()"),
    (tx: PoolConnection) => tx.execute("CALL give_up()"),
    (tx: any) => once(tx.connection.query("CALL give_up()"), "end"),
    (tx: PoolConnection) => tx.query("CALL give_up(); SELECT @out"),
    (tx: any) => once(tx.connection.query("CALL give_up(); SELECT @out"), "end"),
  ];
  for (const call of calls) {
    const id = randomUUID();
    const work = async (tx: PoolConnection) => {
      await call(tx);
      await tx.query(insert(`${id}a`));
    };
    await assert.rejects(step(new Mysql2Store(several), work, LOCAL), /even in a procedure/);
    assert.deepEqual(await items(id), []);
  }
  await pool.query("DROP PROCEDURE give_up");
});

/** Runs a handler as a joined endpoint. Rejects with the response's text if it fails. */
async function joined(t: TestContext, store: Store<any>, handler: () => Promise<unknown>) {
  const joining = serviceOn(store).joining("shop");
  const endpoint = joining.endpoint((_, response) => handler().then(() => response.end()));
  const server = createServer((request, response) =>
    endpoint(request, response).catch((error) => response.writeHead(500).end(error.stack)),
  ).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await rehearseJoining([joining], (caller) =>
    caller.transaction(async () => {
      const response = await wrapFetch()(base, { method: "POST" });
      assert.ok(response.ok, await response.text());
    }),
  );
}

await test("half a save() of TypeORM never commits", async (t) => {
  const id = { type: "int", primary: true, generated: true } as const;
  const receipts = { type: "one-to-many", target: "receipt", inverseSide: "payment", cascade: true } as const;
  const entities = [
    new EntitySchema<any>({ name: "payment", columns: { id }, relations: { receipts } }),
    new EntitySchema<any>({
      name: "receipt",
      columns: { id, code: { type: "varchar", unique: true } },
      relations: { payment: { type: "many-to-one", target: "payment" } },
    }),
  ];
  const source = await new DataSource({ type: "mysql", url, entities, synchronize: true }).initialize();
  t.after(() => source.destroy());
  const typeorm = new TypeOrmStore(source);
  const pay = (manager = source.manager, code = "a") => manager.getRepository("payment").save({ receipts: [{ code }] });
  const catching = (save: () => Promise<unknown>) => joined(t, typeorm, () => assert.rejects(save, /Duplicate/));
  await joined(t, typeorm, pay);
  for (const save of [pay, () => pay(source.createQueryRunner().manager)])
    await assert.rejects(catching(save), /save\(\) has failed after a write/);

  // These failures leave no write behind, so the transaction commits.
  await catching(() => source.transaction((manager) => pay(manager)));
  await catching(() => source.manager.save("receipt", { code: "a" }));
  assert.deepEqual(await column("SELECT COUNT(*) FROM payment"), [1]);

  // If save() began an inner transaction, this subscriber's statement would overlap it, which is refused.
  source.subscribers.push({ afterInsert: () => source.query(insert(randomUUID())) });
  await joined(t, typeorm, () => pay(source.manager, "b"));
  assert.deepEqual(await column("SELECT COUNT(*) FROM payment"), [2]);
});

await test("the implicit transactions of Knex and Prisma roll back in an endpoint", async (t) => {
  const [id, knex] = [randomUUID(), knexOf({ client: "mysql2", connection: url })];
  // Prisma would turn a space in the URL into a plus sign.
  const prisma = prismaOnMysql(url, "initSql=SET/**/transaction_isolation='READ-COMMITTED'&noControlAfterUse=true");
  t.after(() => Promise.all([knex.destroy(), prisma.$disconnect()]));
  const [knexStore, prismaStore] = [new KnexStore(knex), new PrismaStore(prisma, { timeout: 60_000 })];
  for (const db of [knex, ambient(knexStore, knex)])
    await joined(t, knexStore, () => assert.rejects(db.batchInsert("item", [{ id }, { id }], 1), /Duplicate/));

  // With a limit of three parameters, Prisma sends one statement for each row.
  const driver = await new PrismaMariaDb(url).connect();
  const info = { ...driver.getConnectionInfo(), maxBindValues: 3 };
  t.mock.method(Object.getPrototypeOf(driver), "getConnectionInfo", () => info);
  await driver.dispose();
  const data = [id, id].map((id) => ({ id, quantity: 1, version: 1 }));
  for (const db of [prisma, ambient(prismaStore, prisma)])
    await joined(t, prismaStore, () => assert.rejects(async () => db.item.createMany({ data }), { code: "P2002" }));
  assert.deepEqual(await items(id), []);

  // Parallel operations take turns, so the rollback of one does not undo another.
  const db = ambient(prismaStore, prisma);
  const create = (key: string) => db.item.create({ data: { id: id + key } });
  const inParallel = () =>
    Promise.allSettled([
      create("a"),
      create("a"),
      create("b").then(() => db.$executeRawUnsafe(insert(`${id}c`))),
      create("a"),
    ]);
  await joined(t, prismaStore, inParallel);
  assert.deepEqual(await items(id), ["a", "b", "c"]);
});

await test("a redirect fails a joined POST", async (t) => {
  const joining = serviceOn(store).joining("shop");
  const toLogin = joining.endpoint((_, response) => response.writeHead(302, { Location: "/login" }).end());
  const server = createServer(toLogin).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const post = () => wrapFetch()(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, { method: "POST" });
  await assert.rejects(
    rehearseJoining([joining], (caller) => caller.transaction(post)),
    /302/,
  );
});

for (const [name, open] of Object.entries(MYSQL_APPLICATIONS))
  await test(`${name}: each block on a second database has its own handle, and a lost connection aborts`, async (t) => {
    const [app, id] = [open(url), randomUUID()];
    const service = serviceOn(app.store, { instanceUrl: await nobody() });
    t.after(() => service.stop().then(app.close));
    await app.connect?.();
    const second = service.joining("ledger");
    const asCaller = (work: () => unknown) => rehearseJoining([second], (caller) => caller.transaction(work));
    let kept: unknown;
    const write = (key: string) => second.transaction((tx) => app.sql((kept = tx), insert(id + key)));
    await asCaller(async () => {
      await write("a");
      await second.transaction(() => assert.rejects(async () => app.sql(kept, insert(`${id}x`))));
      await write("b");
    });
    const lost = asCaller(async () => {
      await write("c");
      const session = await second.transaction((tx) => app.store.query("SELECT CONNECTION_ID()", [], tx));
      await outsideTransaction(() => pool.query(`KILL ${session}`));
    });
    await assert.rejects(lost, /^Aborted: its (prepare has failed|connection to the database is lost)/);
    await asCaller(() => write("d"));
    assert.deepEqual(await items(id), ["a", "b", "d"]);
  });

await test("a handler may read after its guard, whose functions and variables need outsideTransaction()", async (t) => {
  const id = randomUUID();
  await pool.query(insert(id));
  await pool.query(
    `CREATE FUNCTION Audit() RETURNS int BEGIN UPDATE item SET quantity = 1 WHERE id = '${id}'; RETURN 1; END`,
  );
  let guard: Task = () => {};
  const { joining, call } = await replica(t, store, {
    guard: () => guard(),
    endpoint: { isolation: "read committed" },
  });
  const afterWrite = (next: Task) =>
    transaction([joining], async () => {
      guard = () => {};
      await call(() => pool.query(insert(`${id}a`)));
      guard = async () => (assert.deepEqual(await items(id), ["", "a"]), next());
      assert.deepEqual(await call(() => column(`SELECT @of_guard FROM item WHERE id = '${id}a'`)), [null]);
      assert.fail("regret");
    });
  for (const sql of ["SELECT AUDIT()", "SELECT @of_guard := 1"])
    await assert.rejects(
      afterWrite(() => pool.query(sql)),
      /unseen-write/,
    );
  await assert.rejects(
    afterWrite(() => outsideTransaction(() => pool.query("SELECT AUDIT()"))),
    /regret/,
  );
  assert.deepEqual(await column(`SELECT quantity FROM item WHERE id LIKE '${id}%'`), [1]);
});

await test("at REPEATABLE READ a guard may write but not read, and the start warns of that level", async (t) => {
  const [id, log] = [randomUUID(), recorder()];
  let guard: Task = () => {};
  const { service, joining, call } = await replica(t, store, { log, guard: () => guard() });
  await transaction([joining], async () => {
    await call(() => pool.query(insert(`${id}a`)));
    guard = () => pool.query(insert(`${id}b`));
    assert.deepEqual(await call(() => items(id)), ["a", "b"]);
  });
  guard = () => items(id);
  const twice = () => call(() => pool.query(insert(`${id}c`))).then(() => call(() => {}));
  await assert.rejects(transaction([joining], twice), /unseen-write.*READ COMMITTED/);
  assert.deepEqual(await items(id), ["a", "b"]);
  service.start();
  await service.stop();
  assert.match(log.lines.join(), /run above READ COMMITTED/);
});

await test("a pool without a store reads in a handler, and writes only in outsideTransaction()", async (t) => {
  const [id, second] = [randomUUID(), createPool(url)];
  t.after(() => second.end());
  await assert.rejects(
    step(store, () => second.execute(insert(`${id}a`))),
    /bypass: /,
  );
  await step(store, async () => {
    await second.query("SELECT 1");
    await outsideTransaction(() => second.query(insert(`${id}b`)));
    await currentBranch().fence(id, 1); // opens a connection of the library
  });
  assert.deepEqual(await items(id), ["b"]);
});

await test("a connection without a transaction is refused", async (t) => {
  const connection = await pool.getConnection();
  t.after(() => connection.destroy());
  const send = () => publish(store, connection, "alone", "a");
  await assert.rejects(send(), /autocommit/);
  for (const begin of ["BEGIN", "SET autocommit = 0"]) {
    await connection.query(begin);
    await Promise.all([send(), send()]);
    await connection.rollback();
  }
  assert.deepEqual(await column("SELECT id FROM concordat_outbox WHERE topic = 'alone'"), []);
});

const cells = async (sql: string) => [(await pool.query({ sql, rowsAsArray: true }))[0]].flat(2);
for (const [name, make] of Object.entries(MYSQL_APPLICATIONS)) await testEvents(name, make, url, cells);

await Promise.all(services.map((service) => service.stop()));
await pool.end();
