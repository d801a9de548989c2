// A few connections that no request of the application can take.
const { outsideBranch } = require("../context.cjs");
const { Unavailable, describe } = require("../errors.cjs");
const { showsLoss } = require("../failures.cjs");
const { deferred, ignore, settlesWithin } = require("../waiting.cjs");
const { inTime } = require("./silence.cjs");

/** @import { Connection, Explanation, Value } from "../../index.cjs" */

const SIZE = 8;
const LONGEST_WAIT = 5000; // for a free place, and again for a new connection
const LONGEST_IDLE = 2000; // recovery polls more often, so one connection stays while the service runs

class DecisionPool {
  #open;
  #explain;
  #free = SIZE;
  #inUse = 0;
  /** @type {Set<() => void>} */
  #waiting = new Set();
  /** @type {{ connection: Connection, timer: NodeJS.Timeout }[]} */
  #idle = [];
  #isClosed = false;

  /** @param {() => Promise<Connection>} open @param {(error: unknown) => Explanation | undefined} explain */
  constructor(open, explain) {
    this.#open = open;
    this.#explain = explain;
  }

  /** Rejects with Unavailable if the statement was not sent. @param {string} sql @param {Value[]} values */
  query(sql, values) {
    return this.use((connection) => connection.query(sql, values));
  }

  /** Rejects with Unavailable if the task did not run. @template T @param {(connection: any) => Promise<T>} task */
  async use(task) {
    const connection = await this.#take(performance.now() + LONGEST_WAIT);
    this.#inUse += 1;
    try {
      return await this.#run(connection, task);
    } finally {
      this.#inUse -= 1;
      this.#leavePlace();
    }
  }

  /**
   * If the server refuses a further connection, its place stays taken for a while, and the caller gets another one.
   * @param {number} deadline
   * @returns {Promise<Connection>}
   */
  async #take(deadline) {
    await this.#takePlace();
    try {
      return this.#takeIdle() ?? (await this.#connect());
    } catch (error) {
      if (this.#inUse + this.#idle.length === 0 || performance.now() >= deadline) {
        this.#leavePlace();
        throw error;
      }
      setTimeout(() => this.#leavePlace(), LONGEST_WAIT).unref();
      return this.#take(deadline);
    }
  }

  /** Closes the connections. A later statement opens one for itself. */
  async close() {
    this.#isClosed = true;
    await this.closeIdle();
  }

  async closeIdle() {
    const closed = [];
    for (let connection; (connection = this.#takeIdle());) closed.push(connection.close());
    await settlesWithin(Promise.allSettled(closed), LONGEST_WAIT);
  }

  async #takePlace() {
    if (this.#free > 0) return void (this.#free -= 1);
    const { promise, resolve } = deferred();
    this.#waiting.add(resolve);
    await settlesWithin(promise, LONGEST_WAIT);
    if (this.#waiting.delete(resolve)) throw new Unavailable("all connections for decisions are busy");
  }

  #leavePlace() {
    const [next] = this.#waiting;
    if (!next) return void (this.#free += 1);
    this.#waiting.delete(next);
    next();
  }

  #takeIdle() {
    for (let entry; (entry = this.#idle.pop());) {
      clearTimeout(entry.timer);
      if (!entry.connection.isBroken?.()) return entry.connection;
      discard(entry.connection);
    }
    return undefined;
  }

  async #connect() {
    const opening = outsideBranch(this.#open); // a handler's fence() may need the connection
    if (await settlesWithin(opening, LONGEST_WAIT))
      return opening.catch((cause) => Promise.reject(new Unavailable(describe(cause), { cause })));
    opening.then(discard, ignore);
    throw new Unavailable("no connection in time");
  }

  /** @template T @param {Connection} connection @param {(connection: Connection) => Promise<T>} task */
  async #run(connection, task) {
    try {
      const value = await inTime(task(connection));
      this.#keep(connection);
      return value;
    } catch (error) {
      if (showsLoss(this.#explain(error))) discard(connection);
      else this.#keep(connection);
      throw error;
    }
  }

  /** @param {Connection} connection */
  #keep(connection) {
    if (this.#isClosed) return discard(connection);
    const expire = () => {
      this.#idle = this.#idle.filter((entry) => entry.connection !== connection);
      discard(connection);
    };
    this.#idle.push({ connection, timer: setTimeout(expire, LONGEST_IDLE).unref() });
  }
}

/** @param {Connection} connection */
const discard = (connection) => void connection.close().catch(ignore);

exports.DecisionPool = DecisionPool;
