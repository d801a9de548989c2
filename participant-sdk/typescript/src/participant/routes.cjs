// Reads the HTTP calls of coordinators and of other participants.
const { Refused } = require("../shared/errors.cjs");
const { hasBigInt, mayBeRounded, mayHaveLongInteger, parseExactly } = require("../shared/integers.cjs");
const { isObject } = require("../shared/json.cjs");

/** @import { Json, Reply } from "../index.cjs" */
/** @import { IncomingHttpHeaders } from "node:http" */

/**
 * A branch, and what is to be done with it.
 * @typedef {object} Call
 * @property {string} operation
 * @property {string} xid
 * @property {number} branch
 * @property {Record<string, any>} body
 * @property {any} payload as the application's JSON mapper has read it
 * @property {"exact" | "rounded" | undefined} [longIntegers] set if the payload may have integers beyond a number
 * @property {IncomingHttpHeaders} headers
 * @property {string | undefined} [role] under which a test runs the function
 */

const ORDERS = ["prepare", "commit", "abort", "commit-one-phase", "learn", "seal", "pre-commit"];
const BALLOTS = ["ballots/promise", "ballots/accept"];
const OF_BRANCH = [...ORDERS, ...BALLOTS]; // and "status", whose path ends with the branch
const OF_SERVICE = new Map([
  ["facts", "GET"],
  ["batch", "POST"],
]);
/**
 * The only routes that need no secret, which other participants do not know. They show the transaction's capability,
 * which the database compares.
 */
const OF_PEERS = ["status", ...BALLOTS];
const ROUTE = new RegExp(`/([A-Za-z0-9._-]{1,64})/(0|[1-9][0-9]{0,4})(?:/(${OF_BRANCH.join("|")}))?$`);
const SERVICE_ROUTE = /(?:^|\/branches)\/([a-z]+)$/;
const LONGEST_BODY = 1 << 20;

/** @param {number} status @param {string} reason @param {object} [more] @returns {Reply} */
const reply = (status, reason, more) => ({ status, body: JSON.stringify({ status, ...more, reason }) });

/** The prepare goes on, and its repetition gets the vote. */
const STILL_PREPARING = reply(503, "still running", { retry_after_ms: 0 });

/** The work of a joined branch has run in its request, so its prepare only asks for the vote. @param {Call} call */
const isVote = ({ operation, body }) => operation === "prepare" && body.joined === true;

/** @param {Call} call */
const isWork = (call) => (call.operation === "prepare" && !isVote(call)) || call.operation === "commit-one-phase";

/**
 * Returns the name of a request's route, or undefined. The application may have removed the prefix of the path.
 * @param {string} method
 * @param {string} target
 */
function routeOf(method, target) {
  const [path = ""] = target.split("?");
  const [isOfBranch, , , operation = "status"] = ROUTE.exec(path) ?? [];
  if (isOfBranch) return operation;
  const [, name = ""] = SERVICE_ROUTE.exec(path) ?? [];
  return OF_SERVICE.get(name) === method ? name : undefined;
}

/**
 * @param {string} method
 * @param {string} path
 * @returns {{ operation: string, xid: string, branch: number, isOrder: boolean } | Reply} a Reply is a rejection
 */
function readRoute(method, path) {
  const [found, xid = "", branch, operation = "status"] = ROUTE.exec(path.split("?")[0] ?? "") ?? [];
  if (!found || Number(branch) > 65535) return reply(404, "no such path");
  if (method !== (operation === "status" ? "GET" : "POST")) return reply(405, "another method is needed");
  const isOrder = ORDERS.includes(operation);
  return { operation: operation.replace("ballots/", ""), xid, branch: Number(branch), isOrder };
}

/**
 * Reads the body of a call. Returns undefined if it is no JSON object, or lacks what this order needs.
 * @param {any} content text, bytes, or what a framework has parsed
 * @param {string | undefined} order
 * @param {Json} [json] the application's mapper
 * @returns {Pick<Call, "body" | "payload" | "longIntegers"> | undefined}
 */
function readBody(content, order, json) {
  try {
    const isRaw = typeof content === "string" || ArrayBuffer.isView(content);
    const text = isRaw ? Buffer.from(/** @type {any} */ (content)).toString() || "{}" : undefined;
    const body = text === undefined ? (content ?? {}) : JSON.parse(text);
    if (!isObject(body) || (order && (body.operation !== order || !Number.isInteger(body.epoch)))) return undefined;
    if (!json && text && mayHaveLongInteger(text))
      return { body, payload: parseExactly(text).payload ?? null, longIntegers: "exact" };
    const payload = (json ? json.parse(text ?? JSON.stringify(body)) : body).payload ?? null;
    return { body, payload, longIntegers: !isRaw && mayBeRounded(body.payload) ? "rounded" : undefined };
  } catch {
    return undefined;
  }
}

/**
 * Throws Refused if a function would get a rounded integer, or a BigInt that no schema has asked for.
 * @param {Call} call
 * @param {unknown} schema
 */
function checkIntegers({ longIntegers, payload }, schema) {
  if (longIntegers === "rounded")
    throw new Refused("invalid payload: a body parser has rounded an integer: pass the raw body, or send a string");
  if (longIntegers && !schema && hasBigInt(payload))
    throw new Refused("invalid payload: a number would round an integer: use a schema with a BigInt, or send a string");
}

/**
 * Returns undefined if the body is too long, or the caller has gone.
 * @param {AsyncIterable<Uint8Array> | Uint8Array[]} stream
 */
async function readStream(stream) {
  const parts = [];
  let size = 0;
  try {
    for await (const part of stream) {
      size += part.length;
      if (size <= LONGEST_BODY) parts.push(part);
    }
  } catch {
    return undefined;
  }
  return size > LONGEST_BODY ? undefined : Buffer.concat(parts);
}

exports.OF_BRANCH = OF_BRANCH;
exports.OF_PEERS = OF_PEERS;
exports.OF_SERVICE = OF_SERVICE;
exports.STILL_PREPARING = STILL_PREPARING;
exports.checkIntegers = checkIntegers;
exports.isVote = isVote;
exports.isWork = isWork;
exports.readBody = readBody;
exports.readRoute = readRoute;
exports.readStream = readStream;
exports.reply = reply;
exports.routeOf = routeOf;
