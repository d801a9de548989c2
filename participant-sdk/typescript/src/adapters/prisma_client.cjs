// Tells the pool to which work a request of a Prisma client belongs.
const { currentContext, within } = require("../shared/context.cjs");
const { inBlock } = require("../shared/lending/blocks.cjs");

/** @import { Lender } from "../shared/lending/lender.cjs" */

/**
 * Each transaction of a store has extensions of its own, by which its clients differ from all others.
 * @type {WeakMap<object, { lender: Lender, client: any }>}
 */
const owners = new WeakMap();
/** @type {WeakSet<object>} */
const hooked = new WeakSet();

/** Prisma sends the requests of one tick together, in the context of the first. @param {any} handler */
function separateLoaders(handler) {
  const shared = handler.dataloader;
  /** @type {WeakMap<object, unknown>} */
  const loaders = new WeakMap();
  const get = () => {
    const { block, work, lendsAll, lendsBatches, watch, parts } = currentContext() ?? {};
    const key = lendsAll?.root ?? block ?? work ?? lendsBatches ?? watch ?? parts;
    if (key && !loaders.has(key)) loaders.set(key, new shared.constructor(shared.options));
    return key ? loaders.get(key) : shared;
  };
  Object.defineProperty(handler, "dataloader", { get });
}

/** @param {any} original the client from which all extended ones inherit */
function hookClient(original) {
  if (hooked.has(original)) return;
  hooked.add(original);
  separateLoaders(original._requestHandler);
  const { _request: request, $transaction: transaction, $extends: extend } = original;
  original._request = function (/** @type {any} */ params) {
    const { lender, client } = owners.get(this._extensions) ?? {};
    if (!lender) return request.call(this, params);
    const marks = { lendsBatches: lender, ...(!params.transaction && { lendsAll: lender }) };
    // The client of an interactive transaction would take the request out of its batch.
    return within({ ...currentContext(), ...marks }, () => request.call(client, params));
  };
  original.$transaction = function (/** @type {unknown} */ input, /** @type {unknown} */ options) {
    const [context, isBatch] = [currentContext(), typeof input !== "function"];
    const lender = owners.get(this._extensions)?.lender ?? (isBatch ? context?.lendsBatches : undefined);
    const isSavepoint = !isBatch && !this.$connect;
    const run = () => transaction.call(this, input, options);
    return isSavepoint || (!lender && !context?.work) ? run() : inBlock({ lender }, run);
  };
  original.$extends = function (/** @type {unknown} */ extension) {
    const [lender, extended] = [owners.get(this._extensions)?.lender, extend.call(this, extension)];
    if (lender && extended?._extensions) assignClient(extended, lender);
    return extended;
  };
}

/** @param {any} extended a client that only one transaction uses @param {Lender} lender */
const assignClient = (extended, lender) => void owners.set(extended._extensions, { lender, client: extended });

exports.assignClient = assignClient;
exports.hookClient = hookClient;
