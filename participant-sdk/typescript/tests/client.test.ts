// What the client vectors do not cover.
import assert from "node:assert/strict";
import http, { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, beforeEach, mock, test } from "node:test";
import { Client, NotBegun, outsideTransaction, type Saga } from "concordat-sdk";
import { z } from "zod";
import { nobody, until } from "./database.js";

type Answer = [status: number, body: object];

const BRANCHES = { branches: [{ participant: "orders", payload: { order: "A-1" } }] };
const BUSY: Answer = [503, { code: "overloaded", effect: "none", retryable: true, detail: "busy" }];
const LOST: Answer = [
  504,
  { code: "outcome-unknown", effect: "unknown", retryable: true, detail: "the leader is gone" },
];
const DONE: Answer = [
  200,
  {
    outcome: "committed",
    branches: [
      { branch: 0, step: "hotel", result: { booking: 7 } },
      { branch: 1, step: "pay" },
    ],
  },
];

let coordinator: Server, url: string, answers: Answer[], sent: unknown[], seconds: number;

// The client's clock goes on only with answers, so that a slow machine changes no result.
let now = 0;

/** Answers from a list, of which the last one stays, and keeps what it was sent. */
beforeEach(async () => {
  sent = [];
  mock.method(performance, "now", () => now);
  seconds = 0; // until it answers
  coordinator = createServer(async (request, response) => {
    let text = "";
    for await (const part of request.setEncoding("utf8")) text += part;
    sent.push([request.method, request.url, JSON.parse(text || "null")]);
    now += seconds * 1000;
    const [status, body] = answers.length > 1 ? answers.shift()! : answers[0]!;
    response.writeHead(status).end(JSON.stringify(body));
  });
  await new Promise<void>((resolve) => coordinator.listen(0, "127.0.0.1", resolve));
  url = `http://127.0.0.1:${(coordinator.address() as AddressInfo).port}`;
});

afterEach(() => {
  mock.restoreAll();
  coordinator.close();
});

test("it goes on until there is an outcome, to the next coordinator, and with the same submission", async () => {
  answers = [BUSY, [202, { state: "preparing" }], LOST, DONE];
  const done = await new Client([await nobody(), `${url}/`]).submit("x", {
    steps: [],
    locks: [{ name: "till" }],
    timeout: 60_000,
  });
  assert.deepEqual([done.xid, done.results, done.answer.outcome], ["x", { hotel: { booking: 7 } }, "committed"]);
  assert.deepEqual(
    sent,
    Array(4).fill([
      "PUT",
      "/v1/transactions/x",
      { wait_for: "completion", protocol: "saga", steps: [], locks: [{ name: "till" }], timeout: "60000ms" },
    ]),
  );
});

// Its end would make an outcome unknown that is known.
test("no attempt is too short to hear the answer", async () => {
  answers = [BUSY];
  seconds = 29.5;
  await assert.rejects(
    new Client([url]).submit("x", BRANCHES),
    (error) => error instanceof NotBegun && error.message === "busy",
  );
  assert.equal(sent.length, 1);
});

test("a URL that is none is refused at once", () => {
  assert.throws(() => new Client(["localhost:8700"]), /localhost:8700/);
  assert.ok(new Client(["http://concordat_node_1:8700"]));
});

test("it stays with the node that answers", async () => {
  answers = [BUSY, [202, { state: "preparing" }], DONE];
  const client = new Client([`${url}/a`, `${url}/b`]);
  for (const xid of ["x", "y"]) await client.submit(xid, BRANCHES);
  assert.deepEqual(
    sent.map((one) => (one as string[])[1]),
    ["/a/v1/transactions/x", "/b/v1/transactions/x", "/b/v1/transactions/x", "/b/v1/transactions/y"],
  );
});

test("it returns to the first node after a minute", async () => {
  answers = [BUSY, DONE];
  const client = new Client([`${url}/a`, `${url}/b`]);
  const paths = () => sent.map((one) => (one as string[])[1]);
  await client.submit("x", BRANCHES);
  now += 60_000;
  await until(() => client.submit("y", BRANCHES).then(() => paths().includes("/a/v1/transactions/y")));
  assert.ok(paths().includes("/b/v1/transactions/y"));
  assert.equal(paths().filter((path) => path === "/a/healthz").length, 1);
});

test("an xid does not become another one in the URL", async () => {
  answers = [DONE];
  for (const xid of ["order#1", "", undefined])
    await assert.rejects(new Client([url]).submit(xid!, BRANCHES), NotBegun);
  assert.deepEqual(sent, []);
});

test("a submission that only waits until it has begun is undecided", async () => {
  answers = [[202, { state: "preparing" }]];
  const { outcome, completed } = await new Client([url]).submit("x", { ...BRANCHES, waitFor: "begun" });
  assert.deepEqual([outcome, completed, sent.length], ["undecided", false, 1]);
});

test("a payload may have a BigInt and a Date, or the application's own mapper", async () => {
  answers = [DONE];
  const branches = [{ participant: "p", payload: [2n ** 60n, new Date(0)] }];
  await new Client([url]).submit("x", { branches });
  const json = {
    stringify: (value: unknown) => JSON.stringify(value, (_, one) => (typeof one === "bigint" ? `${one}n` : one)),
    parse: (text: string) => JSON.parse(text, (key, one) => (key === "booking" ? BigInt(one) : one)),
  };
  assert.deepEqual((await new Client([url], { json }).submit("x", { branches })).results, { hotel: { booking: 7n } });
  assert.deepEqual(
    sent.map((one: any) => one[2].branches[0].payload),
    ["", "n"].map((suffix) => [`1152921504606846976${suffix}`, "1970-01-01T00:00:00.000Z"]),
  );
});

test("requests see a late patch of node:http", async () => {
  answers = [DONE];
  const request = mock.method(http, "request");
  await new Client([url]).submit("x", BRANCHES);
  assert.equal(request.mock.callCount(), 1);
});

test("a started transaction has a handle", async () => {
  answers = [[202, { state: "preparing" }], DONE];
  const [transactions, steps] = [new Client([url]), [{ name: "hotel", participant: "hotels", payload: {} }]];
  const handle = await transactions.start("trip-17", { steps, timeout: 60_000 });
  const { results } = await handle.result();
  assert.deepEqual(results, { hotel: { booking: 7 } });
  assert.deepEqual(
    sent.map((one: any) => one[2].wait_for),
    ["begun", "completion"],
  );
});

const OPENED: Answer = [201, { state: "active" }];
const BOOKED: Answer = [200, { phase: "done", result: { booking: "7", price: 90 } }];
const Room = z.object({ booking: z.coerce.bigint(), price: z.int() });

test("a saga as a function converts its results", async () => {
  answers = [OPENED, BOOKED, [200, { phase: "prepared" }], DONE];
  const transactions = new Client([url]);
  const booking = await transactions.saga("trip-17", async (saga) => {
    const room = await saga.step("hotels", { city: "Rome" }, { compensation: "same", result: Room });
    await saga.hold("payments", { amount: room.price });
    return room.booking;
  });
  assert.equal(booking, 7n);
});

test("steps that start together run in order, each with its compensation", async () => {
  answers = [OPENED, [202, { phase: "running" }], BOOKED, BOOKED, BOOKED, DONE];
  const kinds = ["same", "none", { payload: 1 }] as const;
  await new Client([url]).saga("x", (saga) =>
    Promise.all(kinds.map((compensation) => saga.step("a", 0, { compensation }))),
  );
  assert.deepEqual(
    sent.slice(1, -1).map(([, , body]: any) => body.compensation),
    [{}, {}, null, { payload: 1 }],
  );
});

test("a forgotten await, a wrong result and a cancellation stop the run", async () => {
  const cancel = new AbortController();
  for (const work of [
    (saga: Saga) => void saga.hold("a", 0),
    (saga: Saga) => saga.step("a", 0, { compensation: "none", result: z.string() }).catch(() => {}),
    () => cancel.abort(),
  ]) {
    answers = [OPENED, BOOKED, DONE];
    await assert.rejects(new Client([url]).saga<unknown>("x", work, { signal: cancel.signal }), {
      name: "SagaStopped",
    });
  }
  assert.doesNotMatch(JSON.stringify(sent), /commit|abort/);
});

test("a submission inside joined work needs outsideTransaction()", async () => {
  answers = [[201, { state: "active" }], DONE];
  const client = new Client([url]);
  await client.joining("shop").transaction(async () => {
    await assert.rejects(client.submit("inner", BRANCHES), NotBegun);
    await assert.rejects(
      client.saga("inner", () => {}),
      NotBegun,
    );
    await outsideTransaction(() => client.submit("intended", BRANCHES));
  });
});

test("strict implies reserveRetryXids", async () => {
  answers = [DONE];
  await assert.rejects(new Client([url], { strict: true }).submit("order-17.2", BRANCHES), /is reserved/);
});

test("the conflict of a step keeps its kind", async () => {
  answers = [
    [201, { state: "active" }],
    [200, { phase: "refused", last_error: "retryable: locked" }],
    [200, { outcome: "aborted" }],
  ];
  await assert.rejects(
    new Client([url]).saga("x", (saga) => saga.hold("rooms", 1)),
    { isConflict: true },
  );
});
