// A consumer that ships each order once: @platformatic/kafka and pg.
import { Consumer } from "concordat-sdk/kafka";
import { PgStore } from "concordat-sdk/pg";
import { Pool } from "pg";

// docs/operating/silent-machines.md explains these options, and those that DATABASE_URL needs for a failover.
const limits = { connectionTimeoutMillis: 5000, keepAlive: true, keepAliveInitialDelayMillis: 5000 };
const pool = new Pool({ connectionString: process.env.DATABASE_URL, ...limits });
const consumer = new Consumer(new PgStore(pool), {
  bootstrapBrokers: process.env.KAFKA_BROKERS!.split(","),
  clientId: "shipping",
  groupId: process.env.CONSUMER ?? "shipping",
  fromBeginning: process.env.START !== "latest",
  maxAttempts: Number(process.env.MAX_ATTEMPTS) || undefined,
  batchRecords: Number(process.env.BATCH_RECORDS) || undefined,
  sessionTimeout: 10_000,
});

process.once("SIGTERM", () => consumer.stop());
await consumer.run(["outbox.event.order"], async (client, record) => {
  const { order } = JSON.parse(String(record.value));
  if (typeof order !== "string") throw new TypeError("the order is no text");
  await client.query("INSERT INTO shipment (order_id) VALUES ($1)", [order]);
});
await pool.end();
