// A service that takes part: Express and Drizzle.
import { Participants, Refused } from "concordat-sdk";
import { DrizzleStore } from "concordat-sdk/drizzle";
import { eq, sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import { integer, pgTable, text } from "drizzle-orm/pg-core";
import express from "express";

const port = Number(process.env.PORT);
const orders = pgTable("orders", { id: text().primaryKey(), quantity: integer().notNull() });
// docs/operating/silent-machines.md explains these options, and those that DATABASE_URL needs for a failover.
const limits = { connectionTimeoutMillis: 5000, keepAlive: true, keepAliveInitialDelayMillis: 5000 };
const db = drizzle({ connection: { connectionString: process.env.DATABASE_URL!, max: 10, ...limits } });

const service = new Participants(new DrizzleStore(db), {
  coordinators: (process.env.CONCORDAT_COORDINATORS ?? "").split(",").filter(Boolean),
  url: process.env.CONCORDAT_URL ?? `http://127.0.0.1:${port}`,
  secretFile: process.env.CONCORDAT_SECRET_FILE,
  tokenFile: process.env.CONCORDAT_TOKEN_FILE,
  batches: true,
});

service.on("orders", async (tx, { order, quantity }: { order: string; quantity: number }) => {
  if (quantity < 1) throw new Refused("quantity must be positive");
  await tx.insert(orders).values({ id: order, quantity });
  return { order };
});

service.undo("orders", async (tx, _order, placed: { order: string }) => {
  await tx.delete(orders).where(eq(orders.id, placed.order));
});

const app = express();
app.use("/v1/branches", service.handler);
app.get("/readyz", async (_request, response) => {
  const problem = await service.problem();
  response.status(problem ? 503 : 200).send(problem ?? "ready");
});
service.start(); // before the migrations, which may wait for a prepared branch
await db.execute(sql`CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, quantity integer NOT NULL)`);
app.listen(port, "127.0.0.1");
process.once("SIGTERM", () => service.stop().then(() => process.exit()));
