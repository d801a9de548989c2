// Gives up a database server that has vanished without closing its connections. Node.js cannot limit the time for which
// TCP repeats a packet, so the library's own statements have a time limit.
const { settlesWithin } = require("../waiting.cjs");

const LONGEST_STATEMENT = 10_000;
const LONGEST_SLOW_STATEMENT = 60_000;

let slowTasks = 0;

/**
 * Runs a task whose statements may be slow on large tables. All statements that begin meanwhile get the longer limit.
 * @template T
 * @param {() => Promise<T>} task
 */
async function allowSlow(task) {
  slowTasks += 1;
  try {
    return await task();
  } finally {
    slowTasks -= 1;
  }
}

/** A statement was given up. Its effect is unknown. */
class Unanswered extends Error {}

/** Rejects with Unanswered if the statement takes too long. @template T @param {Promise<T>} result */
async function inTime(result) {
  if (await settlesWithin(result, slowTasks > 0 ? LONGEST_SLOW_STATEMENT : LONGEST_STATEMENT)) return result;
  throw new Unanswered("the database did not answer in time");
}

exports.LONGEST_STATEMENT = LONGEST_STATEMENT;
exports.Unanswered = Unanswered;
exports.allowSlow = allowSlow;
exports.inTime = inTime;
