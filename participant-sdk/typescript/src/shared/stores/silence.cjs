// Gives up a database server that has vanished without closing its connections. Node.js cannot limit the time for which
// TCP repeats a packet, so the library's own statements have a time limit.
const { AsyncLocalStorage } = require("../builtins.cjs");
const { settlesWithin, unlessAborted } = require("../waiting.cjs");

const LONGEST_STATEMENT = 10_000;
const LONGEST_SLOW_STATEMENT = 60_000;

/** @type {import("node:async_hooks").AsyncLocalStorage<AbortSignal>} */
const slowTask = new AsyncLocalStorage();
let slowTasks = 0;

/**
 * Runs a task whose statements may be slow on large tables. Only its own statements get the longer limit.
 * @template T
 * @param {() => Promise<T>} task
 * @param {AbortSignal} signal gives its statements up
 */
async function allowSlow(task, signal) {
  slowTasks += 1;
  try {
    return await slowTask.run(signal, task);
  } finally {
    slowTasks -= 1;
    if (slowTasks === 0) slowTask.disable(); // an enabled storage slows every promise
  }
}

/** A statement was given up. Its effect is unknown. */
class Unanswered extends Error {}

/** Rejects with Unanswered if the statement takes too long. @template T @param {Promise<T>} result */
async function inTime(result) {
  const signal = slowTask.getStore();
  const isSettled = signal
    ? (await settlesWithin(unlessAborted(result, signal), LONGEST_SLOW_STATEMENT)) && !signal.aborted
    : await settlesWithin(result, LONGEST_STATEMENT);
  if (isSettled) return result;
  throw new Unanswered("the database did not answer in time");
}

exports.LONGEST_STATEMENT = LONGEST_STATEMENT;
exports.Unanswered = Unanswered;
exports.allowSlow = allowSlow;
exports.inTime = inTime;
