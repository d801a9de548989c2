// Joined transactions beyond the scenes: handlers as Node.js programs write them, and the code of the manual.
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { after, test } from "node:test";
import {
  Body,
  Controller,
  Get,
  Injectable,
  Module,
  NotFoundException,
  Post,
  UseGuards,
  UseInterceptors,
} from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import {
  Joining,
  Participants,
  ambient,
  currentXid,
  outsideTransaction,
  withTransaction,
  wrapFetch,
} from "concordat-sdk";
import { ConcordatModule, GlobalTransactional, Joins } from "concordat-sdk/nestjs";
import { PgStore } from "concordat-sdk/pg";
import { rehearseJoining } from "concordat-sdk/testing";
import express, { type Request, type RequestHandler, type Response } from "express";
import { catchError, of } from "rxjs";
import { connectionWait, nobody, pool, recorder, rows, until, url as databaseUrl, withOrders } from "./database.js";
import { APPLICATIONS } from "./scene_stores.js";

const [coordinators, url, instanceUrl, secretFile] = [[await nobody()], undefined, undefined, undefined];
const store = new PgStore(pool);
const db = ambient(store, pool);
const service = new Participants(store, { coordinators, url, instanceUrl, secretFile, batches: true });
const joining = service.joining("orders");
const joinedFetch = wrapFetch(fetch);
after(() => service.stop());

const insertion = (id: string) => `INSERT INTO orders VALUES ('${id}', 1)`;
const insert = (id: string) => db.query(insertion(id));
const ids = async () => (await outsideTransaction(() => rows("SELECT id FROM orders ORDER BY id"))).join("");

async function withServer(listener: RequestListener, run: (base: string, caller: Joining) => Promise<void>) {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await withOrders(() => rehearseJoining([joining], (caller) => run(base, caller))).finally(() =>
    server.close().closeAllConnections(),
  );
}

test("an endpoint of Express works with and without a transaction", () => {
  const authenticate: RequestHandler = (_request, _response, next) => next();
  async function place(request: Request, response: Response) {
    await db.query("INSERT INTO orders VALUES ($1, 1)", [request.params.id]);
    response.json({ price: 30 });
  }

  const app = express();
  app.use("/v1/branches", service.handler);
  app.use(joining.forward);
  app.use(express.json());
  app.put("/orders/:id", authenticate, joining.endpoint(place));
  app.use(joining.rejectOthers); // routes that do not join follow here
  return withServer(app, async (orders) => {
    await rehearseJoining([joining], async (caller) => {
      await caller.transaction(async () => {
        await joinedFetch(`${orders}/orders/a`, { method: "PUT" });
        assert.deepEqual(await rows(), []);
      });
      assert.deepEqual(await rows(), [["a", 1]]);
    });
    await fetch(`${orders}/orders/b`, { method: "PUT" });
    assert.equal(await ids(), "ab");
  });
});

const IN_TRANSACTION = { method: "POST", headers: { "Concordat-Transaction": "x" } };

/** An application with an endpoint that joins, and a route that lacks `endpoint()`. */
function withUnwrappedRoute(
  { hasForward }: { hasForward: boolean },
  run: (base: string, doubts: () => string[]) => Promise<void>,
) {
  const log = recorder();
  const own = new Participants(store, { coordinators, log });
  const ownJoining = own.joining("orders");
  const audit: RequestHandler = (_request, _response, next) => void insert("audit").then(() => next(), next);
  const app = express();
  if (hasForward) app.use(ownJoining.forward);
  const endpoint = ownJoining.endpoint((_request: Request, response: Response) => response.sendStatus(409));
  const writing: RequestHandler = (request, _response, next) => void insert(request.path).then(() => next(), next);
  const ok: RequestHandler = (_request, response) => void response.send("ok");
  app.post("/audited", audit, endpoint);
  app.all("/all", writing).post("/all", endpoint);
  app.use(express.Router().all("/router", writing).post("/router", endpoint));
  app.post("/hidden", writing, (request, response, next) => void endpoint(request, response, next));
  app.route("/post").get(endpoint).post(writing, ok);
  app.route("/head").post(endpoint).get(writing, ok);
  app.route("/get").get(writing, endpoint).post(ok);
  app.route("/chain").all(writing).post(ok);
  app.use("/use", writing, ok);
  app.all("/any", writing, ok);
  app.use("/outer", express.Router().use("/use", writing, ok).use("/:id", writing).post("/:id/joins", endpoint));
  app.use("/mounted", writing, express().post("/joins", endpoint));
  app.use("/used", writing, endpoint);
  // Like an old body-parser, it goes on in an event of the request.
  app.post("/parsed", (request, _response, next) => void request.on("end", next).resume(), writing, ok);
  app.post("/unwrapped/:id", (request, response) => {
    withTransaction(store, () => insert(request.params.id)).then(
      () => response.send("ok"),
      (error) => response.status(500).send(error.message),
    );
  });
  app.post("/optional", (_request, response) => {
    void outsideTransaction(() => insert("optional")).then(() => response.sendStatus(409));
  });
  app.use(ownJoining.rejectOthers);
  app.use((error: Error, _request: Request, response: Response, _next: unknown) => {
    response.status(500).send(error.message);
  });
  const doubts = () => log.lines.filter((line) => line.includes("bypass"));
  return withServer(app, (base) => run(base, doubts)).finally(() => own.stop());
}

test("the write of a route that lacks endpoint() is refused, and no other", () =>
  withUnwrappedRoute({ hasForward: true }, async (base) => {
    assert.match(await (await fetch(`${base}/unwrapped/a`, IN_TRANSACTION)).text(), /^bypass: .*endpoint\(\)/);
    await fetch(`${base}/unwrapped/b`, { method: "POST" });
    await fetch(`${base}/audited`, IN_TRANSACTION);
    await fetch(`${base}/optional`, IN_TRANSACTION);
    assert.equal(await ids(), "auditboptional");
  }));

test("middleware may write in a route of its own for all methods", () =>
  withUnwrappedRoute({ hasForward: true }, async (base) => {
    for (const path of ["/all", "/router"]) assert.equal((await fetch(base + path, IN_TRANSACTION)).status, 409, path);
    assert.equal(await ids(), "/all/router");
  }));

test("the refusal of a write before a hidden endpoint names the remedies", () =>
  withUnwrappedRoute({ hasForward: true }, async (base) => {
    const text = await (await fetch(`${base}/hidden`, IN_TRANSACTION)).text();
    assert.match(text, /^bypass: .*endpoint\(\) outermost.*outsideTransaction\(\)/);
  }));

test("only the handlers for the request's method tell whether a route joins", () =>
  withUnwrappedRoute({ hasForward: true }, async (base) => {
    const statusOf = async (method: string, path: string) =>
      (await fetch(base + path, { ...IN_TRANSACTION, method })).status;
    assert.equal(await statusOf("POST", "/post"), 500);
    assert.equal(await statusOf("POST", "/chain"), 500);
    assert.equal(await statusOf("HEAD", "/head"), 500);
    assert.equal(await statusOf("HEAD", "/get"), 409);
    assert.equal(await ids(), "/get");
  }));

test("the write of an unwrapped route is refused behind a parser that loses the context", () =>
  withUnwrappedRoute({ hasForward: true }, async (base) => {
    const text = await (await fetch(`${base}/parsed`, { ...IN_TRANSACTION, body: "{}" })).text();
    assert.match(text, /^bypass: a route/);
    assert.equal(await ids(), "");
  }));

test("a handler that use() or all() has mounted may write only before an endpoint", () =>
  withUnwrappedRoute({ hasForward: true }, async (base) => {
    for (const path of ["/use", "/any", "/outer/use"])
      assert.match(await (await fetch(base + path, IN_TRANSACTION)).text(), /^bypass: a route/, path);
    assert.equal(await ids(), "");
    for (const path of ["/outer/7/joins", "/mounted/joins", "/used/a"]) {
      assert.equal((await fetch(base + path, IN_TRANSACTION)).status, 409, path);
      assert.equal((await rows("DELETE FROM orders RETURNING id")).length, 1, path);
    }
  }));

for (const hasForward of [true, false])
  test(`a route that lacks endpoint() is one violation, ${hasForward ? "with" : "without"} forward`, () =>
    withUnwrappedRoute({ hasForward }, async (base, doubts) => {
      await fetch(`${base}/unwrapped/a`, { method: "POST" });
      await fetch(`${base}/audited`, IN_TRANSACTION);
      await fetch(`${base}/unlisted`, IN_TRANSACTION);
      assert.deepEqual(doubts(), []);
      assert.equal((await fetch(`${base}/unwrapped/b`, IN_TRANSACTION)).status, hasForward ? 500 : 200);
      assert.equal(await ids(), hasForward ? "aaudit" : "aauditb");
      assert.equal(doubts().length, 1);
    }));

test("a caller uses the response of a stub", () =>
  withServer(
    (_, response) => response.setHeader("Concordat-Steps", "-").end('{"quantity": 3}'),
    async (stock) => {
      const quantity = await joining.transaction(async () => {
        const response = await joinedFetch(`${stock}/take/lamp`, { method: "POST" });
        if (!response.ok) throw new Error("out of stock");
        const { quantity } = (await response.json()) as { quantity: number };
        await db.query("INSERT INTO orders VALUES ('A-1', $1)", [quantity]);
        return quantity;
      });
      assert.deepEqual([quantity, await rows()], [3, [["A-1", 3]]]);
    },
  ));

/** Each handler with the status and the text that its caller gets, and the rows that are committed. */
const HANDLERS: Record<string, [RequestHandler, RegExp, string]> = {
  "writes after its response": [(_, to) => (to.send("ok"), insert("a").then(() => insert("b"))), /^200 ok/, "ab"],
  "fails after its response": [
    (_, to) => (to.cookie("a", "b").send("ok"), insert("a").then(() => insert("a"))),
    /^200 sorry/,
    "",
  ],
  "leaves its writes running": [(_, to) => void (to.send("ok"), insert("a").then(() => insert("b"))), /^200 ok/, "ab"],
  "leaves its transaction open": [
    (_, to) =>
      void (
        (connectionWait.isExtended = false),
        to.cookie("a", "b").send("ok"),
        withTransaction(store, () => insert("a").then(() => new Promise(() => {})))
      ),
    /^409 .*await it/,
    "",
  ],
  "passes an error to next()": [(_, __, next) => void insert("a").then(() => next(new Error())), /^200 sorry/, ""],
  "awaits a stream": [(_, to) => pipeline(Readable.from(["o", "k"]), to).then(() => insert("a")), /^200 ok/, "a"],
  redirects: [(_, to) => insert("a").then(() => to.redirect(303, "/next")), /^303/, "a"],
  "forges a receipt": [(_, to) => to.writeHead(200, ["Concordat-Steps", "x"]).end() && insert("a"), /^200/, "a"],
  "swallows a failed transaction": [
    (_, to) => withTransaction(store, () => insert("a").then(() => assert.fail())).catch(() => to.end()),
    /^409/,
    "",
  ],
};

for (const [name, [handler, answer, committed]] of Object.entries(HANDLERS))
  test(`a handler that ${name}`, (t) => {
    t.after(() => (connectionWait.isExtended = true));
    const app = express().post("/", joining.endpoint(handler));
    app.use((_error: unknown, _request: Request, to: Response, _next: unknown) => to.status(200).send("sorry"));
    return withServer(app, async (base, caller) => {
      const outcome = caller.transaction(async () => {
        const response = await joinedFetch(`${base}/?secret`, { method: "POST" });
        assert.match(`${response.status} ${await response.text()}`, answer);
        assert.deepEqual([response.headers.get("Set-Cookie"), await ids()], [null, ""]);
      });
      await (committed ? outcome : assert.rejects(outcome, /^Aborted: POST \/ answered \d+ without a receipt$/));
      assert.equal(await ids(), committed);
    });
  });

test("listeners for the body stay in the transaction, and a caller that hangs up frees its rows", () => {
  const events = new EventEmitter();
  const handler = joining.endpoint((request) => {
    request.resume().on("end", () => insert("a").then(() => events.emit("written")));
    events.emit("listening");
  });
  async function* body() {
    const listening = once(events, "listening");
    yield Buffer.from("a");
    await listening;
  }
  return withServer(handler, async (base, caller) => {
    const hangUp = new AbortController();
    events.on("written", () => hangUp.abort());
    const call = () =>
      joinedFetch(base, { method: "POST", body: body(), duplex: "half", signal: hangUp.signal } as object);
    await assert.rejects(caller.transaction(call), { name: "AbortError" });
    await insert("a");
  });
});

for (const [name, make] of Object.entries(APPLICATIONS))
  test(`a query through the pool of ${name} does not bypass the transaction`, () =>
    withOrders(async () => {
      const app = make(databaseUrl);
      await app.connect?.();
      const service = new Participants(app.store, { log: recorder() });
      const joining = service.joining("orders");
      const write = (id: string) =>
        app.root ? app.sql(ambient(app.store, app.root), insertion(id)) : app.pooled(insertion(id));
      await rehearseJoining([joining], async () => {
        await joining.transaction(async () => {
          await write("a");
          await app.nested?.(app.root && ambient(app.store, app.root), async (tx) => app.sql(tx, "SELECT 1"));
          await outsideTransaction(() => write("b"));
          assert.equal(await ids(), "b");
        });
        if (!app.root || name === "postgres") return;
        const own = () => app.ordinary!(async (tx) => app.sql(tx, insertion("c")));
        for (const original of [() => app.pooled(insertion("c")), ...(app.ordinary ? [own] : [])])
          await assert.rejects(
            joining.transaction(() => original().then(() => assert.fail("written"))),
            /written/,
          );
      }).finally(() => service.stop().then(app.close));
      assert.equal(await ids(), "ab");
    }));

test("a service without functions registers, and names what it lacks", () => {
  const paths: unknown[] = [];
  return withServer(
    (request, response) => {
      paths.push(request.url);
      response.end('{"secrets": ["drawn"]}');
    },
    async (base) => {
      const [alone, known] = [[], [base]].map(
        (coordinators) => new Participants(store, { coordinators, url: base, log: recorder() }),
      );
      await assert.rejects(alone!.joining("stock").transaction(assert.ifError), /^NotBegun: .*set `coordinators`/);
      assert.match((await alone!.problem())!, /set `coordinators`/);
      known!.joining("stock");
      known!.start();
      await until(async () => !(await known!.problem()));
      await Promise.all([alone!.stop(), known!.stop()]);
      assert.equal(paths[0], "/v1/participants/stock");
    },
  );
});

test("NestJS joins after its guards, and sees an error that an interceptor hides", async () => {
  const Authenticated = { canActivate: () => currentXid() === undefined };
  @Controller("orders")
  @UseGuards(Authenticated)
  class Orders {
    @Post()
    @Joins()
    async place(@Body("id") id: string) {
      await db.query("INSERT INTO orders VALUES ($1, 1)", [id]);
    }
  }
  @Controller("hidden")
  @UseInterceptors({ intercept: (_, next) => next.handle().pipe(catchError(() => of("fine"))) })
  class Hidden {
    @Post()
    @Joins()
    fail() {
      return insert("b").then(() => assert.fail());
    }
  }
  @Controller("missing")
  class Missing {
    @Get()
    @Joins()
    async find() {
      throw new NotFoundException();
    }
  }
  @Injectable()
  class Checkout {
    @GlobalTransactional({ timeout: 10_000 })
    async purchase(id: string) {
      await joinedFetch(`${orders}/orders`, { method: "POST", body: new URLSearchParams({ id }) });
    }
  }
  @Module({
    imports: [ConcordatModule.forRootAsync({ useFactory: () => ({ name: "orders", store }) })],
    controllers: [Orders, Hidden, Missing],
  })
  class Callee {}
  @Module({ imports: [ConcordatModule.forRootAsync({ useFactory: () => ({ name: "shop" }) })], providers: [Checkout] })
  class Shop {}
  const app = await NestFactory.create(Callee, { logger: false, abortOnError: false });
  const shop = await NestFactory.createApplicationContext(Shop, { logger: false, abortOnError: false });
  await app.listen(0, "127.0.0.1");
  const orders = await app.getUrl();
  await withOrders(() =>
    rehearseJoining([app.get(Joining), shop.get(Joining)], async (caller) => {
      await shop.get(Checkout).purchase("a");
      assert.equal((await caller.transaction(() => joinedFetch(`${orders}/missing`))).status, 404);
      await assert.rejects(
        caller.transaction(() => joinedFetch(`${orders}/hidden`, { method: "POST" })),
        /answered 409/,
      );
      assert.equal(await ids(), "a");
    }),
  ).finally(() => Promise.all([app.close(), shop.close()]));
});
