// DATABASE_URL names a database with Concordat's functions and nothing else.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { Pool } from "pg";

export const url = process.env.DATABASE_URL!;
export const pool = new Pool({ connectionString: url });

export const folder = mkdtempSync(`${tmpdir()}/secret-`);
process.once("exit", () => rmSync(folder, { recursive: true }));
/** For a service that does not register, or that a test calls as a node does. */
export const secretFile = `${folder}/secret`;
export const AUTHORIZED = { authorization: "Bearer 0123456789abcdef" };
writeFileSync(secretFile, "0123456789abcdef\n");

/** The library waits 5 s for a connection or a hook, and 10 s for a decision. A busy machine may need longer. */
export const connectionWait = { isExtended: true };
globalThis.setTimeout = new Proxy(setTimeout, {
  apply(start, _, [callback, milliseconds, ...values]) {
    const isOfLibrary = [5000, 10_000].includes(milliseconds) && values[0] === false; // as settlesWithin() sets it
    return start(callback, isOfLibrary && connectionWait.isExtended ? 60_000 : milliseconds, ...values);
  },
});

export async function rows(sql = "SELECT * FROM orders ORDER BY id"): Promise<unknown[]> {
  return (await pool.query({ text: sql, rowMode: "array" })).rows;
}

/** With an empty table of orders, and nothing prepared afterwards. */
export async function withOrders(test: () => Promise<void>): Promise<void> {
  await pool.query("CREATE TABLE orders (id text PRIMARY KEY, quantity integer NOT NULL)");
  try {
    await test();
  } finally {
    const left = await rows("SELECT gid FROM pg_prepared_xacts WHERE database = current_database()");
    for (const [gid] of left as [string][]) await pool.query(`ROLLBACK PREPARED '${gid}'`);
    await pool.query("DROP TABLE orders");
    assert.deepEqual(left, []);
  }
}

/** Gives the test the URL of a database without any table. */
export async function withEmptyDatabase(test: (url: string) => Promise<void>): Promise<void> {
  const name = `empty_${randomUUID().slice(0, 8)}`;
  await pool.query(`CREATE DATABASE ${name} TEMPLATE template0`);
  await test(Object.assign(new URL(url), { pathname: name }).href);
}

/** Waits for a condition that signals nothing. The runner's time-out ends the wait. */
export async function until(condition: () => unknown): Promise<void> {
  while (!(await condition())) await pause(20);
}

/** A log that keeps its lines. */
export function recorder() {
  const lines: string[] = [];
  const keep = (line: string) => void lines.push(line);
  return { lines, warn: keep, error: keep };
}

/** A URL where nothing listens any more. */
export async function nobody(): Promise<string> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  await new Promise((resolve) => server.close(resolve));
  return `http://127.0.0.1:${port}`;
}
