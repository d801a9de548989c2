// Services in JavaScript and TypeScript take part in Concordat's distributed transactions, and start them.
//
// The protocol is in the service's own database, as SQL functions. This package opens the service's own kind of
// transaction, runs the work in it, and prepares it. Each store and each integration is a module of its own.
//
// The package is CommonJS, so that `import` and `require` give the same classes and the same AsyncLocalStorage.
const { Client } = require("./client/client.cjs");
const { CutError } = require("./client/cuts.cjs");
const { Groups } = require("./client/groups.cjs");
const { UnknownRecord, once } = require("./events/inbox.cjs");
const { publish } = require("./events/outbox.cjs");
const { Payload } = require("./events/payload.cjs");
const { wrapFetch } = require("./joining/joined_fetch.cjs");
const { Joining } = require("./joining/joining.cjs");
const { LockError } = require("./locks/lock.cjs");
const { Locks } = require("./locks/locks.cjs");
const { fence } = require("./participant/fence.cjs");
const { Participants } = require("./participants.cjs");
const { withRecovery } = require("./recovery/with_recovery.cjs");
const { installSchema, mysqlSchemaStatements, mysqlTableNames, schemaSql, tableNames } = require("./schema.cjs");
const {
  currentBranch,
  currentTransaction,
  currentXid,
  outsideBranch,
  outsideTransaction,
} = require("./shared/context.cjs");
const { Conflict, Refused, TryLater } = require("./shared/errors.cjs");
const {
  Aborted,
  AlreadyCommitted,
  NotBegun,
  OutcomeUnknown,
  SagaStopped,
  TransactionError,
} = require("./shared/outcomes.cjs");
const { ambient, withTransaction } = require("./shared/stores/ambient.cjs");

module.exports = {
  Aborted,
  AlreadyCommitted,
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
  Payload,
  Refused,
  SagaStopped,
  TransactionError,
  TryLater,
  UnknownRecord,
  ambient,
  currentBranch,
  currentTransaction,
  currentXid,
  fence,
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
