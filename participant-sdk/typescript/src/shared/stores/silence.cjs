// Gives up a database server that has vanished without closing its connections. Node.js cannot limit the time for which
// TCP repeats a packet, so the library's own statements have a time limit.
const { settlesWithin } = require("../waiting.cjs");

const LONGEST_STATEMENT = 10_000;

/** Rejects if the statement takes too long. Its effect is then unknown. @template T @param {Promise<T>} result */
async function inTime(result) {
  if (await settlesWithin(result, LONGEST_STATEMENT)) return result;
  throw new Error("the database did not answer in time");
}

exports.LONGEST_STATEMENT = LONGEST_STATEMENT;
exports.inTime = inTime;
