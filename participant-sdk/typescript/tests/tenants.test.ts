// What the scenes leave out of results, metadata and the codes of refusals.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { inspect } from "node:util";
import {
  Aborted,
  Participants,
  Refused,
  currentBranch,
  installSchema,
  type ParticipantOptions,
  type Store,
} from "concordat-sdk";
import { PgStore } from "concordat-sdk/pg";
import { rehearse } from "concordat-sdk/testing";
import { Pool, type PoolClient } from "pg";
import { AUTHORIZED, recorder, secretFile, withEmptyDatabase } from "./database.js";

type Service = Participants<PoolClient>;
type Setting = { pool: Pool; seen: string[]; create(options?: ParticipantOptions, store?: Store<any>): Service };

/** Each function of the reservation `seats` notes the setting app.tenant. */
const withDatabase = (run: (setting: Setting) => Promise<void>) =>
  withEmptyDatabase(async (connectionString) => {
    const [pool, seen, services] = [new Pool({ connectionString }), [] as string[], [] as Service[]];
    const note = (name: string) => async (tx: PoolClient) =>
      seen.push(`${name} ${(await tx.query("SELECT current_setting('app.tenant', true) AS t")).rows[0].t || "-"}`);
    function create(options?: ParticipantOptions, store: Store<any> = new PgStore(pool)) {
      const service = new Participants(store, { log: recorder(), secretFile, ...options });
      services.push(service.on("orders", () => 4711));
      return service.reservation("seats", {
        reserve: note("reserve"),
        confirm: note("confirm"),
        release: note("release"),
      });
    }
    await installSchema(new PgStore(pool));
    await run({ pool, seen, create }).finally(async () => {
      await Promise.all(services.map((service) => service.stop()));
      await pool.end();
    });
  });

async function send(service: Service, operation: string, xid: string, participant: string, members = {}) {
  const body = { operation, epoch: 1, participant, payload: {}, ...members };
  return JSON.parse((await service.serve("POST", `/v1/branches/${xid}/0/${operation}`, AUTHORIZED, body)).body);
}

const TENANT = { settings: { "app.tenant": "tenant" } };
const ASKS = { wants_result: true };

test("a rehearsal runs under a role with the tenant's rows, and publishes", () =>
  withDatabase(async ({ pool, create }) => {
    const role = `tenant_${randomUUID().slice(0, 8)}`;
    await pool.query(`CREATE TABLE stock AS SELECT unnest(ARRAY['acme', 'other']) AS tenant;
      ALTER TABLE stock ENABLE ROW LEVEL SECURITY;
      CREATE POLICY own ON stock USING (tenant = current_setting('app.tenant'));
      CREATE ROLE ${role}; GRANT SELECT ON stock TO ${role}`);
    const service = create(TENANT).on("stock", async (tx) => {
      await currentBranch().publish("stock", "counted");
      return [currentBranch().metadata, (await tx.query("SELECT tenant FROM stock")).rows];
    });
    await rehearse(service, async (rehearsal) => {
      const options = { metadata: { tenant: "acme", undeclared: "x" }, role };
      assert.deepEqual((await rehearsal.step("stock", {}, options)).result, [{ tenant: "acme" }, [{ tenant: "acme" }]]);
      await (await rehearsal.prepare("stock", {}, options)).commit();
      await assert.rejects(rehearsal.step("stock", {}), /Refused: .*tenant/);
    });
    assert.equal((await pool.query("SELECT FROM concordat_outbox")).rowCount, 2);
  }));

test("a reservation from before the declaration is confirmed only with a value, and released without", () =>
  withDatabase(async ({ seen, create }) => {
    const log = recorder();
    const [earlier, service] = [create(), create({ ...TENANT, log })];
    for (const xid of ["a", "b"]) await send(earlier, "prepare", xid, "seats");
    assert.equal((await send(service, "commit", "a", "seats")).status, 503);
    await send(service, "commit", "a", "seats", { metadata: { tenant: "acme" } });
    await send(service, "abort", "b", "seats");
    assert.deepEqual(seen, ["reserve -", "reserve -", "confirm acme", "release -"]);
    assert.match(log.lines.join(), /b\/0 is released without/);
  }));

test("a reservation without a value for a setting is only released", () =>
  withDatabase(async ({ seen, create }) => {
    const [log, members] = [recorder(), { metadata: { tenant: null } }];
    const service = create({ ...TENANT, log });
    await send(create({ metadata: ["tenant"] }), "prepare", "a", "seats", members);
    const { status, reason } = await send(service, "commit", "a", "seats", members);
    assert.deepEqual([status, /the metadata tenant/.test(reason)], [503, true]);
    await send(service, "abort", "a", "seats", members);
    assert.deepEqual(seen, ["reserve -", "release -"]);
    assert.match(log.lines.join(), /a\/0 is released without the metadata tenant/);
  }));

test("an old schema gives no result, and takes no metadata", () =>
  withDatabase(async ({ pool, create }) => {
    await pool.query(`DROP FUNCTION concordat_keep_result;
      CREATE OR REPLACE FUNCTION concordat_revision() RETURNS integer LANGUAGE sql AS 'SELECT 35'`);
    assert.match((await create(TENANT).problem())!, /concordat schema apply/);
    const service = create();
    assert.equal(await service.problem(), undefined);
    for (const name of ["orders", "seats"]) {
      const { vote, reason } = await send(service, "prepare", name, name, ASKS);
      assert.deepEqual([vote, /concordat schema apply/.test(reason)], ["no", true]);
    }
  }));

test("a store without connections for decisions refuses to prepare a result", () =>
  withDatabase(async ({ pool, create }) => {
    const service = create({}, Object.assign(new PgStore(pool), { openConnection: undefined }));
    assert.match((await send(service, "prepare", "a", "orders", ASKS)).reason, /`decisions`/);
    assert.equal((await send(service, "prepare", "b", "seats", ASKS)).result, 1);
  }));

test("a refusal keeps its code if its details cannot be written, and no log shows either", () =>
  withDatabase(async ({ create }) => {
    const details = { toJSON: () => assert.fail("secret") };
    const refusal = new Refused("sold out", { code: "no_\0stock\ud800", details });
    assert.doesNotMatch(inspect(refusal), /no_|toJSON/);
    assert.doesNotMatch(inspect(Reflect.construct(Aborted, ["x", "sold out", false, refusal])), /toJSON/);
    const service = create().on("stock", () => Promise.reject(refusal));
    const step = rehearse(service, (rehearsal) => rehearsal.step("stock", {}));
    await assert.rejects(step, { message: "sold out", code: "no_stock\ufffd", details: undefined });
  }));

test("settings need PostgreSQL", () => {
  const store = { dialect: "mysql" } as Store<unknown>;
  assert.throws(() => new Participants(store, TENANT), /needs PostgreSQL/);
});
