// The vectors of the lease, and what the scenes do not cover of locks.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { Locks, Participants, ambient } from "concordat-sdk";
import { PgStore } from "concordat-sdk/pg";
import { rehearseJoining } from "concordat-sdk/testing";
import { Pool, Query, type Connection } from "pg";
import { recorder, until, url } from "./database.js";
import { Lease } from "./sdk/locks/lease.cjs";

const vectors = JSON.parse(readFileSync(new URL("../lease-vectors.json", import.meta.url), "utf8"));

test("the time of a renewal's attempt follows the ttl", () => {
  for (const { ttl, timeout } of vectors.attempts) assert.equal(new Lease(ttl, 0, () => 0).attemptTimeout, timeout);
});

for (const { name, ttl, events } of vectors.cases)
  test(name, () => {
    let [now, cancels] = [0, [] as string[]];
    const lease = new Lease(ttl, 0, () => now);
    let renewal = lease.renewal();
    for (const { at, do: action, claim, claims, ...expected } of events) {
      [now, cancels] = [at, []];
      const actions: Record<string, () => any> = {
        ask: () => lease.request(claim),
        grant: () => ({ accepted: lease.grant(claim, () => cancels.push(claim)) }),
        release: () => ({ frees: lease.release(claim) ? [claim] : [] }),
        renew: () => void (renewal = lease.renewal()),
        renewed: () => ({ frees: lease.renewed(renewal, claims).sort() }),
        end: () => lease.end(),
        wait() {},
      };
      const seen = {
        frees: [],
        ...actions[action]!(),
        cancels,
        left: lease.timeLeft,
        held: lease.held().sort(),
        pause: lease.pause,
      };
      assert.deepEqual(seen, { ...seen, ...expected });
    }
  });

/** A node that grants every lock but "busy". Its lock has another holder with every second read. */
async function node(context: TestContext) {
  const [claims, freed] = [[] as any[], [] as string[]];
  let reads = 0;
  const server = createServer(async (request, response) => {
    const body: any = await json(request).catch(() => ({}));
    if (body.claim) claims.push(body);
    if (request.method === "DELETE") freed.push(request.url!);
    if (body.locks?.[0].name === "busy") return;
    const locks = body.locks?.map((one: object) => ({ ...one, token: 7 }));
    const token = request.method === "GET" && Math.ceil(++reads / 2);
    const lock = { token, version: `v${token}`, holders: [{ owner: "a" }] };
    response.end(JSON.stringify({ session: "s", state: "held", claims, locks, ...lock }));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const coordinators = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
  const locks = new Locks(coordinators, { owner: "billing-2", ttl: 60_000 });
  context.after(() => locks.close().then(() => server.close().closeAllConnections()));
  return { locks, claims, freed };
}

test("a nested hold names the enclosing one, but never enters it", async (context) => {
  const { locks, claims, freed } = await node(context);
  async function sendInvoices(token: number, signal: AbortSignal) {
    assert.deepEqual([token, signal.aborted], [7, false]);
    for (const name of ["mail", "invoices"]) await locks.withLock(name, () => {});
  }
  await locks.withLock("invoices", ({ token, signal }) => sendInvoices(token, signal), { wait: 30_000 });
  await until(() => new Set(freed).size >= 3); // a release waits only a second for the node
  assert.deepEqual(
    [claims.map(({ under }) => under), new Set(freed).size],
    [[undefined, claims[0].claim, undefined], 3],
  );
});

test("joined work takes a lock while a cursor holds its connection", { timeout: 60_000 }, async (context) => {
  const [{ locks }, own, log] = [await node(context), new Pool({ connectionString: url }), recorder()];
  const store = new PgStore(own);
  const service = new Participants(store, { log });
  context.after(() => service.stop().then(() => own.end()));
  const joining = service.joining("orders");
  const work = async () => {
    const cursor = new Query("SELECT 1");
    const resume = cursor.submit.bind(cursor);
    const connection = await new Promise<Connection>((submit) => {
      ambient(store, own).query(Object.assign(cursor, { submit }));
    });
    await locks.withLock("row", () => {});
    resume(connection);
    await once(cursor, "end");
  };
  await rehearseJoining([joining], () => joining.transaction(work));
  assert.doesNotMatch(log.lines.join(), /early-unlock/);
});

test("a signal and close() end a wait", async (context) => {
  const { locks, claims, freed } = await node(context);
  const cancel = new AbortController();
  const cancelled = assert.rejects(locks.acquire("busy", { signal: cancel.signal }), { name: "AbortError" });
  const closed = assert.rejects(locks.acquire("busy"), { code: "closed" });
  await until(() => claims.length >= 2);
  cancel.abort();
  await until(() => freed.length > 0);
  await Promise.all([cancelled, closed, locks.close()]);
});

test("a lock is lost when the machine has slept", async (context) => {
  const lock = await (await node(context)).locks.acquire("invoices");
  const later = Date.now() + 60_000;
  context.mock.method(Date, "now", () => later, { times: 1 });
  assert.equal(lock.isHeld, false);
  await once(lock.signal, "abort");
});

test("withLock reports a loss, but not an early release", async (context) => {
  const { locks } = await node(context);
  await locks.withLock("invoices", (lock) => lock.release());
  function outlastLease() {
    const later = Date.now() + 60_000;
    context.mock.method(Date, "now", () => later);
  }
  await assert.rejects(locks.withLock("invoices", outlastLease), { code: "lock-lost" });
});

test("a follower sees each change once", async (context) => {
  const { locks } = await node(context);
  const tokens = [];
  for await (const { holders } of locks.follow("billing"))
    if (tokens.push(holders[0]!.token) === 2) await locks.close();
  assert.deepEqual(tokens, [1, 2]);
});
