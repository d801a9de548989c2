// Sends the commits of a batch four to a round trip, on connections that have a pipeline.
const { showsLoss } = require("../shared/failures.cjs");
const { deferred } = require("../shared/waiting.cjs");

/** @import { Connection, Explanation } from "../index.cjs" */
/** @import { DecisionPool } from "../shared/stores/decision_pool.cjs" */

/** @typedef {{ sql: string, result: ReturnType<typeof deferred<unknown>> }} Commit */

const IN_ROUND_TRIP = 4;

class SharedCommits {
  /** @type {Commit[]} */
  #gathered = [];
  #pool;
  #explain;

  /** @param {DecisionPool} pool @param {(error: unknown) => Explanation | undefined} explain */
  constructor(pool, explain) {
    this.#pool = pool;
    this.#explain = explain;
  }

  /** Settles as the pool's query() does. The commits of a batch all arrive before the next tick. @param {string} sql */
  send(sql) {
    /** @type {Commit} */
    const commit = { sql, result: deferred() };
    if (this.#gathered.push(commit) === 1) process.nextTick(() => this.#flush());
    return commit.result.promise;
  }

  #flush() {
    while (this.#gathered.length > 0) {
      const commits = this.#gathered.splice(0, IN_ROUND_TRIP);
      this.#pool
        .use((connection) => this.#sendAll(connection, commits))
        .catch((error) => commits.forEach(({ result }) => result.reject(error)));
    }
  }

  /** Each statement is a message of its own, with its own result. @param {Connection} connection @param {Commit[]} commits */
  async #sendAll(connection, commits) {
    const sent = commits.map(({ sql, result }) => {
      const answer = connection.query(sql, []);
      answer.then(result.resolve, result.reject);
      return answer;
    });
    for (const one of await Promise.allSettled(sent))
      if (one.status === "rejected" && showsLoss(this.#explain(one.reason))) throw one.reason; // the pool drops it
  }
}

exports.SharedCommits = SharedCommits;
