// The floor of TypeScript: pg and the server of Node.js, without the library. It is unsafe, and serves only ../run.py.
const { createServer } = require("node:http");
const { text } = require("node:stream/consumers");
const { Pool } = require("pg");

const TAKE = "UPDATE stock SET quantity = quantity - $2 WHERE sku = $1 AND quantity >= $2";
const OFFER = { "concordat-batch": "requests", "concordat-batch-prepares": "1" };
const pool = new Pool({ connectionString: process.env.DATABASE_URL, max: 16 });

async function answer({ path, body }) {
  const [xid, branch, operation] = path.split("/").slice(-3);
  if (operation === "commit") {
    await pool.query(`COMMIT PREPARED '${xid}:${branch}'`);
    return { status: 200, outcome: "committed" };
  }
  const [{ sku, quantity }, client] = [JSON.parse(body).payload, await pool.connect()];
  await client.query("BEGIN");
  await client.query(TAKE, [sku, quantity]);
  await client.query(`PREPARE TRANSACTION '${xid}:${branch}'`);
  client.release();
  return { status: 200, vote: "yes" };
}

createServer(async (request, response) => {
  const [path, body] = [request.url, await text(request)];
  let reply = {};
  if (path.endsWith("/batch")) reply = { answers: await Promise.all(JSON.parse(body).requests.map(answer)) };
  else if (request.method === "POST") reply = await answer({ path, body });
  response.writeHead(200, OFFER).end(JSON.stringify(reply));
}).listen(Number(process.env.PORT), "127.0.0.1");
