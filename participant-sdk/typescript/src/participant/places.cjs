// Limits the functions that run at the same time. Waiting calls get a place in the order of their arrival.

const QUEUE_TIMEOUT = 500;
const QUEUE_PAUSE = 2000;

class Places {
  /** @type {Set<() => void>} */
  #waiting = new Set();
  #queued = 0; // those of the waiting calls that are a coordinator's
  #pausedUntil = 0;
  #free;
  #maxQueued;

  /** @param {number} count @param {number} maxQueued */
  constructor(count, maxQueued) {
    this.#free = count;
    this.#maxQueued = maxQueued;
  }

  /** Returns false after the time-out. @param {number} milliseconds @returns {Promise<boolean>} */
  take(milliseconds) {
    return new Promise((resolve) => {
      const admit = () => {
        clearTimeout(timer);
        resolve(true);
      };
      const giveUp = () => {
        this.#waiting.delete(admit);
        resolve(false);
      };
      const timer = this.#free > 0 ? undefined : setTimeout(giveUp, milliseconds);
      if (timer !== undefined) return void this.#waiting.add(admit);
      this.#free -= 1;
      resolve(true);
    });
  }

  /**
   * Takes a place for a coordinator's call. After a wait in vain no call waits for a while: the service is overloaded,
   * or the work waits for decisions that the waiting calls keep from arriving.
   */
  async takeSoon() {
    if (this.#free > 0) return this.take(0);
    if (this.#queued >= this.#maxQueued || performance.now() < this.#pausedUntil) return false;
    this.#queued += 1;
    const isTaken = await this.take(QUEUE_TIMEOUT);
    this.#queued -= 1;
    if (!isTaken) this.#pausedUntil = performance.now() + QUEUE_PAUSE;
    return isTaken;
  }

  release() {
    const [next] = this.#waiting;
    if (!next) return void (this.#free += 1);
    this.#waiting.delete(next);
    next();
  }
}

exports.Places = Places;
