// What the package uses of Node.js. A bundle that is an ES module has no `require`.
const { AsyncLocalStorage, AsyncResource } = process.getBuiltinModule("node:async_hooks");
const { createHash, createHmac, randomUUID, timingSafeEqual } = process.getBuiltinModule("node:crypto");
const { EventEmitter } = process.getBuiltinModule("node:events");
const { readFileSync } = process.getBuiltinModule("node:fs");
const { readFile } = process.getBuiltinModule("node:fs/promises");
const http = process.getBuiltinModule("node:http");
const https = process.getBuiltinModule("node:https");
const { isIP } = process.getBuiltinModule("node:net");
const { join } = process.getBuiltinModule("node:path");
const tls = process.getBuiltinModule("node:tls");
const { promisify } = process.getBuiltinModule("node:util");

/** Loads its module late, because some runtimes lack it. @returns {boolean} */
const isClusterWorker = () => /** @type {any} */ (process.getBuiltinModule("node:cluster")).isWorker;

/** Hears each request to a server of node:http. Loads its module late too. @param {(message: any) => void} listener */
function subscribeToRequests(listener) {
  const channels = process.getBuiltinModule("node:diagnostics_channel");
  channels.subscribe("http.server.request.start", listener);
}

exports.AsyncLocalStorage = AsyncLocalStorage;
exports.AsyncResource = AsyncResource;
exports.EventEmitter = EventEmitter;
exports.createHash = createHash;
exports.createHmac = createHmac;
exports.http = http;
exports.https = https;
exports.isClusterWorker = isClusterWorker;
exports.isIP = isIP;
exports.join = join;
exports.promisify = promisify;
exports.randomUUID = randomUUID;
exports.readFile = readFile;
exports.readFileSync = readFileSync;
exports.subscribeToRequests = subscribeToRequests;
exports.timingSafeEqual = timingSafeEqual;
exports.tls = tls;
