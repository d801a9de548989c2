// The rules by which a client keeps its locks, without I/O. participant-sdk/contract/lease-vectors.json states them.

const SMALLEST_JUMP = 100; // less is the noise of reading two clocks

/**
 * Returns a monotonic clock that also counts forward jumps of the wall clock, which show that the machine has slept.
 */
function sleepAwareClock() {
  let [offset, slept] = [Date.now() - performance.now(), 0];
  return () => {
    const [wall, steady] = [Date.now(), performance.now()];
    if (wall - steady - offset > SMALLEST_JUMP) slept += wall - steady - offset;
    offset = wall - steady;
    return steady + slept;
  };
}

class Lease {
  /** Each claim with the function that cancels its holder, once it has one. @type {Map<string, (() => void) | null>} */
  #claims = new Map();
  #length;
  #ends;
  #now;

  /** @param {number} ttl @param {number} sent when the opening was sent @param {() => number} now */
  constructor(ttl, sent, now) {
    /** A node that never answers a renewal costs this time, and not the lease. */
    this.attemptTimeout = Math.round(Math.min(Math.max(ttl / 10, 200), 2000));
    this.#length = ttl - ttl / 6;
    this.#ends = sent + this.#length;
    this.#now = now;
  }

  get timeLeft() {
    return Math.max(0, Math.floor(this.#ends - this.#now()));
  }

  /** The time until the next renewal. */
  get pause() {
    return this.timeLeft / 3;
  }

  held() {
    return this.timeLeft > 0 ? [...this.#claims.keys()].filter((claim) => this.#claims.get(claim)) : [];
  }

  /** @param {string} claim */
  request(claim) {
    this.#claims.set(claim, null);
  }

  /** Returns false if the grant comes too late. @param {string} claim @param {() => void} cancel */
  grant(claim, cancel) {
    if (this.timeLeft === 0) return false;
    this.#claims.set(claim, cancel);
    return true;
  }

  /** Returns whether the coordinators must be told. @param {string} claim */
  release(claim) {
    return this.#claims.delete(claim);
  }

  /** Call it before a renewal is sent. */
  renewal() {
    return { sent: this.#now(), held: this.held() };
  }

  /**
   * Takes the answer, and returns the claims to free.
   * @param {ReturnType<Lease["renewal"]>} renewal
   * @param {string[]} claims
   */
  renewed({ sent, held }, claims) {
    if (this.timeLeft === 0) return [];
    this.#ends = Math.max(this.#ends, sent + this.#length);
    for (const claim of held) if (!claims.includes(claim)) this.#lose(claim);
    return claims.filter((claim) => !this.#claims.has(claim));
  }

  end() {
    this.#ends = -Infinity;
    for (const claim of this.#claims.keys()) this.#lose(claim);
  }

  /** @param {string} claim */
  #lose(claim) {
    const cancel = this.#claims.get(claim);
    this.#claims.delete(claim);
    cancel?.();
  }
}

exports.Lease = Lease;
exports.sleepAwareClock = sleepAwareClock;
