// An application stops the service first, and then closes its port and drains its requests.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { Participants } from "concordat-sdk";
import { PgStore } from "concordat-sdk/pg";
import { rehearseJoining, startDevNode } from "concordat-sdk/testing";
import { pool, recorder, rows, until, withOrders } from "./database.js";

const INSERT = "INSERT INTO orders VALUES ('a', 1)";

test("a caller commits after stop(), although no decision can reach the service", () =>
  withOrders(async () => {
    // With the database's id, which needs feature level 6, a branch votes without a call of the coordinator.
    await using node = await startDevNode({ settings: { "node.level": "6" } });
    const server = createServer().listen(0, "127.0.0.1").unref();
    await once(server, "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const options = { coordinators: [node.url], url, log: recorder() };
    const service = new Participants(new PgStore(pool), options);
    const joining = service.joining("orders");
    server.on("request", service.handler);
    service.start();
    await until(async () => (await (await fetch(`${node.url}/v1/participants/orders`)).text()).includes('"database"'));
    await service.stop();
    server.close().closeAllConnections();
    await joining.transaction((tx) => tx.query(INSERT));
    assert.deepEqual(await rows(), [["a", 1]]);
  }));

test("a caller reaches its second database after stop()", () =>
  withOrders(async () => {
    const service = new Participants(new PgStore(pool), { log: recorder() });
    const second = service.joining("orders");
    await service.stop();
    await rehearseJoining([second], (caller) => caller.transaction(() => second.transaction((tx) => tx.query(INSERT))));
    assert.deepEqual(await rows(), [["a", 1]]);
  }));
