// Runs a function during a cut, so that its snapshots of several databases fit together.
const { backOff, duration, reasonOf } = require("../shared/coordinators/exchange.cjs");
const { markedBy } = require("../shared/outcomes.cjs");
const { awaitQueries } = require("../shared/waiting.cjs");

/** @import { Exchange } from "../shared/coordinators/exchange.cjs" */
/** @import { Cut, CutOptions } from "../index.cjs" */

const OPENING_TIMEOUT = 15_000; // a request waits up to 10 s for its turn, and up to 2 s for the participants
const RELEASE_TIMEOUT = 3000; // after this time the hold has ended without the request

class CutError extends Error {
  name = "CutError";

  /** @param {string} code @param {string} reason */
  constructor(code, reason) {
    super(reason);
    this.code = code;
  }
}

/**
 * Returns the function's value from the first cut that is confirmed.
 * @template T
 * @param {Exchange} exchange
 * @param {(cut: Cut) => T | PromiseLike<T>} work
 * @param {CutOptions} options
 */
async function runCut(exchange, work, { participants, limit, attempts = 5 }) {
  if (!Number.isInteger(attempts) || attempts < 1) throw new TypeError("attempts must be a whole number from 1");
  const body = JSON.stringify({ ...(participants?.length !== 0 && { participants }), limit: duration(limit) });
  for (let attempt = 1; ; attempt += 1) {
    const { response, value } = await tryCut(exchange, work, body);
    if (response.ok) return /** @type {T} */ (value);
    if (response.status !== 409 || attempt === attempts)
      throw markedBy(response, new CutError(response.body.code ?? "unavailable", reasonOf(response)));
    await backOff(attempt + 1, Infinity);
  }
}

/** @param {Exchange} exchange @param {(cut: Cut) => unknown} work @param {string} body */
async function tryCut(exchange, work, body) {
  const opening = { method: "POST", path: "/v1/cuts", body, expects: "cut", timeout: OPENING_TIMEOUT };
  const opened = await exchange.request(opening);
  if (!opened.ok) return { response: opened };
  const { cut: id, sagas = [], restored = false } = opened.body;
  const ending = { method: "DELETE", path: `/v1/cuts/${id}`, expects: "cut" };
  let value;
  try {
    value = await awaitQueries(work({ id, sagas, restored })); // a list of promises must not outlast the cut
  } catch (error) {
    await exchange.request(ending, RELEASE_TIMEOUT);
    throw error;
  }
  return { response: await exchange.request(ending), value };
}

exports.CutError = CutError;
exports.runCut = runCut;
