// Waits with a limit, and background loops.

const ignore = () => {};

/** Promise.withResolvers(), whose value is void by default. @type {<T = void>() => PromiseWithResolvers<T>} */
const deferred = () => Promise.withResolvers();

/**
 * Waits until the promise settles, and tells whether it did so in time. Never rejects.
 * @param {Promise<unknown>} promise
 * @param {number} milliseconds
 * @returns {Promise<boolean>}
 */
function settlesWithin(promise, milliseconds) {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, Math.min(Math.max(0, milliseconds), 2 ** 31 - 1), false);
    const settled = () => {
      clearTimeout(timer);
      resolve(true);
    };
    promise.then(settled, settled);
  });
}

/**
 * Awaits the queries in a list that a function returns. They may be lazy, and postgres.js runs such a list in begin().
 * @param {unknown} returned
 */
async function awaitQueries(returned) {
  const value = await returned;
  return Array.isArray(value) && value.some((one) => typeof one?.then === "function") ? Promise.all(value) : value;
}

/** Stops waiting when the signal fires. @template T @param {Promise<T>} promise @param {AbortSignal} [signal] */
function unlessAborted(promise, signal) {
  const aborted = deferred();
  const abort = () => aborted.reject(signal?.reason);
  if (signal?.aborted) abort();
  signal?.addEventListener("abort", abort);
  return Promise.race([aborted.promise, promise])
    .then(() => promise)
    .finally(() => signal?.removeEventListener("abort", abort));
}

/** Counts promises that have not settled. */
class Pending {
  /** @type {Set<Promise<unknown>>} */
  #promises = new Set();

  get size() {
    return this.#promises.size;
  }

  /** @param {PromiseLike<unknown>} promise */
  add(promise) {
    const remove = () => this.#promises.delete(settled);
    /** @type {Promise<unknown>} */
    const settled = Promise.resolve(promise).then(remove, remove);
    this.#promises.add(settled);
  }

  /** Waits until none is left. */
  async drained() {
    while (this.#promises.size > 0) await Promise.all(this.#promises);
  }
}

/**
 * Runs a task now, and again after each pause. The pause does not keep the process alive.
 * @param {() => Promise<void>} task must not reject
 * @param {number} pause milliseconds
 * @returns {() => Promise<void>} ends the loop, and waits for the task
 */
function repeat(task, pause) {
  let isStopped = false;
  /** @type {NodeJS.Timeout | undefined} */
  let timer;
  const run = async () => {
    await task();
    if (!isStopped) timer = setTimeout(() => (running = run()), pause).unref();
  };
  let running = run();
  return () => {
    isStopped = true;
    clearTimeout(timer);
    return running;
  };
}

exports.Pending = Pending;
exports.awaitQueries = awaitQueries;
exports.deferred = deferred;
exports.ignore = ignore;
exports.repeat = repeat;
exports.settlesWithin = settlesWithin;
exports.unlessAborted = unlessAborted;
