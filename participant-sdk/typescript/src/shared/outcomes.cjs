// The errors by which a caller learns that its transaction has not committed, or may not have.
const { TryLater } = require("./errors.cjs");

const XID = /^[A-Za-z0-9._-]{1,64}$/;

class TransactionError extends Error {
  /** @param {string} xid @param {string} reason */
  constructor(xid, reason) {
    super(reason);
    this.name = new.target.name;
    this.xid = xid;
  }
}

/** Nodes before 0.5.0 mark a conflict only in the text, after the participant's name. @param {string} detail */
const hasConflictMark = (detail) => /^[^:]*: retryable: /.test(detail);

class Aborted extends TransactionError {
  #conflict;

  /** @param {string} xid @param {string} reason @param {boolean} [conflict] */
  constructor(xid, reason, conflict) {
    super(xid, reason);
    this.#conflict = conflict;
  }

  get isConflict() {
    return this.#conflict ?? hasConflictMark(this.message);
  }
}

class OutcomeUnknown extends TransactionError {}

class SagaStopped extends TransactionError {}

class AlreadyCommitted extends SagaStopped {}

class NotBegun extends TransactionError {}

/** @type {WeakSet<object>} */
const outages = new WeakSet();

/**
 * Returns NotBegun. It counts as an outage unless a node has found fault with the request, and would do so again.
 * @param {number} status of the last answer, or 0
 * @param {string} xid
 * @param {string} reason
 */
function notBegunAfter(status, xid, reason) {
  const error = new NotBegun(xid, reason);
  if (!status || status >= 500 || [408, 425, 429].includes(status)) outages.add(error);
  return error;
}

/** Also looks at the causes, because a handler may wrap the error. @param {any} error @returns {boolean} */
const asksToWait = (error, depth = 10) =>
  depth > 0 &&
  (outages.has(error) ||
    error instanceof OutcomeUnknown ||
    error instanceof TryLater ||
    asksToWait(error?.cause, depth - 1));

/** @param {string} xid */
function checkXid(xid) {
  // The pattern alone would accept undefined, as a text.
  if (typeof xid !== "string" || !XID.test(xid))
    throw new NotBegun(xid, `the xid ${JSON.stringify(xid)} does not match [A-Za-z0-9._-]{1,64}`);
}

exports.Aborted = Aborted;
exports.AlreadyCommitted = AlreadyCommitted;
exports.NotBegun = NotBegun;
exports.OutcomeUnknown = OutcomeUnknown;
exports.SagaStopped = SagaStopped;
exports.TransactionError = TransactionError;
exports.XID = XID;
exports.checkXid = checkXid;
exports.hasConflictMark = hasConflictMark;
exports.notBegunAfter = notBegunAfter;
exports.asksToWait = asksToWait;
