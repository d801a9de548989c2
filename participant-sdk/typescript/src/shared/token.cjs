// The bearer token for coordinators: a fixed text, or the content of a file that others replace.
const { readFileSync } = require("./builtins.cjs");
const { describe } = require("./errors.cjs");

/** @import { ParticipantOptions } from "../index.cjs" */

/** `token` counts until the file has been read. A file that is missing or empty leaves the earlier token in use. */
class Token {
  #text;
  #file;
  #log;
  #readAt = -Infinity;
  #hasWarned = false;

  /** @param {Pick<ParticipantOptions, "token" | "tokenFile" | "log">} options */
  constructor({ token, tokenFile, log = console }) {
    this.#text = token;
    this.#file = tokenFile;
    this.#log = log;
  }

  /** Reads the file at most once a second. @returns {Record<string, string>} */
  header() {
    if (this.#file && performance.now() - this.#readAt >= 1000) this.#read(this.#file);
    return this.#text ? { Authorization: `Bearer ${this.#text}` } : {};
  }

  /** @param {string} file */
  #read(file) {
    this.#readAt = performance.now();
    try {
      const word = /^\s*([!-~]+)(?:\s|$)/.exec(readFileSync(file, "utf8"))?.[1]; // \s includes a byte order mark
      if (!word) throw new Error(`${file} has no token in ASCII`);
      this.#text = word;
      this.#hasWarned = false;
    } catch (error) {
      const line = `concordat: the token file cannot be read, so any earlier token stays in use: ${describe(error)}`;
      if (!this.#hasWarned) this.#log.warn(line);
      this.#hasWarned = true;
    }
  }
}

exports.Token = Token;
