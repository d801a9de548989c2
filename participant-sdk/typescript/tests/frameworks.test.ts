// The routes inside Hono, and behind a body parser. The contract's checks run against Express in orders.ts.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { Participants } from "concordat-sdk";
import { PgStore } from "concordat-sdk/pg";
import express from "express";
import { Hono } from "hono";
import { AUTHORIZED, pool, rows, secretFile, withOrders } from "./database.js";

const service = new Participants(new PgStore(pool), { secretFile });
service.on("orders", (client, { order }: { order: string }) =>
  client.query("INSERT INTO orders VALUES ($1, 1)", [order]),
);

/** Prepares and commits an order over HTTP. */
async function place(
  order: string,
  send: (url: string, how: RequestInit) => Response | Promise<Response>,
): Promise<void> {
  const xid = randomUUID();
  for (const [operation, answer] of [
    ["prepare", { vote: "yes" }],
    ["commit", { outcome: "committed" }],
  ] as const) {
    const body = JSON.stringify({ operation, epoch: 1, participant: "orders", payload: { order } });
    const said = await send(`/v1/branches/${xid}/0/${operation}`, {
      method: "POST",
      headers: { "Content-Type": "application/json", ...AUTHORIZED },
      body,
    });
    assert.deepEqual(await said.json(), { status: 200, ...answer });
  }
  assert.deepEqual(await rows(), [[order, 1]]);
}

test("Hono", () =>
  withOrders(async () => {
    const app = new Hono();
    app.all("/v1/branches/*", (context) => service.fetch(context.req.raw));
    await place("A-1", (url, how) => app.request(url, how));
  }));

test("a fetch handler refuses a body that is too long", async () => {
  const said = await service.fetch(
    new Request("http://orders/v1/branches/x/0/prepare", { method: "POST", body: " ".repeat((1 << 20) + 1) }),
  );
  assert.equal(said.status, 413);
});

test("Express, which has parsed the body already", () =>
  withOrders(async () => {
    const app = express();
    app.use(express.json());
    app.use("/v1/branches", service.handler);
    const server = app.listen(0, "127.0.0.1");
    await once(server, "listening");
    try {
      await place("B-1", (path, how) =>
        fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`, how),
      );
    } finally {
      server.close();
    }
  }));
