// Finds misspelled options, which no compiler finds in JavaScript or in a configuration file. Other unknown names
// pass, because applications share one object between the library and their own code.
const { warnOnce } = require("./warnings.cjs");

/** @import { Log } from "../index.cjs" */

const ACCESS = ["token", "tokenFile", "tls"];
const ONCE = ["logAppendTime", "keepDays", "strict", "log"];
const NAMES = {
  service: [
    ...ACCESS,
    ...["coordinators", "groups", "url", "instanceUrl", "secretFile", "strict", "json", "log", "decisions"],
    ...["maxPrepares", "maxQueued", "batches", "grace", "stopTimeout", "preparedTransactions", "ignoredTables"],
    ...["metadata", "settings"],
  ],
  client: [...ACCESS, "strict", "deadline", "reserveRetryXids", "requireOutside", "json"],
  locks: [...ACCESS, "deadline", "owner", "ttl", "delay", "metadata", "under"],
  reservation: ["payload", "releaseWhenBegun"],
  endpoint: ["isolation", "independent", "required", "route"],
  transaction: ["isolation", "timeout", "metadata", "name"],
  saga: ["timeout", "metadata", "signal"],
  event: ["id", "key", "type", "headers", "strict", "maxPayloadBytes", "json", "log"],
  once: ONCE,
  consumer: [...ONCE, "name", "maxAttempts", "fromBeginning", "partitionsConsumedConcurrently", "idOf", "batchRecords"],
};

/**
 * The values that ask for a protection of data. With another value, a similar name may be the application's own.
 * @type {Record<string, (value: any) => boolean>}
 */
const PROTECTS = {
  isolation: (value) => typeof value === "string" && /serializable|repeatable/i.test(value),
  required: (value) => value === true,
  releaseWhenBegun: (value) => value === true,
  logAppendTime: (value) => value === true,
  keepDays: (value) => value > 8,
  idOf: (value) => typeof value === "function",
};

/** Removes case, separators, and endings that other libraries give to such options. @param {string} name */
const stemOf = (name) => name.toLowerCase().replace(/[_-]|(?<=.{4})(ms|seconds|level|mode|path|file)$/g, "");

/** Allows one letter that is added, missing, wrong, or swapped with the next. @param {string} a @param {string} b */
function isSimilar(a, b) {
  if (a === b || Math.max(a.length, b.length) < 4) return a === b;
  let at = 0;
  while (a[at] === b[at]) at += 1;
  const [x, y] = [a.slice(at), b.slice(at)];
  return x.slice(1) === y || x === y.slice(1) || x.slice(1) === y.slice(1) || `${x[1]}${x[0]}${x.slice(2)}` === y;
}

/** @param {keyof typeof NAMES} kind @param {object | undefined} options @param {Log} [log] */
function checkSpelling(kind, options, log) {
  const [known, given, to] = [NAMES[kind], Object.keys(options ?? {}), log ?? console];
  for (const name of given.filter((one) => !known.includes(one))) {
    const meant = known.findLast((one) => isSimilar(stemOf(name), stemOf(one)));
    if (!meant || given.includes(meant)) continue;
    if (PROTECTS[meant]?.(Object(options)[name]))
      throw new TypeError(`the option \`${name}\` is unknown: rename it to \`${meant}\``);
    warnOnce(to, to, `the option \`${name}\` is ignored: did you mean \`${meant}\`?`);
  }
}

/** Programs may still pass these switches, but not as false. @param {object | undefined} options */
function checkSwitches(options) {
  for (const name of ["strict", "requireOutside"])
    if (Object(options)[name] === false)
      throw new TypeError(
        `${name} cannot be turned off: put work that must survive an abort into outsideTransaction()`,
      );
}

exports.checkSpelling = checkSpelling;
exports.checkSwitches = checkSwitches;
