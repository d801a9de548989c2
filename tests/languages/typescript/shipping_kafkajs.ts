// The consumer of the manual of 0.6.0, which keeps the adapter for KafkaJS tested.
import { Consumer } from "concordat-sdk/kafkajs";
import { PgStore } from "concordat-sdk/pg";
import { Kafka } from "kafkajs";
import { Pool } from "pg";

const pool = new Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 5000 });
const kafka = new Kafka({ brokers: process.env.KAFKA_BROKERS!.split(",") });
const groupId = process.env.CONSUMER ?? "shipping";
const consumer = new Consumer(new PgStore(pool), kafka, { groupId, sessionTimeout: 10_000 });

process.once("SIGTERM", () => consumer.stop());
await consumer.run(["outbox.event.order"], async (client, { message }) => {
  const { order } = JSON.parse(String(message.value));
  if (typeof order !== "string") throw new TypeError("the order is no text");
  await client.query("INSERT INTO shipment (order_id) VALUES ($1)", [order]);
});
await pool.end();
