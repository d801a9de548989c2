// The secret that a service without a file gets when it registers, and the routes that need none.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { inspect } from "node:util";
import { Participants, currentBranch, type ParticipantOptions } from "concordat-sdk";
import { PgStore } from "concordat-sdk/pg";
import { AUTHORIZED, pool, recorder, rows, secretFile, until, withOrders } from "./database.js";

const load = createRequire(createRequire(import.meta.url).resolve("concordat-sdk"));
const { OF_BRANCH, OF_SERVICE } = load("./participant/routes.cjs");
const { Registration } = load("./recovery/registration.cjs");

// The routes that answer without the secret. Peers use them while no node is up, and show the capability instead.
const OPEN = ["status", "ballots/promise", "ballots/accept"];
const NO_SECRET = "orders has no secret from its cluster yet: start and upgrade all nodes, or set secretFile";
const url = "http://127.0.0.1:1";

function serviceWith(t: TestContext, options: ParticipantOptions) {
  const service = new Participants(new PgStore(pool), { log: recorder(), batches: true, ...options });
  t.after(() => service.stop());
  return service.on("orders", (client, id: string) => client.query("INSERT INTO orders VALUES ($1, 1)", [id]));
}

/** Starts a node whose secret for a registration is `SHARD-NAME`. Its URL ends with the shard. */
async function nodeFor(t: TestContext, shard: string) {
  const server = createServer((request, response) => {
    const [, prefix, , , name] = request.url!.split(/[/?]/);
    response.end(JSON.stringify({ secrets: [`${prefix}-${name}`] }));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  return [`http://127.0.0.1:${(server.address() as AddressInfo).port}/${shard}`];
}

async function started<Tx>(service: Participants<Tx>) {
  service.start();
  await until(async () => !(await service.problem()));
  return service;
}

/** Each request would have an effect, if it were served. */
function request(service: Participants<any>, route: string, xid: string, headers: object, members = {}) {
  const ballot = { ballot: { round: 1, proposer: 1 }, value: "aborted" };
  const call = { operation: route, epoch: 1, participant: "orders", payload: xid, ...ballot, ...members };
  const body = JSON.stringify({ ...call, operation: "commit-one-phase" });
  const batch = { requests: [{ path: `/${xid}/0/commit-one-phase`, headers: {}, body }] };
  if (OF_SERVICE.has(route))
    return service.serve(OF_SERVICE.get(route), `/v1/branches/${route}`, { ...headers }, batch);
  const [method, suffix] = route === "status" ? ["GET", ""] : ["POST", `/${route}`];
  return service.serve(method, `/v1/branches/${xid}/0${suffix}`, { ...headers }, call);
}

const stored = (...xids: string[]) =>
  Promise.all(
    ["branch", "outcome", "alarm"].map((table) =>
      rows(`SELECT t::text FROM concordat_${table} t WHERE xid IN ('${xids.join("', '")}')`),
    ),
  );

for (const hasFile of [false, true])
  test(`only the routes of peers answer without the secret, ${hasFile ? "with" : "without"} a file`, (t) =>
    withOrders(async () => {
      const [coordinators, drawn] = [await nodeFor(t, "own"), { "concordat-secret": "own-orders" }];
      const service = await started(
        serviceWith(t, { coordinators, url, grace: 600_000, ...(hasFile && { secretFile }) }),
      );
      await started(serviceWith(t, { coordinators: await nodeFor(t, "other"), url, grace: 600_000 }));
      const [right, ofOtherKind] = hasFile ? [AUTHORIZED, drawn] : [drawn, AUTHORIZED];
      const wrong = ["", "own", "other-orders"].map((one) => ({
        "concordat-secret": one,
        authorization: `Bearer ${one}`,
      }));
      const [voted, unknown] = [randomUUID(), randomUUID()];
      const vote = await request(service, "prepare", voted, right, { protocol: "3pc", capability: "4f2a" });
      assert.match(vote.body, /yes/);
      const before = await stored(voted, unknown);

      const routes: string[] = ["status", ...OF_SERVICE.keys(), ...OF_BRANCH];
      for (const headers of [{}, ofOtherKind, ...wrong]) {
        const answering = [];
        for (const route of routes)
          if ((await request(service, route, voted, headers)).status !== 401) answering.push(route);
        assert.deepEqual(answering, OPEN);
        // A branch without a prepare has no capability, so the routes of peers have nothing to compare.
        for (const route of routes.filter((one) => !OPEN.includes(one)))
          assert.equal((await request(service, route, unknown, headers)).status, 401);
      }
      const statusWith = async (route: string, capability?: string) =>
        (await request(service, route, voted, { "concordat-capability": capability }, { capability })).status;
      for (const route of OPEN)
        assert.deepEqual([await statusWith(route), await statusWith(route, "4f2b")], [403, 403]);
      assert.deepEqual([await stored(voted, unknown), await rows()], [before, []]);

      for (const route of OPEN) assert.equal(await statusWith(route, "4f2a"), 200);
      assert.equal((await request(service, "abort", voted, right)).status, 200);
      assert.equal((await request(service, "batch", randomUUID(), right)).status, 200);
    }));

test("each name and each shard has its own secret, which neither a handler nor the facts show", async (t) => {
  const groups = await Promise.all(["a", "b"].map(async (name) => ({ name, coordinators: await nodeFor(t, name) })));
  const service = serviceWith(t, { groups, url });
  service.on("echo", () => ["concordat-secret", "x-tenant"].map((name) => currentBranch().header(name) ?? null));
  const facts = (secret: string) =>
    service.fetch(new Request("http://shop/v1/branches/facts", { headers: { "Concordat-Secret": secret } }));
  assert.equal((await facts("")).status, 503);
  await started(service);
  const answers = await Promise.all(["a-orders", "b-orders", "a-echo", "b-echo", "c-echo"].map(facts));
  assert.deepEqual(
    answers.map((one) => one.status),
    [200, 200, 200, 200, 401],
  );
  assert.doesNotMatch((await answers[0]!.text()) + inspect(service, { depth: 9 }), /a-orders/);
  const headers = { "concordat-secret": "a-echo", "x-tenant": "north", "concordat-results": "1" };
  const { body } = await request(service, "commit-one-phase", randomUUID(), headers, { participant: "echo" });
  assert.deepEqual(JSON.parse(body).result, [null, "north"]);
});

test("a service that does not register needs a file", async (t) => {
  for (const options of [{ url }, { coordinators: [url] }])
    assert.match(String(await serviceWith(t, options).problem()), /does not register itself, so it needs secretFile/);
  const idle = new Participants(new PgStore(pool)); // it serves no branch
  t.after(() => idle.stop());
  assert.equal(await idle.problem(), undefined);
});

/** `hears` makes one attempt, and returns the problem afterwards. A GET finds the participant. */
function registration(wantsSecret = true, keys: string[] = []) {
  const one = new Registration("orders", { url, token: { header: () => ({}) }, wantsSecret, keys }, ["node"]);
  const sent: unknown[] = [];
  async function hears(status: number, body = {}) {
    const answer = (method: string, _url: string, _headers: object, text: string) =>
      method === "GET" ? { status: 200 } : (sent.push(JSON.parse(text)), { status, body, why: "no" });
    await one.attempt(answer, "").catch((error: Error) => assert.match(error.message, /^no coordinator/));
    return one.problem;
  }
  return { sent, hears, secrets: () => one.secrets() };
}

test("a success replaces the secrets, and a failure adds to them", async () => {
  const { sent, hears, secrets } = registration();
  assert.deepEqual([await hears(503, { secrets: ["a", "", 7] }), secrets()], [undefined, ["a"]]);
  await hears(200, { secrets: ["b", "c"] });
  await hears(200);
  await hears(200, { secrets: [] });
  assert.deepEqual([await hears(403), secrets()], [undefined, ["b", "c"]]);
  await hears(503, { secrets: ["d", "b"] });
  assert.deepEqual(secrets(), ["d", "b", "c"]);
  await hears(503, { secrets: Array.from({ length: 255 }, (_, number) => `${number}`) });
  assert.deepEqual(secrets().slice(254), ["254", "d"]);
  for (const body of sent) assert.deepEqual(body, { base_url: url, wants_secret: true });
});

test("a service with metadata keys is not ready until a node has taken them", async () => {
  const { hears, sent } = registration(false, ["tenant"]);
  assert.equal(await hears(0), undefined);
  for (const status of [400, 503]) assert.match(await hears(status), /metadata keys.*upgrade all nodes/);
  assert.equal(await hears(403), undefined); // an operator has registered the name
  assert.deepEqual([await hears(200), await hears(503)], [undefined, undefined]);
  for (const body of sent) assert.deepEqual(body, { base_url: url, metadata_keys: ["tenant"] });
});

test("readiness says why there is no secret", async () => {
  const { hears } = registration();
  for (const status of [0, 503, 408, 429]) assert.equal(await hears(status), undefined);
  assert.equal(await hears(400, { detail: "unknown member" }), `${NO_SECRET} (node answers 400: unknown member)`);
  assert.match(await hears(403), /the service needs secretFile/);
  assert.equal(await hears(200), NO_SECRET);
  assert.equal(await hears(403), `${NO_SECRET} (node answers 403: no)`);
  assert.equal(await hears(200, { secrets: ["a"] }), undefined);
  const withFile = registration(false);
  assert.deepEqual([await withFile.hears(403), await withFile.hears(200)], [undefined, undefined]);
  assert.deepEqual(withFile.sent, [{ base_url: url }, { base_url: url }]);
});
