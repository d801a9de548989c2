// Services in JavaScript and TypeScript take part in Concordat's distributed transactions, and start them.
//
// The protocol is in the service's own database, as SQL functions that `concordat schema apply` makes. This package
// opens the service's own kind of transaction, runs the work in it, and prepares it. Stores for pg, Drizzle and Prisma
// are modules of their own.

export { Aborted, Client, NotBegun, OutcomeUnknown, TransactionError } from "./client.mjs";
export { Participants } from "./participants.mjs";
export { Refused } from "./protocol.mjs";
