// Builds each CALL, with the highest revision of the procedure that the database has.
const { MYSQL_REVISION } = require("../shared/schema_floor.cjs");
const { literal } = require("./mysql_statements.cjs");

/** @import { Value } from "../index.cjs" */

const LONGEST_AGE = 30_000;
/** @type {Record<string, number>} */
const FIRST_REVISIONS = {
  receive: 19,
  inbox_advance: 19,
  open_part: 20,
  inbox_locate: 23,
  inbox_fail: 23,
  inbox_park_record: 23,
  inbox_next_retry: 23,
  inbox_health: 23,
  inbox_trim: 23,
  keep_result: 26,
};
const LATER_REVISIONS = `SELECT CAST(JSON_ARRAYAGG(routine_name) AS CHAR) FROM information_schema.routines
 WHERE routine_schema = DATABASE() AND routine_type = 'PROCEDURE'
   AND LEFT(routine_name, 10) = 'concordat_' AND RIGHT(routine_name, 2) <> '_1'`;

class Revisions {
  /** @type {Map<string, number>} */
  #highest = new Map();
  #newest = 0;
  #readAt = -Infinity;

  get isStale() {
    return performance.now() - this.#readAt >= LONGEST_AGE;
  }

  /** The last read() has found a schema that the library accepts. */
  get isCurrent() {
    return this.#newest >= MYSQL_REVISION;
  }

  /** The last read() has found a later revision of the procedure than the first. @param {string} name */
  lists(name) {
    return this.#highest.has(name);
  }

  /** A slow answer does not replace a later one. @param {(sql: string) => Promise<unknown>} query */
  async read(query) {
    const [begunAt, highest] = [performance.now(), new Map()];
    for (const [, name, revision] of String(await query(LATER_REVISIONS)).matchAll(/"concordat_(\w+)_(\d+)"/g))
      highest.set(name, Math.max(Number(revision), highest.get(name) ?? 1));
    if (begunAt >= this.#readAt)
      [this.#highest, this.#newest, this.#readAt] = [highest, Math.max(0, ...highest.values()), begunAt];
  }

  /** @param {string} name without the prefix and the revision @param {(Value | Buffer)[]} values */
  call(name, values) {
    const revision = this.#highest.get(name) ?? FIRST_REVISIONS[name] ?? 1;
    return `CALL concordat_${name}_${revision}(${values.map(literal).join(", ")})`;
  }
}

/** @type {WeakMap<object, Revisions>} */
const byStore = new WeakMap();

/** The participants and the consumers of one store share its revisions. @param {object} store */
function revisionsOf(store) {
  const revisions = byStore.get(store) ?? new Revisions();
  byStore.set(store, revisions);
  return revisions;
}

exports.Revisions = Revisions;
exports.revisionsOf = revisionsOf;
