// A bank that transfers money to another in a joined transaction: Express and pg.
import { Aborted, Participants, Refused, ambient, wrapFetch } from "concordat-sdk";
import { PgStore } from "concordat-sdk/pg";
import express, { type ErrorRequestHandler, type Request, type Response } from "express";
import { Pool } from "pg";

const port = Number(process.env.PORT);
const pool = new Pool({ connectionString: process.env.DATABASE_URL, max: 10 });
const store = new PgStore(pool);
const db = ambient(store, pool); // its queries run in the current transaction
const service = new Participants(store, {
  coordinators: process.env.CONCORDAT_COORDINATORS!.split(","),
  url: `http://127.0.0.1:${port}`,
  secretFile: process.env.CONCORDAT_SECRET_FILE,
});
const joining = service.joining(process.env.SERVICE_NAME!);
const joinedFetch = wrapFetch(fetch);

async function book(account: string, amount: number) {
  const sql = "UPDATE account SET balance = balance + $2 WHERE name = $1 AND balance + $2 >= 0";
  if ((await db.query(sql, [account, amount])).rowCount === 0) throw new Refused("no such account, or out of money");
}

// The callee.
async function credit({ body }: Request, response: Response) {
  await book(body.to, body.amount);
  response.send("credited");
}

// The caller. A credit that fails has no receipt, which aborts the transaction.
async function transfer({ body }: Request, response: Response) {
  await joining.transaction(async () => {
    const headers = { "Content-Type": "application/json" };
    await joinedFetch(`${process.env.SERVICE_PARTNER}/credit`, { method: "POST", headers, body: JSON.stringify(body) });
    await book(body.from, -body.amount);
  });
  response.send("transferred");
}

const reject: ErrorRequestHandler = (error, _request, response, next) =>
  error instanceof Aborted || error instanceof Refused ? void response.status(409).send(error.message) : next(error);

const app = express();
app.use("/v1/branches", service.handler);
app.use(joining.forward); // passes a repeated call on to the replica that has its part
app.use(express.json());
app.post("/credit", joining.endpoint(credit, { required: true }));
app.use(joining.rejectOthers); // routes that do not join follow here
app.post("/transfer", (request, response, next) => void transfer(request, response).catch(next)); // for Express 4
app.use(reject);

service.start();
await pool.query("CREATE TABLE IF NOT EXISTS account (name text PRIMARY KEY, balance bigint)");
const server = app.listen(port, "127.0.0.1");
process.once("SIGTERM", () => service.stop().then(() => server.close(() => process.exit())));
