// Limits the waits for the application's pool, which may have no time-out of its own.
const { Unavailable } = require("../errors.cjs");
const { Pending, settlesWithin } = require("../waiting.cjs");

const POOL_WAIT = 5000; // the coordinator waits for 10 s
const MOST_ABANDONED = 16; // waits that were given up, and still stand in the queue of the application's pool

class PoolWaits {
  #abandoned = new Pending();

  get hasAbandoned() {
    return this.#abandoned.size > 0;
  }

  /** Throws Unavailable while earlier waits for the application's pool pile up. */
  check() {
    if (this.#abandoned.size >= MOST_ABANDONED) throw new Unavailable("the pool has no free connection");
  }

  /** Waits for something that needs the application's pool. False: the time is up. @param {Promise<unknown>} begun */
  async wait(begun) {
    if (await settlesWithin(begun, POOL_WAIT)) return true;
    this.#abandoned.add(begun);
    return false;
  }

  /** Runs a short task on the pool, or rejects with Unavailable. @template T @param {() => Promise<T>} task */
  async run(task) {
    this.check();
    const result = task();
    if (!(await this.wait(result))) throw new Unavailable("the pool has no free connection");
    return result;
  }
}

exports.PoolWaits = PoolWaits;
