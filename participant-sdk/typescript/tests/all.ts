// All tests run in one process, because loading the ORMs takes longer than the tests do.
import { readdirSync } from "node:fs";
import { describe, test } from "node:test";
import { pool } from "./database.js";

const WITHOUT_DATABASE = ["client", "node", "outages", "places", "public_names", "statements"];
const WITH_NODE = ["node", "options", "stop"];

function reasonToSkip(file: string): string | false {
  const name = file.replace(".test.js", "");
  if (!process.env.DATABASE_URL && !WITHOUT_DATABASE.includes(name))
    return "set DATABASE_URL to a PostgreSQL database with Concordat's schema";
  return !process.env.CONCORDATD && WITH_NODE.includes(name) && "set CONCORDATD to the path of a built concordatd";
}

const files = readdirSync(import.meta.dirname).filter((name) => name.endsWith(".test.js"));
for (const file of files) {
  const skip = reasonToSkip(file);
  if (skip) await test(file, { skip });
  else await describe(file, async () => void (await import(`./${file}`)));
}
await pool.end();
