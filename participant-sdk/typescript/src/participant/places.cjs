// Limits the functions that run at the same time, and lets a transaction pass if they wait for its rows.
// docs/internals/places.md has the rules.
const { UNKNOWN } = require("./blockers.cjs");

/** @import { Blockers } from "./blockers.cjs" */

/** @typedef {"ordinary" | "spare" | "not needed"} Place the right to run */
/** @typedef {{ standstill: number, total: number }} Limits of a wait */
/** @typedef {{ xid: string, since: number, limits: Limits, isCallee: boolean, resolve(place?: Place): void }} Waiter */

const FIRST_QUESTION = 10;
const LONGEST_QUESTION_PAUSE = 80;
const QUEUE_PAUSE = 2000;
const IN_QUEUE = { standstill: 500, total: 5000 };
const BRIEF = { standstill: 30, total: 30 };
const OF_PART = { standstill: 5000, total: 5000 }; // nothing repeats a joined request that is refused
const OPEN_STANDSTILL = 500;

class Places {
  /** @type {Set<Waiter>} */
  #waiting = new Set();
  #queued = 0; // the waiters that count against maxQueued
  #isSpareTaken = false;
  #openedAt = 0;
  /** The ordinary places that no open part has. */
  #notOpen;
  /** The ordinary places that no caller has. */
  #notOfCallers;
  #latest = UNKNOWN;
  #freedAt = 0;
  #pausedUntil = 0;
  #questionAt = 0;
  #questionPause = FIRST_QUESTION;
  #isAsking = false;
  /** Runs while calls wait. @type {NodeJS.Timeout | undefined} */
  #timer;
  #free;
  #letsPass;
  #maxQueued;
  #isPreparedHere;
  #blockers;

  /**
   * @param {number} count
   * @param {number} maxQueued
   * @param {(xid: string) => boolean} isPreparedHere
   * @param {() => Promise<Blockers>} blockers must not reject
   */
  constructor(count, maxQueued, isPreparedHere, blockers) {
    this.#free = this.#notOpen = this.#notOfCallers = count;
    this.#letsPass = count > 1; // a service with one place may rely on one function at a time
    this.#maxQueued = maxQueued;
    this.#isPreparedHere = isPreparedHere;
    this.#blockers = blockers;
  }

  /**
   * Returns undefined if the coordinator's call is refused. After a wait in vain calls wait only briefly, because they
   * may keep the decision from arriving.
   * @param {string} xid
   */
  takeForCall(xid) {
    const mayQueue = this.#queued < this.#maxQueued && performance.now() >= this.#pausedUntil;
    return this.#take(xid, mayQueue ? IN_QUEUE : BRIEF);
  }

  /** Returns undefined if the joined request is refused. @param {string} xid */
  takeForPart(xid, isCallee = false) {
    return this.#take(xid, OF_PART, isCallee);
  }

  /** Counts a place as that of a caller. @template T @param {Place} place @param {() => Promise<T>} work */
  async whileCalling(place, work) {
    if (place !== "ordinary") return work();
    this.#notOfCallers -= 1;
    if (this.#notOfCallers === 0) this.#admitWaiters();
    try {
      return await work();
    } finally {
      this.#notOfCallers += 1;
    }
  }

  /** Open parts have had all places for a while. They may wait for their callers for long, so no request waits. */
  get isFullOfOpenParts() {
    return this.#notOpen === 0 && performance.now() - this.#openedAt >= OPEN_STANDSTILL;
  }

  /** Counts a place as that of an open part. @param {Place} place @param {Promise<void>} waiting of the part */
  whileOpen(place, waiting) {
    if (place !== "ordinary") return waiting;
    this.#notOpen -= 1;
    this.#openedAt = performance.now();
    return waiting.finally(() => (this.#notOpen += 1));
  }

  /** @param {Place} place */
  release(place) {
    if (place === "spare") this.#isSpareTaken = false;
    if (place === "ordinary") {
      this.#free += 1;
      this.#freedAt = this.#pausedUntil = performance.now();
    }
    this.#admitWaiters();
  }

  /** @param {string} xid @param {Limits} limits @returns {Promise<Place | undefined>} */
  #take(xid, limits, isCallee = false) {
    const place = this.#grant(xid, isCallee);
    if (place || (limits === OF_PART && this.isFullOfOpenParts)) return Promise.resolve(place);
    if (limits === IN_QUEUE) this.#queued += 1;
    this.#timer ??= this.#nextTimer();
    return new Promise((resolve) => this.#waiting.add({ xid, since: performance.now(), limits, isCallee, resolve }));
  }

  /**
   * Returns undefined if the transaction must wait.
   * @param {string} xid
   * @param {boolean} isCallee
   * @returns {Place | undefined}
   */
  #grant(xid, isCallee) {
    const place = this.#placeFor(xid, isCallee);
    if (place === "ordinary") this.#free -= 1;
    if (place === "spare") this.#isSpareTaken = true;
    if (place) this.#putQuestionOff(FIRST_QUESTION);
    return place;
  }

  /** @param {string} xid @param {boolean} isCallee */
  #placeFor(xid, isCallee) {
    if (this.#free > 0) return "ordinary";
    if (!this.#letsPass) return undefined;
    const isListed = this.#latest.xids.includes(xid);
    if (isListed && this.#latest.isExact) return "not needed";
    const isBehindCallers = isCallee && this.#notOfCallers === 0;
    return !this.#isSpareTaken && (isListed || isBehindCallers || this.#isPreparedHere(xid)) ? "spare" : undefined;
  }

  #admitWaiters() {
    for (const waiter of this.#waiting) {
      const place = this.#grant(waiter.xid, waiter.isCallee);
      if (place) this.#endWait(waiter, place);
    }
  }

  /** @param {Waiter} waiter @param {Place} [place] */
  #endWait(waiter, place) {
    this.#waiting.delete(waiter);
    if (waiter.limits === IN_QUEUE) this.#queued -= 1;
    waiter.resolve(place);
    if (this.#waiting.size > 0) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #nextTimer() {
    const left = this.#isAsking ? FIRST_QUESTION : Math.ceil(this.#questionAt - performance.now());
    return setTimeout(() => this.#watch(), Math.max(1, Math.min(left, FIRST_QUESTION)));
  }

  #watch() {
    const now = performance.now();
    for (const waiter of this.#waiting) {
      const { since, limits } = waiter;
      const isInVain = now - Math.max(since, this.#freedAt) >= limits.standstill;
      if (isInVain && limits === IN_QUEUE) this.#pausedUntil = now + QUEUE_PAUSE;
      if (isInVain || now - since >= limits.total || (limits === OF_PART && this.isFullOfOpenParts))
        this.#endWait(waiter);
    }
    if (this.#waiting.size === 0) return;
    if (!this.#isAsking && now >= this.#questionAt) void this.#ask();
    this.#timer = this.#nextTimer();
  }

  async #ask() {
    this.#isAsking = true;
    this.#putQuestionOff(Math.min(2 * this.#questionPause, LONGEST_QUESTION_PAUSE));
    this.#latest = await this.#blockers();
    this.#isAsking = false;
    this.#putQuestionOff(this.#questionPause); // a slow answer does not shorten the pause
    this.#admitWaiters();
  }

  /** @param {number} pause */
  #putQuestionOff(pause) {
    this.#questionPause = pause;
    this.#questionAt = performance.now() + pause;
  }
}

exports.Places = Places;
