// A store on mysql2.
const { changedPool, corePool, leaseFrom, openBeside, queryValue } = require("../mysql/mysql_connection.cjs");
const { MYSQL, hookMysqlPool } = require("../mysql/mysql_driver.cjs");
const { borrowingHook } = require("../shared/lending/borrowing.cjs");
const { DriverStore } = require("../shared/stores/driver_store.cjs");
const { PrivateHooks } = require("../shared/stores/private_hooks.cjs");
const { addTraits, isPoolOrIdle } = require("../shared/stores/traits.cjs");

/** @import { Store } from "../index.cjs" */

const HOOKS = {
  tested: "mysql2 3.27",
  members: { pool: ["config.connectionConfig", "getConnection()"] },
};

/** @extends {DriverStore<any>} @implements {Store<any>} */
class Mysql2Store extends DriverStore {
  #pool;

  /** @param {unknown} given */
  constructor(given) {
    const pool = corePool(given) ?? changedPool(given);
    if (!pool) throw new TypeError("Mysql2Store needs a pool of mysql2: make one with createPool()");
    const hooks = new PrivateHooks(HOOKS);
    super(MYSQL, {
      hooks,
      lease: () => leaseFrom(pool),
      async begin(control) {
        await queryValue(control.guarded, "START TRANSACTION");
        return control.guarded.promise();
      },
      queryIn: (tx, sql, values) => queryValue(tx.connection ?? tx, sql, values),
    });
    this.#pool = pool;
    addTraits(this, {
      isAutocommit: isPoolOrIdle,
      clientOf: (tx) => tx.connection ?? tx,
      borrowingHook: () => borrowingHook(pool),
    });
    this.connections = pool.config?.connectionLimit || undefined;
    if (hooks.inspect({ pool })) hookMysqlPool(pool).stores.set(this, true);
  }

  openConnection() {
    return openBeside(this.#pool);
  }
}

module.exports = { Mysql2Store };
