// A store on Drizzle with pg or mysql2. It does not load Drizzle, whose CommonJS build an ES module would not share.
const { changedPool, corePool } = require("../mysql/mysql_connection.cjs");
const { MYSQL, hookMysqlPool } = require("../mysql/mysql_driver.cjs");
const { PG, hookPgPool, outliveConnections } = require("../postgres/pg_driver.cjs");
const { markBlocks } = require("../shared/lending/blocks.cjs");
const { borrowingHook } = require("../shared/lending/borrowing.cjs");
const { DriverStore, beginOnly } = require("../shared/stores/driver_store.cjs");
const { PrivateHooks } = require("../shared/stores/private_hooks.cjs");
const { addTraits, isPoolOrIdle } = require("../shared/stores/traits.cjs");

/** @import { Store } from "../index.cjs" */

const HOOKS = {
  tested: "drizzle-orm 0.45, pg 8.23, mysql2 3.27",
  members: {
    db: ["session.client", "session.transaction()"],
    pool: ["Client()", "connect()"],
    mysqlPool: ["config.connectionConfig", "getConnection()"],
  },
};

/** @extends {DriverStore<any>} @implements {Store<any>} */
class DrizzleStore extends DriverStore {
  #driver;
  #pool;

  /** @param {any} db */
  constructor(db) {
    const mysqlPool = corePool(db?.$client) ?? changedPool(db?.$client);
    const [driver, pool] = mysqlPool ? [MYSQL, mysqlPool] : [PG, db?.$client];
    if (!mysqlPool && (!pool?.options?.max || typeof pool === "function"))
      throw new TypeError("DrizzleStore needs PostgreSQL with a Pool of pg, or MySQL with a pool of mysql2");
    const hooks = new PrivateHooks(HOOKS);
    super(driver, {
      hooks,
      lease: () => driver.leaseFrom(pool),
      begin({ guarded }) {
        const session = Object.assign(Object.create(db.session), { client: mysqlPool ? guarded.promise() : guarded });
        return beginOnly((callback) => session.transaction(callback));
      },
      queryIn: ({ session: { client } }, sql, values) =>
        driver.queryValue(mysqlPool ? client.connection : client, sql, values),
    });
    this.#driver = driver;
    this.#pool = pool;
    addTraits(this, {
      isAutocommit: (tx) => !tx.rollback && isPoolOrIdle(tx.session?.client),
      borrowingHook: () => borrowingHook(pool),
      clientOf: ({ session: { client } }) => client.connection ?? client,
      openerOf: (name, _, lender) => (lender && name === "transaction" ? db.transaction.bind(db) : undefined),
    });
    this.connections = mysqlPool ? pool.config?.connectionLimit || undefined : pool.options.max;
    if (!mysqlPool) outliveConnections(pool);
    if (!hooks.inspect(mysqlPool ? { db, mysqlPool } : { db, pool })) return;
    (mysqlPool ? hookMysqlPool : hookPgPool)(pool).stores.set(this, true);
    markBlocks(db.session, "transaction");
  }

  openConnection() {
    return this.#driver.openBeside(this.#pool);
  }
}

/** Differs only in its declared types. */
class DrizzleMysqlStore extends DrizzleStore {}

module.exports = { DrizzleMysqlStore, DrizzleStore };
