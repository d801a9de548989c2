// What a program that starts transactions hears, whatever the coordinators answer.
import assert from "node:assert/strict";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, beforeEach, mock, test } from "node:test";
import { Aborted, Client, NotBegun, OutcomeUnknown } from "concordat-sdk";

type Answer = [status: number, body: object];

const BRANCHES = { branches: [{ participant: "orders", payload: { order: "A-1" } }] };
const BUSY: Answer = [503, { code: "overloaded", effect: "none", retryable: true, detail: "busy" }];
const LOST: Answer = [504, { code: "outcome-unknown", effect: "unknown", retryable: true, detail: "the leader is gone" }];
const WRONG: Answer = [400, { code: "invalid", effect: "none", retryable: false, detail: "no such participant" }];
const DONE: Answer = [200, { outcome: "committed", branches: [{ branch: 0, step: "hotel", result: { booking: 7 } }, { branch: 1, step: "pay" }] }];
const NO: Answer = [200, { outcome: "aborted", conflict: true, detail: "orders: retryable: SQLSTATE 40P01: deadlock detected" }];

let coordinator: Server, url: string, answers: Answer[], sent: unknown[], seconds: number;

// The client's clock goes on only with answers, so that a slow machine changes no result.
let now = 0;
const clock = mock.method(performance, "now", () => now);

/** Answers from a list, of which the last one stays, and keeps what it was sent. */
beforeEach(async () => {
  sent = [];
  clock.mock.mockImplementation(() => now);
  seconds = 0; // until it answers
  coordinator = createServer(async (request, response) => {
    let text = "";
    for await (const part of request.setEncoding("utf8")) text += part;
    sent.push([request.method, request.url, JSON.parse(text)]);
    now += seconds * 1000;
    const [status, body] = answers.length > 1 ? answers.shift()! : answers[0]!;
    response.writeHead(status).end(JSON.stringify(body));
  });
  await new Promise<void>((resolve) => coordinator.listen(0, "127.0.0.1", resolve));
  url = `http://127.0.0.1:${(coordinator.address() as AddressInfo).port}`;
});

afterEach(() => coordinator.close());

/** A URL where nothing listens any more. */
async function nobody(): Promise<string> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  await new Promise((resolve) => server.close(resolve));
  return `http://127.0.0.1:${port}`;
}

test("it goes on until there is an outcome, to the next coordinator, and with the same submission", async () => {
  answers = [BUSY, [202, { state: "preparing" }], LOST, DONE];
  const done = await new Client([await nobody(), `${url}/`]).submit("x", { steps: [], locks: [{ name: "till" }], timeout: 60_000 });
  assert.deepEqual([done.xid, done.results, done.answer.outcome], ["x", { hotel: { booking: 7 } }, "committed"]);
  assert.deepEqual(sent, Array(4).fill(["PUT", "/v1/transactions/x", { protocol: "saga", steps: [], locks: [{ name: "till" }], timeout: "60000ms" }]));
});

test("an abort is an error", async () => {
  answers = [NO];
  await assert.rejects(new Client([url]).submit("x", BRANCHES), (error) => error instanceof Aborted && error.isConflict && error.message.includes("deadlock"));
});

test("no other text is taken for a conflict", async () => {
  for (const [members, isConflict] of [
    [{ detail: "p: locked", conflict: true }, true],
    [{ detail: "p: retryable: x", conflict: false }, false],
    [{ detail: "p: retryable: x" }, true],
    [{ detail: "p: declined, not retryable: stolen card" }, false],
    [{ detail: "p: the bank says: retryable: x" }, false],
    [{ detail: "ticket 7: retryable: x", reason: "operator_aborted" }, false],
  ] as const) {
    answers = [[200, { outcome: "aborted", reason: "participant_refused", ...members }]];
    await assert.rejects(new Client([url]).submit("x", BRANCHES), { name: "Aborted", isConflict }, members.detail);
  }
});

for (const [what, given, kind] of [
  ["a wrong submission", [WRONG], NotBegun], ["an answer that was lost, then a busy one", [LOST, BUSY], OutcomeUnknown],
  ["an answer that was lost, then a refusal", [LOST, WRONG], OutcomeUnknown], ["an answer without a word", [[500, {}]], OutcomeUnknown],
] as [string, Answer[], typeof NotBegun][]) {
  test(`${what}: ${kind.name}`, async () => {
    answers = [...given];
    seconds = 10;
    await assert.rejects(new Client([url]).submit("x", BRANCHES), kind);
  });
}

// Its end would make an outcome unknown that is known.
test("no attempt is too short to hear the answer", async () => {
  answers = [BUSY];
  seconds = 29.5;
  await assert.rejects(new Client([url]).submit("x", BRANCHES), (error) => error instanceof NotBegun && error.message === "busy");
  assert.equal(sent.length, 1);
});

test("nothing was begun where nobody listens", async () => {
  const client = new Client([await nobody()]);
  clock.mock.mockImplementation(() => (now += 5000));
  await assert.rejects(client.submit("x", BRANCHES), (error) => error instanceof NotBegun && /ECONNREFUSED/.test(error.message));
});

test("a URL that is none is refused at once", () => {
  assert.throws(() => new Client(["localhost:8700"]), /localhost:8700/);
});

test("it stays with the node that answers", async () => {
  answers = [BUSY, [202, { state: "preparing" }], DONE];
  const client = new Client([`${url}/a`, `${url}/b`]);
  for (const xid of ["x", "y"]) await client.submit(xid, BRANCHES);
  assert.deepEqual(sent.map((one) => (one as string[])[1]), ["/a/v1/transactions/x", "/b/v1/transactions/x", "/b/v1/transactions/x", "/b/v1/transactions/y"]);
});

test("an xid does not become another one in the URL", async () => {
  answers = [DONE];
  for (const xid of ["order#1", "", undefined]) await assert.rejects(new Client([url]).submit(xid!, BRANCHES), NotBegun);
  assert.deepEqual(sent, []);
});
