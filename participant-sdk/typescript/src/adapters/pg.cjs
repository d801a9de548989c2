// A store on pg.
const { PG, hookPgPool, leaseFrom, openBeside, outliveConnections, queryValue } = require("../postgres/pg_driver.cjs");
const { borrowingHook } = require("../shared/lending/borrowing.cjs");
const { loanOf } = require("../shared/lending/loan.cjs");
const { DriverStore } = require("../shared/stores/driver_store.cjs");
const { PrivateHooks } = require("../shared/stores/private_hooks.cjs");
const { addTraits, isPoolOrIdle } = require("../shared/stores/traits.cjs");

/** @import { Store } from "../index.cjs" */
/** @import { PgControl } from "../postgres/pg_driver.cjs" */
/** @import { Pool, PoolClient } from "pg" */

const HOOKS = {
  tested: "pg 8.23",
  members: { pool: ["Client()", "connect()"] },
};

/** @extends {DriverStore<PoolClient>} @implements {Store<PoolClient>} */
class PgStore extends DriverStore {
  #pool;

  /** @param {Pool} pool */
  constructor(pool) {
    if (!pool?.options?.max)
      throw new TypeError("PgStore needs a Pool of pg, for PostgreSQL: on MySQL use Mysql2Store");
    const hooks = new PrivateHooks(HOOKS);
    super(PG, {
      hooks,
      lease: () => leaseFrom(pool),
      async begin(control, { client }) {
        if (loanOf(client)) await control.query("BEGIN", []);
        else if (!control.lender.isFurther) /** @type {PgControl} */ (control).owesBegin = true;
        return control.guarded;
      },
      queryIn: queryValue,
    });
    this.#pool = pool;
    addTraits(this, { isAutocommit: isPoolOrIdle, borrowingHook: () => borrowingHook(pool) });
    this.connections = pool.options.max;
    outliveConnections(pool);
    if (hooks.inspect({ pool })) hookPgPool(pool).stores.set(this, true);
  }

  openConnection() {
    return openBeside(this.#pool);
  }
}

module.exports = { PgStore };
