// A store on Drizzle with pg or mysql2. It does not load Drizzle, whose CommonJS build an ES module would not share.
const { corePool } = require("../mysql/mysql_connection.cjs");
const { MYSQL } = require("../mysql/mysql_driver.cjs");
const { PG, outliveConnections } = require("../postgres/pg_driver.cjs");
const { forbidInParts } = require("../shared/stores/ambient.cjs");
const { DriverStore, beginOnly } = require("../shared/stores/driver_store.cjs");

/** @import { Store } from "../index.cjs" */

/** @extends {DriverStore<any>} @implements {Store<any>} */
class DrizzleStore extends DriverStore {
  #driver;
  #pool;

  /** @param {any} db */
  constructor(db) {
    const mysqlPool = corePool(db?.$client);
    const [driver, pool] = mysqlPool ? [MYSQL, mysqlPool] : [PG, db?.$client];
    if (!mysqlPool && (!pool?.options?.max || !pool.Client))
      throw new TypeError("DrizzleStore needs PostgreSQL with a Pool of pg, or MySQL with a pool of mysql2");
    super(driver, {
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
    this.connections = mysqlPool ? pool.config.connectionLimit || undefined : pool.options.max;
    if (!mysqlPool) outliveConnections(pool);
    forbidInParts(this, pool, mysqlPool ? "getConnection" : "connect");
  }

  openConnection() {
    return this.#driver.openBeside(this.#pool);
  }
}

/** Differs only in its declared types. */
class DrizzleMysqlStore extends DrizzleStore {}

module.exports = { DrizzleMysqlStore, DrizzleStore };
