// The secret by which a participant recognises coordinators: that of the file, or without a file those that the cluster
// has drawn. The file is read for each call, so it can be replaced.
const { createHash, readFile, timingSafeEqual } = require("../shared/builtins.cjs");
const { describe } = require("../shared/errors.cjs");
const { reply } = require("./routes.cjs");

/** @import { IncomingHttpHeaders } from "node:http" */

const REMEDY =
  "write the output of `concordat participant secret NAME --group-secret-file FILE` into a file, " +
  "and set secretFile to its path. The nodes need FILE as participants.secret_file";
const DOES_NOT_REGISTER = `the service does not register itself, so it needs secretFile: ${REMEDY}`;
const HEADER = "concordat-secret";

/** @param {string} text */
const digest = (text) => createHash("sha256").update(text).digest();

/** @param {string} path */
async function readSecrets(path) {
  if (path === "") throw new Error(`secretFile is an empty path: ${REMEDY}`);
  const text = await readFile(path, "utf8").catch((error) => {
    throw new Error(`the secret file cannot be read: ${describe(error)}`);
  });
  return text.split(/\s+/).filter(Boolean);
}

/** @param {string | undefined} path @returns {Promise<string | undefined>} */
async function secretProblem(path) {
  if (path === undefined) return undefined;
  const problemOf = (/** @type {string[]} */ secrets) => (secrets[0] ? undefined : `${path} is empty: ${REMEDY}`);
  return readSecrets(path).then(problemOf, describe);
}

/** @param {string[]} accepted @param {unknown} header */
function compare(accepted, header = "") {
  const shown = digest(String(header));
  const matches = accepted.map((secret) => timingSafeEqual(digest(secret), shown));
  return matches.includes(true) ? undefined : reply(401, "the secret is missing or wrong");
}

/**
 * Returns the rejection of a call, or undefined if it may go on. Throws if the file cannot be read.
 * @param {string} path
 * @param {IncomingHttpHeaders} headers
 */
async function checkFile(path, headers) {
  const accepted = (await readSecrets(path)).map((secret) => `Bearer ${secret}`);
  return compare(accepted, headers.authorization);
}

/** Does the same for the secrets of the registrations. @param {string[]} secrets @param {IncomingHttpHeaders} headers */
function checkDrawn(secrets, headers) {
  if (secrets.length > 0) return compare(secrets, headers[HEADER]);
  return reply(503, "the service has no secret from its cluster yet, and no secretFile", { retry_after_ms: 250 });
}

/** Handlers get the headers of their call, and may log them. @param {IncomingHttpHeaders} headers */
const withoutSecret = (headers) => Object.fromEntries(Object.entries(headers).filter(([name]) => name !== HEADER));

exports.DOES_NOT_REGISTER = DOES_NOT_REGISTER;
exports.REMEDY = REMEDY;
exports.checkDrawn = checkDrawn;
exports.checkFile = checkFile;
exports.readSecrets = readSecrets;
exports.secretProblem = secretProblem;
exports.withoutSecret = withoutSecret;
