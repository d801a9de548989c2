// For which errors of a client a consumer's record waits.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { Client, Locks, wrapFetch } from "concordat-sdk";

const internal = createRequire(createRequire(import.meta.url).resolve("concordat-sdk"));
const { asksToWait } = internal("./shared/outcomes.cjs");
const { Step } = internal("./joining/step.cjs");
const { answers } = JSON.parse(readFileSync(new URL("../event-vectors.json", import.meta.url), "utf8"));

test("each call follows the table of answers", async (context) => {
  let answer: { status: number; code?: string; waits: boolean };
  const node = createServer((request, response) => {
    if (request.url?.endsWith("/open")) response.end('{"state": "active"}');
    else response.writeHead(answer.status).end(JSON.stringify({ code: answer.code, effect: "none" }));
  });
  await new Promise<void>((resolve) => node.listen(0, "127.0.0.1", resolve));
  context.after(() => node.close());
  const urls = [`http://127.0.0.1:${(node.address() as AddressInfo).port}`];
  for (answer of answers) {
    const isRepeated = answer.status >= 500 || [408, 429].includes(answer.status);
    const deadline = isRepeated ? 20 : 60_000;
    const client = new Client(urls, { deadline });
    for (const call of [
      () => client.submit("x", { branches: [] }),
      () => client.saga("x", () => 1),
      () => client.saga("open", (saga) => saga.hold("orders", 1)),
      () => client.joining("shop").transaction(() => 1),
      () => client.cut(() => 1, { attempts: 1 }),
      () => new Locks(urls, { owner: "shop", deadline }).state("till"),
    ])
      await assert.rejects(call, (error) => asksToWait(error) === answer.waits, `${call}: ${JSON.stringify(answer)}`);
  }
});

test("a record waits after a joined abort only in an outage", async (context) => {
  const node = createServer((request, response) => {
    if (request.method === "PUT") response.writeHead(201).end('{"state": "active"}');
    else response.end('{"state": "aborted", "outcome": "aborted"}');
  });
  await new Promise<void>((resolve) => node.listen(0, "127.0.0.1", resolve));
  context.after(() => node.close());
  const url = `http://127.0.0.1:${(node.address() as AddressInfo).port}`;
  const joining = new Client([url]).joining("shop");
  const waitsAfter = (work: () => Promise<unknown>) => joining.transaction(work).catch(asksToWait);
  for (const status of [503, 409]) {
    const debit = () => wrapFetch(() => Promise.resolve(new Response("", { status })))(url, { method: "POST" });
    assert.equal(await waitsAfter(debit), status === 503);
    assert.equal(await waitsAfter(() => debit().then(() => Promise.reject(new Error("no debit")))), status === 503);
  }
  for (const { status, code, waits } of answers) {
    const step = new Step({ addStep: () => ({ status, body: { code } }) }, { endpoint: "buy" });
    assert.equal(await waitsAfter(() => step.add(false)), waits, `${status} ${code}`);
  }
});
