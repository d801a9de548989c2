// The secret by which a participant recognises coordinators. The file is read for each call, so it can be replaced.
const { createHash, readFile, timingSafeEqual } = require("../shared/builtins.cjs");
const { describe } = require("../shared/errors.cjs");

const REMEDY =
  "write the output of `concordat participant secret NAME --group-secret-file FILE` into a file, " +
  "and set secretFile to its path";
const NO_SECRET = `any client that reaches this service can commit and abort its branches: ${REMEDY}`;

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

/** @param {string | undefined} path @param {string} authorization the header */
async function isAuthorized(path, authorization) {
  if (path === undefined) return true;
  const secrets = await readSecrets(path);
  return secrets.map((secret) => timingSafeEqual(digest(`Bearer ${secret}`), digest(authorization))).includes(true);
}

exports.NO_SECRET = NO_SECRET;
exports.isAuthorized = isAuthorized;
exports.readSecrets = readSecrets;
exports.secretProblem = secretProblem;
