// Services in JavaScript and TypeScript take part in Concordat's distributed transactions, and start them.
//
// The protocol is in the service's own database, as SQL functions. This package opens the service's own kind of
// transaction, runs the work in it, and prepares it. Each store and each integration is a module of its own.
//
// The package is CommonJS, so that `import` and `require` give the same classes and the same AsyncLocalStorage.
const { ambient, withTransaction } = require("./ambient.cjs");
const { Client } = require("./client.cjs");
const { currentBranch, currentTransaction, currentXid, outsideBranch, outsideTransaction } = require("./context.cjs");
const { CutError } = require("./cuts.cjs");
const { Conflict, Refused, TryLater } = require("./errors.cjs");
const { once, publish } = require("./events.cjs");
const { Groups } = require("./groups.cjs");
const { wrapFetch } = require("./joined_fetch.cjs");
const { Joining } = require("./joining.cjs");
const { LockError } = require("./lock.cjs");
const { Locks } = require("./locks.cjs");
const { Aborted, NotBegun, OutcomeUnknown, SagaStopped, TransactionError } = require("./outcomes.cjs");
const { Participants } = require("./participants.cjs");
const { installSchema, mysqlSchemaStatements, mysqlTableNames, schemaSql, tableNames } = require("./schema.cjs");
const { withRecovery } = require("./with_recovery.cjs");

module.exports = {
  Aborted,
  Client,
  Conflict,
  CutError,
  Groups,
  Joining,
  LockError,
  Locks,
  NotBegun,
  OutcomeUnknown,
  Participants,
  Refused,
  SagaStopped,
  TransactionError,
  TryLater,
  ambient,
  currentBranch,
  currentTransaction,
  currentXid,
  installSchema,
  mysqlSchemaStatements,
  mysqlTableNames,
  once,
  outsideBranch,
  outsideTransaction,
  publish,
  schemaSql,
  tableNames,
  withRecovery,
  withTransaction,
  wrapFetch,
};
