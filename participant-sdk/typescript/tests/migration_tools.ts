// The settings of docs/sdk/typescript.md for Prisma and drizzle-kit.
// The compiler checks them. applications.test.ts runs TypeORM and Knex.
import { tableNames } from "concordat-sdk";
import { pgSequence } from "drizzle-orm/pg-core";
import { defineConfig } from "prisma/config";

export default defineConfig({
  datasource: { url: process.env.DATABASE_URL! },
  experimental: { externalTables: true },
  tables: { external: tableNames() },
});

export const concordatOutboxId = pgSequence("concordat_outbox_id_seq");
export const concordatOutboxDeadId = pgSequence("concordat_outbox_dead_id_seq");
