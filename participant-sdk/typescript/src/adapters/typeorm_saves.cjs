// Keeps an endpoint from committing half a save() of TypeORM.
//
// Outside a transaction, save() begins its own. In an endpoint it sees that of the branch and begins none, so on MySQL
// its earlier statements survive a failed one. An inner transaction would undo them, but it would also overlap the
// queries that subscribers send through global repositories. So the branch fails instead, as it does on PostgreSQL.
const { readStatement } = require("../shared/lending/statement.cjs");

/** @import { Lender } from "../shared/lending/lender.cjs" */

const METHODS = ["save", "remove", "softRemove", "recover"];

/**
 * @param {any} dataSource
 * @param {any} manager
 * @param {() => { runner: any, lender: Lender } | undefined} findWork returns the work on which the manager runs now
 */
function guardSaves(dataSource, manager, findWork) {
  for (const method of METHODS) {
    const original = manager[method];
    manager[method] = function (/** @type {any[]} */ ...args) {
      const work = findWork();
      const isAtomic = args.length < 2 || args.at(-1)?.transaction !== false;
      // Inside a transaction of the application, TypeORM always leaves the rollback to that transaction.
      if (!work || work.lender.isOne || work.runner.transactionDepth > 1 || !isAtomic)
        return original.apply(this, args);
      const counted = countWrites(dataSource, work.runner, work.lender);
      return original.apply(counted.manager, args).catch((/** @type {unknown} */ error) => {
        const problem = `${method}() has failed after a write: to go on after its error, call it in a transaction()`;
        if (counted.writes > 0) work.lender.guard.doom(new Error(problem));
        throw error;
      });
    };
  }
  return manager;
}

/**
 * Returns a manager, and the number of its writes that have succeeded or are still running.
 * @param {any} dataSource
 * @param {any} runner
 * @param {Lender} lender
 */
function countWrites(dataSource, runner, lender) {
  /** @param {string} sql @param {unknown[]} rest */
  const query = (sql, ...rest) => {
    const writes = Number(readStatement(sql, lender.real.dialect).effect === "writes");
    counted.writes += writes;
    return runner.query(sql, ...rest).catch((/** @type {unknown} */ error) => {
      counted.writes -= writes;
      throw error;
    });
  };
  /** @type {Record<PropertyKey, any>} */
  const own = { query, manager: undefined };
  const ownerOf = (/** @type {PropertyKey} */ name) => (Object.hasOwn(own, name) ? own : runner);
  const counting = new Proxy(runner, {
    get: (_, name) => ownerOf(name)[name],
    set: (_, name, value) => Reflect.set(ownerOf(name), name, value),
  });
  const counted = { writes: 0, manager: dataSource.createEntityManager(counting) };
  return counted;
}

exports.guardSaves = guardSaves;
