// The errors that a function raises to say no, and the one-line text of any error.

const CONFLICT_MARK = "retryable: ";

/** @typedef {ErrorOptions & { code?: string | undefined, details?: unknown }} RefusalOptions */

class Refused extends Error {
  name = "Refused";
  /** @type {string | undefined} */
  code;
  /** @type {any} */
  details;

  /** @param {string} [reason] @param {RefusalOptions} [options] */
  constructor(reason, options) {
    super(reason, options);
    const hidden = (/** @type {unknown} */ value) => ({ value, enumerable: false }); // from logs
    Object.defineProperties(this, { code: hidden(options?.code), details: hidden(options?.details) });
  }
}

class Conflict extends Refused {
  name = "Conflict";

  /** @param {string} [reason] @param {RefusalOptions} [options] */
  constructor(reason = "another transaction was in the way", options) {
    super(reason, options);
  }
}

class TryLater extends Error {
  name = "TryLater";

  constructor(milliseconds = 1000, reason = "the service asks for a later call") {
    super(reason);
    if (!Number.isFinite(milliseconds) || milliseconds < 0)
      throw new TypeError(`TryLater takes a number of milliseconds, not ${JSON.stringify(milliseconds)}`);
    this.milliseconds = Math.ceil(milliseconds);
  }
}

/** The library got no connection to the database, so it has sent nothing. */
class Unavailable extends Error {}

/** @param {string} kind */
const otherDatabase = (kind) =>
  `the database is ${kind}, but this library needs PostgreSQL, MySQL or MariaDB: give the store such a URL`;

/** @param {unknown} text */
const linesOf = (text) =>
  String(text)
    .replaceAll("\0", "")
    .split("\n")
    .map((line) => line.trim())
    .filter(Boolean);

/** Returns the first line that is not empty. @param {unknown} text */
const firstLine = (text) => linesOf(text)[0] ?? "";

/** Describes the issues that a schema has found. @param {readonly any[]} issues */
const describeIssues = (issues) =>
  issues
    .slice(0, 5)
    .map((issue) => {
      const path = [...(issue?.path ?? [])].map((part) => String(part?.key ?? part)).join(".");
      return `${path && `${path}: `}${firstLine(issue?.message)}`;
    })
    .join("; ");

/** @param {any} error */
function messageOf(error) {
  if (Array.isArray(error.issues)) return describeIssues(error.issues);
  // Prisma quotes the caller's source first, and says what is wrong at the end.
  if (String(error.name).startsWith("PrismaClient")) return linesOf(error.message).at(-1);
  return firstLine(error.message) || error.code;
}

/**
 * Describes any thrown value in one line. It does not use `instanceof Error`, which fails in Jest's sandbox.
 * @param {any} error
 * @returns {string}
 */
function describe(error) {
  if (typeof error?.message !== "string") return firstLine(error) || "an error without a message";
  const message = messageOf(error);
  const text = [error.name !== "Error" && error.name, message].filter(Boolean).join(": ") || "Error";
  const cause = typeof error.cause?.message === "string" && messageOf(error.cause);
  return cause && !text.includes(cause) ? `${text}: ${cause}` : text;
}

exports.CONFLICT_MARK = CONFLICT_MARK;
exports.Conflict = Conflict;
exports.Refused = Refused;
exports.TryLater = TryLater;
exports.Unavailable = Unavailable;
exports.describe = describe;
exports.describeIssues = describeIssues;
exports.firstLine = firstLine;
exports.otherDatabase = otherDatabase;
