// Asks the database which prepared transactions are in the way of others.
const { outsideBranch } = require("../shared/context.cjs");
const { untraced } = require("../shared/tracing.cjs");

/**
 * Unless `isExact` is true, the xids are only prepared, and others may be in the way too.
 * @typedef {{ xids: string[], isExact: boolean }} Blockers
 */

/** @type {Blockers} */
const UNKNOWN = { xids: [], isExact: false };

/**
 * Returns a function that never rejects. Its callers share the open question, which so takes at most one connection for
 * decisions.
 * @param {() => Promise<Blockers | undefined>} query undefined: the database cannot tell
 * @returns {() => Promise<Blockers>}
 */
function sharedQuestion(query) {
  /** @type {Promise<Blockers> | undefined} */
  let open;
  const ask = async () => (await query().catch(() => undefined)) ?? UNKNOWN; // recovery logs the database's errors
  return () => (open ??= outsideBranch(() => untraced(ask)).finally(() => (open = undefined)));
}

exports.UNKNOWN = UNKNOWN;
exports.sharedQuestion = sharedQuestion;
