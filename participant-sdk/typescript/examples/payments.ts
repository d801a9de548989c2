// A reservation that sets money aside: pg and the server of Node.js.
import { createServer } from "node:http";
import { Participants, Refused } from "concordat-sdk";
import { PgStore } from "concordat-sdk/pg";
import { Pool } from "pg";

const port = Number(process.env.PORT);
const pool = new Pool({ connectionString: process.env.DATABASE_URL, max: 10 });
const service = new Participants(new PgStore(pool), {
  coordinators: process.env.CONCORDAT_COORDINATORS!.split(","),
  url: `http://127.0.0.1:${port}`,
  secretFile: process.env.CONCORDAT_SECRET_FILE,
});

service.reservation<{ name: string; amount: number }>("payments", {
  async reserve(client, { name, amount }) {
    const sql = "UPDATE wallet SET held = held + $2 WHERE name = $1 AND balance - held >= $2";
    if ((await client.query(sql, [name, amount])).rowCount === 0) throw new Refused("out of money");
  },
  async confirm(client, { name, amount }) {
    await client.query("UPDATE wallet SET balance = balance - $2, held = held - $2 WHERE name = $1", [name, amount]);
  },
  async release(client, { name, amount }) {
    await client.query("UPDATE wallet SET held = held - $2 WHERE name = $1", [name, amount]);
  },
});

service.start();
await pool.query("CREATE TABLE IF NOT EXISTS wallet (name text PRIMARY KEY, balance bigint, held bigint)");
createServer(service.handler).listen(port, "127.0.0.1");
process.once("SIGTERM", () => service.stop().then(() => process.exit()));
