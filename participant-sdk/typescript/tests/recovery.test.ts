// Branches that voted yes and hear nothing.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, test } from "node:test";
import { Participants } from "concordat-sdk";
import { PgStore } from "concordat-sdk/pg";
import { nobody, pool, recorder, rows, until, withOrders } from "./database.js";

const SILENT = await nobody();

// Coordinator and participant in one: by the beginning of an xid.
const TOLD: Record<string, [status: number, body: object]> = {
  "/inquiry/a": [200, { outcome: "committed" }],
  "/inquiry/b": [200, { outcome: "aborted" }],
  "/inquiry/c": [202, { outcome: "undecided" }],
  "/branches/d": [200, { state: "committed" }],
  "/ballots/": [200, { granted: true }],
};
const withToken = new Set<string>();
let informant: Server, url: string;

before(async () => {
  informant = createServer((request, response) => {
    const [status, body] = Object.entries(TOLD).find(([part]) => request.url!.includes(part))?.[1] ?? [404, {}];
    if (request.headers.authorization) withToken.add(request.url!.split("/")[2]!);
    response.writeHead(status).end(JSON.stringify(body));
  }).listen(0, "127.0.0.1");
  await once(informant, "listening");
  url = `http://127.0.0.1:${(informant.address() as AddressInfo).port}`;
});

after(async () => {
  informant.close();
});

test("coordinators, participants or a ballot tell the outcome, and no branch holds up another", () =>
  withOrders(async () => {
    const service = new Participants(new PgStore(pool), { token: "t", grace: 0, stopTimeout: 0, log: recorder() });
    service.on("orders", (client, order: string) => client.query("INSERT INTO orders VALUES ($1, 1)", [order]));
    const prepare = async (order: string, context: object) => {
      const xid = `${order}-${randomUUID()}`,
        body = { operation: "prepare", epoch: 1, participant: "orders", payload: order, ...context };
      assert.equal((await service.carryOut("prepare", xid, 0, body)).status, 200);
      return xid;
    };
    const waiting = await prepare("c", { coordinators: [SILENT, url] });
    for (const order of ["a", "b"]) await prepare(order, { coordinators: [SILENT, url] });
    await prepare("d", { coordinators: [SILENT], participants: [{ branch: 1, participant: "x", base_url: url }] });
    const participants = [{ branch: 1, participant: "x", base_url: url }];
    await prepare("e", {
      coordinators: [url],
      participants,
      protocol: "3pc",
      quorum: 3,
      coordinator_is_acceptor: true,
    });
    service.start();
    const prepared = () => rows("SELECT gid FROM pg_prepared_xacts WHERE database = current_database()");
    await until(async () => (await prepared()).length === 1);
    await until(() => /recovered_total\{by="ballot"\} [1-9]/.test(service.metrics())); // it counts after the end
    await service.stop();
    assert.deepEqual(await rows(), [
      ["a", 1],
      ["d", 1],
    ]);
    assert.deepEqual(await prepared(), [[`concordat:${waiting}:0`]]);
    assert.deepEqual([...withToken].sort(), ["inquiry", "transactions"]); // the routes of coordinators
    assert.match(service.metrics(), /recovered_total\{by="ballot"\} 1/);
    await service.carryOut("abort", waiting, 0, {});
  }));

// Nothing is started, so no coordinator is called.
test("an unspecified address needs coordinators on this machine", () => {
  for (const url of ["http://0.0.0.0:8080", "https://[::]:8080"]) {
    const make = (...coordinators: string[]) => new Participants(new PgStore(pool), { url, coordinators });
    make("http://localhost:1", "http://[::1]:1");
    assert.throws(() => make(SILENT, "http://c1.invalid"), /set url/);
  }
});
