// Starts a transaction: node checkout.js XID SKU QUANTITY
import { Aborted, Client, OutcomeUnknown } from "concordat-sdk";

const transactions = new Client(process.env.CONCORDAT_COORDINATORS!.split(","));
const [xid, sku, quantity] = process.argv.slice(2) as [string, string, string];
try {
  await transactions.submit(xid, {
    branches: [
      { participant: "orders", payload: { order: xid, quantity: Number(quantity) } },
      { participant: "inventory", payload: { sku, quantity: Number(quantity) } },
    ],
  });
  console.log("committed");
} catch (error) {
  if (!(error instanceof Aborted || error instanceof OutcomeUnknown)) throw error;
  console.log(`${error instanceof Aborted ? "aborted" : "unknown"}: ${error.message}`);
  process.exitCode = error instanceof Aborted ? 1 : 2; // after "unknown" the same call may be made again
}
