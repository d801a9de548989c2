// What the package uses of Node.js. A bundle that is an ES module has no `require`, and Node.js before 20.16 has no
// getBuiltinModule(). Bundlers need the names as literals.
const { AsyncLocalStorage, AsyncResource } =
  process.getBuiltinModule?.("node:async_hooks") ?? require("node:async_hooks");
const { createHash, randomUUID, timingSafeEqual } = process.getBuiltinModule?.("node:crypto") ?? require("node:crypto");
const { EventEmitter } = process.getBuiltinModule?.("node:events") ?? require("node:events");
const { readFileSync } = process.getBuiltinModule?.("node:fs") ?? require("node:fs");
const { readFile } = process.getBuiltinModule?.("node:fs/promises") ?? require("node:fs/promises");
const http = process.getBuiltinModule?.("node:http") ?? require("node:http");
const https = process.getBuiltinModule?.("node:https") ?? require("node:https");
const { join } = process.getBuiltinModule?.("node:path") ?? require("node:path");
const { promisify } = process.getBuiltinModule?.("node:util") ?? require("node:util");

exports.AsyncLocalStorage = AsyncLocalStorage;
exports.AsyncResource = AsyncResource;
exports.EventEmitter = EventEmitter;
exports.createHash = createHash;
exports.http = http;
exports.https = https;
exports.join = join;
exports.promisify = promisify;
exports.randomUUID = randomUUID;
exports.readFile = readFile;
exports.readFileSync = readFileSync;
exports.timingSafeEqual = timingSafeEqual;
