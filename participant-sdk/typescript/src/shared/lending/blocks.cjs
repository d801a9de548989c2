// Marks the callbacks of transactions. A driver cannot tell a transaction inside another from one that runs beside it.
const { currentContext, within } = require("../context.cjs");

/** @import { Lender } from "./lender.cjs" */
/** @import { Loan } from "./loan.cjs" */

/**
 * @typedef {object} Block a call of an ORM's method for transactions
 * @property {Block} [outer]
 * @property {Lender | undefined} [lender] serves its first request to the pool, also outside a part
 * @property {Loan} [loan] the connection that it has got
 * @property {boolean} [hasNoCallback] the code in its transaction does not run inside the call
 * @property {boolean} [adopts] statements on the handle of the work belong to its transaction
 */

/** @template T @param {Omit<Block, "outer" | "loan">} block @param {() => T} task */
function inBlock(block, task) {
  const context = currentContext();
  return within({ ...context, block: context?.block ? { ...block, outer: context.block } : block }, task);
}

/** Marks the calls of a method that work makes. @param {any} owner @param {string} method */
function markBlocks(owner, method) {
  const original = owner[method];
  if (original.marksBlocks) return;
  /** @this {unknown} @param {unknown[]} args */
  function marking(...args) {
    const context = currentContext();
    const isMarked = context?.block?.lender && !context.block.loan;
    return !context?.work || isMarked ? original.apply(this, args) : inBlock({}, () => original.apply(this, args));
  }
  owner[method] = Object.assign(marking, { marksBlocks: true });
}

/** Returns the open transactions whose callbacks enclose the running code, the innermost first. @param {Loan} loan */
function enclosingOf(loan) {
  const found = [];
  for (let block = currentContext()?.block; block; block = block.outer)
    if (block.loan?.inner && block.loan !== loan && block.loan.lender === loan.lender) found.push(block.loan.inner);
  return found;
}

/**
 * Runs statements of the library, which belong to the transaction around the running code.
 * @template T
 * @param {"plain" | "locking"} library "locking": they lock a row, although their text does not show it
 * @param {() => T} task
 */
const asLibrary = (library, task) => within({ ...currentContext(), library }, task);

exports.asLibrary = asLibrary;
exports.enclosingOf = enclosingOf;
exports.inBlock = inBlock;
exports.markBlocks = markBlocks;
