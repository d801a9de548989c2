// The xids of the runs that follow a conflict: XID.2, XID.3 and so on.
const { XID } = require("../shared/outcomes.cjs");

/** @import { Status } from "../index.cjs" */

const NUMBER = /\.([2-9]|[1-9][0-9]{1,8})$/;
/** Takes an xid, and aborts at once. */
const BLOCKER = '{"protocol": "2pc", "mode": "interactive", "timeout": "1ms"}';

/** @param {string} xid @param {number} run */
const xidOfRun = (xid, run) => (run === 1 ? xid : `${xid}.${run}`);

/** The group keeps only the outcome of an old transaction, which has no branches then. @param {Status} status */
const isReasonForgotten = ({ answer, isConflict }) =>
  !isConflict && answer.reason === "participant_refused" && !answer.branches?.length;

/** Returns the xid of the run that may follow this one. @param {Status | undefined} status */
function nextXid(status) {
  if (!status || !(status.isConflict || isReasonForgotten(status))) return undefined;
  const xid = xidOfRun(status.xid.replace(NUMBER, ""), Number(NUMBER.exec(status.xid)?.[1] ?? 1) + 1);
  return XID.test(xid) ? xid : undefined;
}

exports.BLOCKER = BLOCKER;
exports.NUMBER = NUMBER;
exports.isReasonForgotten = isReasonForgotten;
exports.nextXid = nextXid;
exports.xidOfRun = xidOfRun;
