// Runs a real coordinator node for a test.
const { Client } = require("../client/client.cjs");
const { randomUUID } = require("../shared/builtins.cjs");
const { ignore, settlesWithin } = require("../shared/waiting.cjs");

// These are not in builtins.cjs, because only tests need them.
const { spawn } = process.getBuiltinModule("node:child_process");
const fs = process.getBuiltinModule("node:fs");
const { tmpdir } = process.getBuiltinModule("node:os");

/** @import { DevNode as Declared, DevNodeOptions } from "./testing.cjs" */

// The system chooses the port. The node ends with its standard input, and so with this process.
const ARGUMENTS = ["--dev", "--until-eof", "--listen", "127.0.0.1:0"];
const SETTINGS = { "log.fsync": "false", "node.drain_deadline": "1s" };
const READY = /concordatd is ready for development on (\S+)\n/;
const START_WAIT = 60_000;
const STOP_WAIT = 10_000;
const REMEDY =
  "unpack the archive of Concordat's programs or install the wheel concordat-programs, " +
  "and put concordatd on the PATH or its path in CONCORDATD";

class NodeProcess {
  /** A full pipe would block the node. @type {number | undefined} */
  #file;
  #log = "";
  #child;
  /** Why the process has ended, or has not started. @type {Promise<string>} */
  #ended;

  /** @param {string} program @param {string[]} more */
  constructor(program, more) {
    const path = `${tmpdir()}/concordatd-${randomUUID()}.log`;
    this.#file = fs.openSync(path, "ax+", 0o600);
    fs.unlinkSync(path);
    const child = (this.#child = spawn(program, [...ARGUMENTS, ...more], { stdio: ["pipe", this.#file, this.#file] }));
    child.stdin?.on("error", ignore);
    this.#ended = new Promise((resolve) => {
      child.on("error", (/** @type {any} */ error) => resolve(`${program} cannot be run (${error.code}): ${REMEDY}`));
      child.on("exit", (code, signal) =>
        resolve(`concordatd has ended with the status ${code ?? signal}:\n${this.log()}`),
      );
    });
  }

  async url() {
    for (const end = performance.now() + START_WAIT; performance.now() < end;) {
      const url = READY.exec(this.log())?.[1];
      if (url) {
        this.#child.unref(); // a node that a test has not stopped must not keep the process alive
        return url;
      }
      if (await settlesWithin(this.#ended, 10)) throw new Error(await this.#ended);
    }
    throw new Error(`concordatd is not ready after ${START_WAIT / 1000} s:\n${this.log()}`);
  }

  log() {
    if (this.#file === undefined) return this.#log;
    const bytes = Buffer.alloc(fs.fstatSync(this.#file).size);
    return (this.#log = bytes.toString("utf8", 0, fs.readSync(this.#file, bytes, 0, bytes.length, 0)));
  }

  async stop() {
    this.#child.ref();
    this.#child.stdin?.destroy();
    if (!(await settlesWithin(this.#ended, STOP_WAIT))) this.#child.kill("SIGKILL");
    await this.#ended;
    this.log();
    if (this.#file !== undefined) fs.closeSync(this.#file);
    this.#file = undefined;
  }
}

/** @param {DevNodeOptions} [options] @returns {Promise<Declared>} */
async function startDevNode({ program, settings } = {}) {
  const sets = Object.entries({ ...SETTINGS, ...settings }).map(([key, value]) => `--set=${key}=${value}`);
  const node = new NodeProcess(program || process.env.CONCORDATD || "concordatd", sets);
  const stop = () => node.stop();
  try {
    const url = await node.url();
    return { url, client: new Client([url]), log: () => node.log(), stop, [Symbol.asyncDispose]: stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

exports.startDevNode = startDevNode;
