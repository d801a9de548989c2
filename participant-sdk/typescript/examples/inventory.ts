// Keeps stock, as the inventory-service in C++ does: pg and the server of Node.js.
import { createServer } from "node:http";
import { Participants, Refused } from "concordat-sdk";
import { PgStore } from "concordat-sdk/pg";
import { Pool } from "pg";

interface Goods {
  sku: string;
  quantity: number;
}

const port = Number(process.env.PORT);
// docs/operating/silent-machines.md explains these options, and those that DATABASE_URL needs for a failover.
const limits = { connectionTimeoutMillis: 5000, keepAlive: true, keepAliveInitialDelayMillis: 5000 };
const pool = new Pool({ connectionString: process.env.DATABASE_URL!, max: 16, ...limits });
await pool.query(
  "CREATE TABLE IF NOT EXISTS stock (sku text PRIMARY KEY, quantity bigint NOT NULL CHECK (quantity >= 0))",
);
const service = new Participants(new PgStore(pool), {
  coordinators: (process.env.CONCORDAT_COORDINATORS ?? "").split(",").filter(Boolean),
  url: process.env.CONCORDAT_URL ?? `http://127.0.0.1:${port}`,
  secretFile: process.env.CONCORDAT_SECRET_FILE,
  tokenFile: process.env.CONCORDAT_TOKEN_FILE,
  batches: true,
});

service.on("inventory", async (client, { sku, quantity }: Goods) => {
  const taken = await client.query("UPDATE stock SET quantity = quantity - $2 WHERE sku = $1 AND quantity >= $2", [
    sku,
    quantity,
  ]);
  if (taken.rowCount === 0) throw new Refused("out of stock");
});

service.undo("inventory", async (client, { sku, quantity }: Goods) => {
  await client.query("UPDATE stock SET quantity = quantity + $2 WHERE sku = $1", [sku, quantity]);
});

service.start();
createServer(service.handler).listen(port, "127.0.0.1");
