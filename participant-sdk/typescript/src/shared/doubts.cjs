// A doubt means that work may differ from the same work alone. docs/internals/inner-transactions.md lists the kinds.
const { Refused } = require("./errors.cjs");
const { metricsOf } = require("./metrics.cjs");

/** @import { Log } from "../index.cjs" */

const MOST_PLACES = 1000;
const DEEPEST_FRAME = 60;
const LIBRARY_FRAME = /node_modules|node:|participant-sdk[\\/]typescript[\\/]src/;

/** The kinds and places that each log has got. @type {WeakMap<Log, Set<string>>} */
const logged = new WeakMap();

/** Returns the innermost place in the application's code. The callbacks of some drivers hide it. */
function placeOfCaller() {
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = DEEPEST_FRAME;
  const frames = String(new Error().stack).split("\n");
  Error.stackTraceLimit = limit;
  return frames.find((frame) => /:\d+:\d+/.test(frame) && !LIBRARY_FRAME.test(frame))?.trim();
}

/** The doubts about one part, one function or one call. */
class Doubts {
  /** The first doubt, which fails the work even if the application catches it. @type {Error | undefined} */
  failure;
  #owner;
  #log;
  #subject;

  /**
   * @param {object} owner the store whose metrics count the doubts
   * @param {{ log?: Log | undefined }} options
   * @param {string} subject stands for a place that the stack does not show
   */
  constructor(owner, { log = console }, subject) {
    this.#owner = owner;
    this.#log = log;
    this.#subject = subject;
  }

  /** Counts a doubt, and logs it once for its place. @param {string} kind @param {string} problem */
  report(kind, problem) {
    metricsOf(this.#owner).count("doubts", kind);
    const place = placeOfCaller() ?? `in ${this.#subject}`;
    const known = logged.get(this.#log) ?? new Set();
    if (known.size < MOST_PLACES && !known.has(kind + place)) {
      logged.set(this.#log, known.add(kind + place));
      this.#log.warn(`concordat: ${kind}: ${problem} (${place})`);
    }
  }

  /**
   * Counts and logs a doubt, and throws.
   * @param {string} kind
   * @param {string} problem ends with the remedy
   * @param {new (message: string) => Error} [Kind]
   * @returns {never}
   */
  raise(kind, problem, Kind = Refused) {
    this.report(kind, problem);
    const error = new Kind(`${kind}: ${problem}`);
    this.failure ??= error;
    throw error;
  }
}

exports.Doubts = Doubts;
