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

class Aborted extends TransactionError {
  #conflict;

  /**
   * @param {string} xid
   * @param {string} reason
   * @param {boolean} [conflict]
   * @param {{ code?: string | undefined, details?: any }} [refusal]
   */
  constructor(xid, reason, conflict, { code, details } = {}) {
    super(xid, reason);
    this.code = code;
    Object.defineProperty(this, "details", { value: details }); // hidden from logs
    this.#conflict = conflict;
  }

  get isConflict() {
    return this.#conflict ?? false;
  }
}

class OutcomeUnknown extends TransactionError {}

class SagaStopped extends TransactionError {}

class AlreadyCommitted extends SagaStopped {}

class NotBegun extends TransactionError {}

// The content of a request can cause these answers, and a repetition would get them again.
const REQUEST_STATUSES = [400, 403, 413, 414, 422, 431];
const REQUEST_CODES = [
  "transaction-not-found",
  "participant-not-found",
  "already-decided",
  "registration-closed",
  "nothing-to-settle",
  "steps-differ",
  "lock-deadlock",
  "xid-closed",
  "already-exists",
];

/** The errors for which a consumer's record waits. @type {WeakSet<object>} */
const outages = new WeakSet();

/** @template {Error} E @param {E} error @param {boolean} waits */
function marked(error, waits) {
  if (waits) outages.add(error);
  else outages.delete(error);
  return error;
}

/**
 * Judges the coordinators' last answer. participant-sdk/contract/event-vectors.json has the table.
 * @param {{ status: number, body: { code?: string } }} answer its status is 0 if there was none
 */
const isOutage = ({ status, body: { code = "" } }) =>
  code === "forbidden" || !(REQUEST_STATUSES.includes(status) || REQUEST_CODES.includes(code));

/** @template {Error} E @param {Parameters<typeof isOutage>[0]} answer @param {E} error */
const markedBy = (answer, error) => marked(error, isOutage(answer));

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
exports.isOutage = isOutage;
exports.marked = marked;
exports.markedBy = markedBy;
exports.asksToWait = asksToWait;
