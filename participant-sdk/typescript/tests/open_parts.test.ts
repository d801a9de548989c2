// Parts that stay open, beyond the scenes: options, contexts, handles, second databases, and forwarding.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import cluster from "node:cluster";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type IncomingMessage } from "node:http";
import { request as tlsRequest } from "node:https";
import { text } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { Controller, Module, Post } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { PrismaPg } from "@prisma/adapter-pg";
import {
  Participants,
  ambient,
  currentBranch,
  currentTransaction,
  installSchema,
  outsideTransaction,
  withTransaction,
  wrapFetch,
  type Joining,
  type ParticipantOptions,
  type Store,
} from "concordat-sdk";
import { ConcordatModule, Joins } from "concordat-sdk/nestjs";
import { PgStore } from "concordat-sdk/pg";
import { PrismaStore } from "concordat-sdk/prisma";
import { SequelizeStore } from "concordat-sdk/sequelize";
import { rehearseJoining } from "concordat-sdk/testing";
import { Pool, type PoolClient } from "pg";
import { Sequelize } from "sequelize";
import {
  folder,
  nobody,
  pool,
  recorder,
  rows,
  secretFile,
  until,
  url,
  withEmptyDatabase,
  withOrders,
} from "./database.js";
import { PrismaClient } from "./generated/client.js";
import { type Task, joinedFetch, tenants, serviceOn, replica, transaction } from "./replicas.js";
import { databaseOf } from "./scene_handlers.js";
import { APPLICATIONS, transactionOptions } from "./scene_stores.js";

const store = new PgStore(pool);
const insert = (id: string) => `INSERT INTO orders VALUES ('${id}', 1)`;
const idsIn = async (db = pool) =>
  (await outsideTransaction(() => db.query("SELECT id FROM orders ORDER BY id"))).rows.map(({ id }) => id).join("");

test("instanceUrl is checked at the start", async (t) => {
  const problems = {
    "http://10.0.0.7:8080/orders": /has a path/,
    "http://0.0.0.0:8080": /wildcard/,
    "http://[::]:8080": /wildcard/,
    "http://ada:secret@orders": /^TypeError: instanceUrl has a login/,
    "10.0.0.7:8080": /is no URL/,
    "http://orders:NaN": /is no URL/,
    "": /is no URL/,
  };
  for (const [instanceUrl, problem] of Object.entries(problems))
    assert.throws(() => new Participants(store, { instanceUrl, secretFile }), problem);
  const instanceUrl = await nobody();
  assert.throws(() => new Participants(store, { instanceUrl }), /needs secretFile/);
  const own = { transaction: store.transaction, query: store.query };
  assert.throws(() => new Participants(own, { instanceUrl, secretFile }), /package's stores/);
  const log = recorder();
  Object.assign(cluster, { isWorker: true });
  const service = serviceOn(t, store, { instanceUrl, log });
  Object.assign(cluster, { isWorker: false });
  service.start();
  assert.match(log.lines.join(), /workers of node:cluster and PM2 share a port/);
});

test("instanceUrl excludes independent endpoints", async (t) => {
  const [instanceUrl, remedy] = [await nobody(), /make it an ordinary one/];
  const joining = serviceOn(t, store, { instanceUrl }).joining("orders");
  assert.throws(() => joining.endpoint(() => {}, { independent: true }), remedy);
  @Controller()
  class Orders {
    @Post()
    @Joins({ independent: true })
    place() {}
  }
  const useFactory = () => ({ store, name: "orders", instanceUrl, secretFile });
  @Module({ imports: [ConcordatModule.forRootAsync({ useFactory })], controllers: [Orders] })
  class Shop {}
  await assert.rejects(NestFactory.create(Shop, { logger: false, abortOnError: false }), remedy);
});

test("a call loses the headers that the application has copied, also outside a transaction", async () => {
  const sent: unknown[] = [];
  const send = wrapFetch(async (_, init) => {
    const headers = new Headers(init?.headers);
    sent.push(["Concordat-Open", "Concordat-Forwarded", "X-Own"].map((name) => headers.get(name)).join());
    return new Response("", { headers: { "Concordat-Steps": "-" } });
  });
  const headers = { "concordat-open": "a", "concordat-forwarded": "1", "x-own": "b" };
  const call = async () => send(new Request(await nobody(), { method: "POST", headers }));
  await transaction([], () => call().then(() => outsideTransaction(call)));
  assert.deepEqual(sent, ["-,,b", ",,b"]);
});

for (const [name, make] of Object.entries(APPLICATIONS))
  test(`with ${name} each request has its own handle and context, and a lost connection aborts`, (t) =>
    withOrders(async () => {
      const app = make(url);
      await app.connect?.();
      const { service, joining, call } = await replica(t, app.store);
      const write = (id: string) => async () => void (await app.sql(databaseOf(app), insert(id)));
      let kept: unknown;
      const useKept = () => assert.rejects(async () => app.sql(kept, insert("x")));
      await transaction([joining], async () => {
        await call(() => app.sql((kept = currentTransaction(app.store)), insert("a")).then(() => {}), "first");
        await outsideTransaction(useKept);
        const second = async () => (await useKept(), await write("b")(), tenants.getStore());
        assert.equal(await call(second, "second"), "second");
      });
      const hooks: string[] = [];
      const lost = transaction([joining], async () => {
        await call(() => write("c")().then(() => currentBranch().afterAbort(() => hooks.push("abort"))));
        const open = "FROM pg_stat_activity WHERE datname = current_database() AND state = 'idle in transaction'";
        await outsideTransaction(() => rows(`SELECT pg_terminate_backend(pid) ${open}`));
        await outsideTransaction(() => until(async () => (await rows(`SELECT 1 ${open}`)).length === 0));
        await call(write("d"));
      });
      await assert.rejects(lost, /^Error: (409|500|503)/);
      await transaction([joining], () => call(write("e")));
      assert.deepEqual([await idsIn(), hooks], ["abe", ["abort"]]);
      await service.stop().then(app.close);
    }));

test("a caught error of a statement outside a transaction names the remedy", (t) =>
  withOrders(async () => {
    const { joining, call } = await replica(t, store);
    await rows(insert("a"));
    const work = () => rows().then(() => rows(insert("a")).catch(() => {}));
    await assert.rejects(
      transaction([joining], () => call(work)),
      /give it its own transaction/,
    );
  }));

test("local settings of a store, a handle and an open reader end with their request", (t) =>
  withOrders(async () => {
    class TenantStore extends PgStore {
      override transaction(work: (tx: PoolClient) => Promise<void>) {
        return super.transaction(async (tx) => {
          if (tenants.getStore()) await tx.query("SELECT set_config('app.tenant', $1, true)", [tenants.getStore()]);
          await work(tx);
        });
      }
    }
    const own = new TenantStore(pool);
    const { joining, call } = await replica(t, own);
    const names = ["tenant", "handle", "reader"].map((name) => `current_setting('app.${name}', true)`);
    const settings = async () => String(await rows(`SELECT concat(${names.join()})`));
    await transaction([joining], async () => {
      await call(async () => {
        await currentTransaction(own)!.query(`SET LOCAL app.handle = 'h'; ${insert("a")}`);
        const reader = await pool.connect();
        for (const sql of ["BEGIN", "SET LOCAL app.reader = 'r'"]) await reader.query(sql);
      }, "first");
      assert.deepEqual([await call(settings), await call(settings, "third"), await call(settings)], ["", "third", ""]);
    });
  }));

test("a setting of the session that a store resets ends with its request", (t) =>
  withOrders(async () => {
    class TenantStore extends PgStore {
      override transaction(work: (tx: PoolClient) => Promise<void>) {
        return super.transaction(async (tx) => {
          if (!tenants.getStore()) return work(tx);
          await tx.query(`SET app.lodger = '${tenants.getStore()}'`);
          await work(tx).finally(() => tx.query("RESET app.lodger"));
        });
      }
    }
    const own = new Pool({ connectionString: url }).on("acquire", () => {}); // as for metrics
    t.after(() => own.end());
    const { joining, call } = await replica(t, new TenantStore(own));
    const tenant = async () => (await own.query("SELECT current_setting('app.lodger') AS name")).rows[0].name;
    await transaction([joining], async () => {
      assert.equal(await call(() => own.query(insert("a")).then(tenant), "first"), "first");
      assert.deepEqual([await call(tenant), await call(tenant, "third"), await call(tenant)], ["", "third", ""]);
    });
  }));

const enter = (client: any) => client.query(`SET app.guest = '${tenants.getStore()}'`);
const wrapConnect = (own: any, connect = own.connect.bind(own)) =>
  (own.connect = () => connect().then((client: unknown) => enter(client).then(() => client)));

for (const [hook, make] of Object.entries<(own: Pool, t: TestContext) => Store<any>>({
  "a listener for acquire": (own) => new PgStore(own.on("acquire", (client) => void enter(client))),
  "a wrapper of connect(), before the store": (own) => (wrapConnect(own), new PgStore(own)),
  "a wrapper of connect(), after the store"(own) {
    const store = new PgStore(own);
    wrapConnect(own);
    return store;
  },
  "the hook afterPoolAcquire"(_, t) {
    const sequelize = new Sequelize(url, { logging: false, hooks: { afterPoolAcquire: enter } as any });
    t.after(() => sequelize.close());
    return new SequelizeStore(sequelize);
  },
}))
  test(`no request keeps the tenant that an earlier one got from ${hook}`, (t) =>
    withOrders(async () => {
      const [own, log] = [new Pool({ connectionString: url }), recorder()];
      const store = make(own, t);
      const { joining, call } = await replica(t, store, { log });
      t.after(() => own.end());
      const sql = "INSERT INTO orders VALUES (current_setting('app.guest') || random(), 1)";
      const write = () => store.query(sql, [], currentTransaction(store));
      const work = () => call(write, "north").then(() => call(write, "south"));
      await assert.rejects(transaction([joining], work), /already-joined/);
      assert.equal(log.lines.filter((line) => line.includes(hook.split(",")[0]!)).length, 1);
    }));

test("a store's SET LOCAL leaves an endpoint its isolation", (t) =>
  withOrders(async () => {
    class TenantStore extends PgStore {
      override transaction(work: (tx: PoolClient) => Promise<void>) {
        return super.transaction(async (tx) => {
          const tenant = tenants.getStore();
          if (tenant) await tx.query(`SET LOCAL app.renter = '${tenant}'; SET LOCAL lock_timeout = 7000`);
          await work(tx);
        });
      }
    }
    const { joining, call } = await replica(t, new TenantStore(pool), { endpoint: { isolation: "serializable" } });
    const names = ["app.renter", "lock_timeout", "transaction_isolation"].map((name) => `current_setting('${name}')`);
    const settings = async () => String(await rows(`SELECT concat_ws(' ', ${names.join()})`));
    await transaction([joining], async () => {
      assert.equal(await call(() => rows(insert("a")).then(settings), "first"), "first 7s serializable");
      assert.equal(await call(settings), " 0 serializable");
    });
  }));

test("an unclear setting does not reach the next request", async (t) => {
  const body =
    "SELECT set_config('app.both', name, true) WHERE is_local; " +
    "SELECT set_config('app.both', name, false) WHERE NOT is_local";
  await pool.query(`CREATE FUNCTION enter(name text, is_local boolean) RETURNS text LANGUAGE sql AS $$ ${body} $$`);
  t.after(() => pool.query("DROP FUNCTION enter"));
  await withOrders(async () => {
    const { joining, call } = await replica(t, store);
    const after = (sql: string, id: string) =>
      transaction([joining], async () => {
        await call(() => withTransaction(store, async (tx) => void (await tx.query(`${sql}; ${insert(id)}`))));
        return call(async () => String(await rows("SELECT concat(current_setting('app.both', true))")));
      });
    await assert.rejects(after("SELECT enter('first', true)", "a"), /unclear-setting/);
    await assert.rejects(after("SELECT set_config('app.' || 'both', 'first', true)", "b"), /unclear-setting/);
    const onHandle = () =>
      currentTransaction(store)!.query(`SELECT set_config('app.' || 'x', '', true); ${insert("c")}`);
    const twice = () => call(() => onHandle().then(() => {})).then(() => call(() => {}));
    await assert.rejects(transaction([joining], twice), /unclear-setting: .*constant name/);
    const shown: unknown[] = [];
    const guard = async () => shown.push(...(await rows("SELECT 1 WHERE current_setting('app.y', true) = 'on'")));
    const guarded = await replica(t, store, { guard });
    const set = () => pool.query(`SELECT set_config('app.' || 'y', 'on', true); ${insert("d")}`).then(() => {});
    await assert.rejects(
      transaction([guarded.joining], () => guarded.call(set).then(() => guarded.call(() => {}))),
      /unseen-write/,
    );
    assert.deepEqual(shown, []);
  });
});

test("a prepare that loses its answer runs the hooks of the real outcome", (t) =>
  withOrders(async () => {
    const own = new Pool({ connectionString: url });
    t.after(() => own.end());
    own.on("connect", (client: any) => {
      const query = client.query.bind(client);
      client.query = (...args: any[]) =>
        /PREPARE TRANSACTION/.test(args[0]?.text ?? args[0])
          ? query(...args).then(() => Promise.reject(new Error("read ECONNRESET")))
          : query(...args);
    });
    const { joining, call } = await replica(t, new PgStore(own));
    const hooks: string[] = [];
    await transaction([joining], async () => {
      // The leader has asked the database for the vote before the report comes.
      (joining as any).group.failStep = async () => {};
      await call(async () => {
        await own.query(insert("a"));
        currentBranch().afterCommit(() => hooks.push("commit"));
        currentBranch().afterAbort(() => hooks.push("abort"));
      });
    });
    assert.deepEqual([await idsIn(), hooks], ["a", ["commit"]]);
  }));

for (const [name, make] of Object.entries(APPLICATIONS))
  test(`a write in withTransaction of a second store on ${name} is a bypass`, (t) =>
    withOrders(async () => {
      const app = make(url);
      await app.connect?.();
      t.after(() => app.close());
      const { joining, call } = await replica(t, store);
      const write = () => withTransaction(app.store, async (tx) => void (await app.sql(tx, insert("a"))));
      await assert.rejects(
        transaction([joining], () => call(write)),
        /bypass:/,
      );
      assert.equal(await idsIn(), "");
    }));

test("the time limit of PrismaStore ends a request, but no part that waits", (t) =>
  withOrders(async () => {
    const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }), transactionOptions });
    t.after(() => prisma.$disconnect());
    const { joining, call } = await replica(t, new PrismaStore(prisma, { timeout: 54_321 }));
    const timers = t.mock.method(globalThis, "setTimeout");
    const expire = () => {
      for (const { arguments: given } of timers.mock.calls) if (given[1] === 54_321) (given[0] as any)(false);
    };
    const create = (id: string) => prisma.order.create({ data: { id, quantity: 1 } });
    await transaction([joining], async () => {
      await call(() => create("a"));
      expire();
      await call(() => create("b"));
    });
    const slow = () =>
      call(() => create("c")).then(() =>
        call(() =>
          create("d")
            .then(expire)
            .then(() => create("e")),
        ),
      );
    await assert.rejects(transaction([joining], slow), /took more than/);
    assert.equal(await idsIn(), "ab");
  }));

test("a stop rolls back the parts that outlast it", (t) =>
  withOrders(async () => {
    const { service, joining, call } = await replica(t, store, { stopTimeout: 0 });
    const work = async () => {
      await call(() => rows(insert("a")));
      await outsideTransaction(() => service.stop().then(() => rows(insert("a"))));
    };
    await assert.rejects(transaction([joining], work), /^Aborted: the service has stopped/);
  }));

test("a second database is a second part", (t) =>
  withOrders(() =>
    withEmptyDatabase(async (connectionString) => {
      const other = new Pool({ connectionString });
      t.after(() => other.end());
      const second = new PgStore(other);
      await installSchema(second);
      await other.query("CREATE TABLE orders (id text PRIMARY KEY, quantity integer NOT NULL)");
      const books = async () => `${await idsIn()} ${await idsIn(other)}`;
      const [one, two] = [await replica(t, store), await replica(t, store)];
      const [ledger, ledgerOfTwo, plain] = [one.base, two.base, undefined].map((instanceUrl) =>
        serviceOn(t, second, { instanceUrl }).joining("ledger"),
      ) as [Joining, Joining, Joining];
      const services = [one.joining, two.joining, ledger, ledgerOfTwo, plain];
      const book = (id: string, joining = ledger) =>
        joining.transaction(async () => void (await other.query(insert(id))));
      const asCaller = (work: Task) => rehearseJoining(services, () => one.joining.transaction(work));

      await asCaller(async () => {
        await book("a");
        await ledger.transaction(async () => {
          assert.equal((await ambient(second, other).query("SELECT id FROM orders")).rowCount, 1);
          await pool.query(insert("a"));
          await withTransaction(store, (tx) => tx.query(insert("b")).then(() => other.query(insert("b"))));
        });
        assert.equal(await books(), " ");
      });
      await asCaller(() => book("c", plain));
      assert.equal(await books(), "ab abc");

      for (const joining of [ledger, plain])
        await assert.rejects(
          asCaller(() => rows(insert("x")).then(() => book("x", joining).then(() => assert.fail("regret")))),
          /regret/,
        );
      await assert.rejects(
        asCaller(() => book("x", plain).then(() => book("y", plain))),
        /set its instanceUrl/,
      );
      await assert.rejects(
        asCaller(() => book("x").then(() => book("a").catch(() => {}))),
        /^Aborted/,
      );

      // Only the second database has a ticket, and the second request comes to the other replica.
      await transaction(services, async () => {
        await one.call(() => book("d"));
        await two.call(() => rows(insert("c")).then(() => book("e")));
        assert.equal(await one.call(() => rows("SELECT id FROM orders").then((all) => all.length)), 3);
      });
      assert.equal(await books(), "abc abcde");
    }),
  ));

test("a replica whose body parser comes first names the remedy", (t) =>
  withOrders(async () => {
    const log = recorder();
    const [one, two] = [
      await replica(t, store, { isParserFirst: true, log }),
      await replica(t, store, { isParserFirst: true }),
    ];
    const work = () => one.call(() => rows(insert("a"))).then(() => two.call(() => rows(insert("b"))));
    await assert.rejects(transaction([one.joining, two.joining], work), /503 .*mount joining.forward before/);
    const inChunks: typeof fetch = (target, init) =>
      joinedFetch(target, { ...init, body: new Blob([String(init?.body)]).stream(), duplex: "half" } as RequestInit);
    const chunked = () => one.call(() => rows(insert("a"))).then(() => two.call(() => {}, undefined, inChunks));
    await assert.rejects(transaction([one.joining, two.joining], chunked), /503 .*mount joining.forward before/);
    assert.match(log.lines.join(), /mount joining.forward before/);
    assert.equal(await idsIn(), "");
  }));

test("forwarding demands a certificate for the host of url", (t) =>
  withOrders(async () => {
    const [key, cert] = [`${folder}/key`, `${folder}/cert`];
    const subject = ["-subj", "/CN=orders.localhost", "-addext", "subjectAltName=DNS:orders.localhost"];
    const kind = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"];
    execFileSync("openssl", ["req", "-x509", ...kind, ...subject, "-keyout", key, "-out", cert], { stdio: "pipe" });
    const ca = readFileSync(cert);
    const owner = await replica(t, store, { certificate: { key: readFileSync(key), cert: ca } });
    const overTls = wrapFetch(async (target, init) => {
      const headers = Object.fromEntries(new Headers(init?.headers));
      const sent = tlsRequest(String(target), { method: "POST", headers, ca, servername: "orders.localhost" });
      const [answer] = (await once(sent.end(init?.body), "response")) as [IncomingMessage];
      return new Response(await text(answer), { status: answer.statusCode!, headers: answer.headers as any });
    });
    const through = async (id: string, options: ParticipantOptions) => {
      const other = await replica(t, store, options);
      await transaction([owner.joining, other.joining], async () => {
        await owner.call(() => rows(insert(id)), undefined, overTls);
        await other.call(() => rows(insert(id + id)));
      });
    };
    await through("a", { url: "https://orders.localhost", tls: { ca } });
    await assert.rejects(through("b", { url: "https://stock.localhost", tls: { ca } }), /503 .*stock.localhost/);
    await assert.rejects(through("c", { tls: { ca } }), /503 .*IP: 127.0.0.1/);
    await assert.rejects(through("d", { url: "https://orders.localhost" }), /503 .*self.signed/);
    assert.equal(await idsIn(), "aaa");
  }));
