// A store on Prisma 7 with @prisma/adapter-pg or @prisma/adapter-mariadb.
const { MYSQL } = require("../mysql/mysql_driver.cjs");
const { PG, outliveConnections } = require("../postgres/pg_driver.cjs");
const { Conflict, describe } = require("../shared/errors.cjs");
const { mysqlError } = require("../shared/failures.cjs");
const { DriverStore } = require("../shared/stores/driver_store.cjs");
const { PRIVATE_HOOKS, PrivateHooks } = require("../shared/stores/private_hooks.cjs");
const { addTraits } = require("../shared/stores/traits.cjs");
const { settlesWithin } = require("../shared/waiting.cjs");
const { assignClient, hookClient } = require("./prisma_client.cjs");
const { Opening, inspectAdapter } = require("./prisma_driver.cjs");

/** @import { Explanation, Store, Value } from "../index.cjs" */
/** @import { DriverControl, Lease } from "../shared/stores/driver_store.cjs" */

/** @typedef {{ opening: Opening, extended: any }} Opened `extended` is the client of only this transaction */

const HOOKS = {
  tested: "prisma 7.10",
  members: {
    client: [
      "$extends()",
      "_engineConfig.adapter",
      "_extensions",
      "_originalClient._request()",
      "_requestHandler.dataloader.options",
    ],
    pgAdapter: ["config", "connect()", "externalPool"],
    driver: ["client", "onError()", "performIO()", "startTransaction()", "underlyingDriver()"],
    mariadbSession: ["connect()", "opts"],
  },
};

const ADAPTERS = ["@prisma/adapter-pg", "@prisma/adapter-mariadb"];
// The server cannot be reached, has closed the connection, or no connection was free in time.
const LOST = ["P1001", "P1002", "P1008", "P1017", "P2024", "P2028"];
// Prisma's own time-out would roll back between two statements of one operation, so the store has one.
const NO_TIMEOUT = { timeout: 2 ** 31 - 1 };
const FACADE = "PrismaStore cannot guard the transactions of this object: give it the client of Prisma itself";
const OTHER_ADAPTER = "PrismaStore cannot guard this adapter: use @prisma/adapter-pg or @prisma/adapter-mariadb";

/** Tells why the store cannot reach the client's connections. @param {any} client @param {any} adapter */
function refusalOf(client, adapter) {
  if (client.$queryRawUnsafe && !client.$extends && !client._engineConfig && !client._request) return FACADE;
  return adapter && !ADAPTERS.includes(adapter.adapterName) ? OTHER_ADAPTER : undefined;
}

/** @param {any} client @param {string} sql @param {Value[]} values */
async function queryValue(client, sql, values) {
  if (values.length === 0) return void (await client.$executeRawUnsafe(sql));
  const [row = {}] = await client.$queryRawUnsafe(sql, ...values);
  return Object.values(row)[0];
}

/**
 * Waits for the work, and ends it if its function takes too long.
 * @param {DriverControl} control
 * @param {Promise<void>} work
 */
async function limit({ guard }, work, milliseconds = 0) {
  if ((await settlesWithin(work, milliseconds)) || guard.isClosed) return work;
  throw guard.doom(new Conflict(`the work took more than ${milliseconds} ms`));
}

/** @extends {DriverStore<any, Lease & Opened>} @implements {Store<any>} */
class PrismaStore extends DriverStore {
  /** @type {WeakMap<object, { control: DriverControl, extended: any }>} */
  #handles = new WeakMap();
  /** @type {ReturnType<typeof inspectAdapter> | undefined} */
  #inspected;
  #client;
  #timeout;

  /** @param {any} client @param {{ timeout?: number }} [options] */
  constructor(client, { timeout = 9000 } = {}) {
    const adapter = client._engineConfig?.adapter;
    const hooks = new PrivateHooks(HOOKS, refusalOf(client, adapter));
    const driver = adapter?.adapterName === "@prisma/adapter-mariadb" ? MYSQL : PG;
    super(driver, {
      hooks,
      lease: () => this.#lease(),
      begin: (control, lease) => this.#begin(control, lease),
      queryIn: (tx, sql, values) => {
        const control = this.#handles.get(tx)?.control;
        return control ? driver.queryValue(control.guarded, sql, values) : queryValue(tx, sql, values);
      },
    });
    this.#client = client;
    const isGuarded = ADAPTERS.includes(adapter?.adapterName);
    this.#timeout = timeout;
    addTraits(this, {
      hidesWarnings: true,
      isAutocommit: (tx) => !this.#handles.has(tx) && typeof tx.$connect === "function",
      // On the handle, Prisma would skip the transaction that makes a nested write atomic.
      modelOf: (name, tx) => (tx[name]?.createMany ? this.#handles.get(tx)?.extended[name] : undefined),
      openerOf: (name, tx, lender) => {
        const extended = this.#handles.get(tx)?.extended;
        return name === "$extends" || (name === "$transaction" && lender) ? extended?.[name].bind(extended) : undefined;
      },
    });
    const isPg = isGuarded && driver === PG;
    this.connections = isPg ? (adapter.config?.max ?? 10) : undefined;
    this.openConnection = isGuarded ? async () => (await this.#inspect())() : undefined;
    if (isPg && hooks.inspect({ pgAdapter: adapter }) && adapter.externalPool) outliveConnections(adapter.externalPool);
    if (hooks.inspect({ client }) && isGuarded) hookClient(client._originalClient);
  }

  #inspect() {
    return (this.#inspected ??= inspectAdapter(this.#client, this[PRIVATE_HOOKS]).catch((error) => {
      this.#inspected = undefined;
      throw error;
    }));
  }

  /** @param {boolean} needsLease @returns {Opened} */
  #open(needsLease) {
    const extended = this.#client.$extends({});
    return { extended, opening: new Opening(this, (run) => extended.$transaction(run, NO_TIMEOUT), needsLease) };
  }

  async #lease() {
    await this.#inspect();
    await this[PRIVATE_HOOKS].demand();
    const { extended, opening } = this.#open(true);
    return { ...(await opening.lease()), extended };
  }

  /** @param {DriverControl} control @param {Partial<Opened>} lease */
  async #begin(control, lease) {
    const { extended, opening } = lease.opening ? /** @type {Opened} */ (lease) : this.#open(false);
    const tx = await opening.begin(control);
    assignClient(extended, control.lender);
    this.#handles.set(tx, { control, extended });
    return tx;
  }

  /** @param {(tx: any) => Promise<void>} work */
  transaction(work) {
    return super.transaction((tx) =>
      limit(/** @type {any} */ (this.#handles.get(tx)).control, work(tx), this.#timeout),
    );
  }

  /**
   * Prisma prepares its statements, which MySQL's procedures do not allow.
   * @param {string} sql
   * @param {Value[]} values
   * @param {any} [tx]
   */
  query(sql, values, tx) {
    return tx || this.dialect === "mysql" ? super.query(sql, values, tx) : queryValue(this.#client, sql, values);
  }

  /** @param {any} error @returns {Explanation | undefined} */
  explain(error) {
    const { originalCode, originalMessage, state } = error?.meta?.driverAdapterError?.cause ?? error?.cause ?? {};
    if (!originalCode) return LOST.includes(error?.code) ? { sqlstate: "08006", message: describe(error) } : undefined;
    if (this.dialect === "mysql") return mysqlError(Number(originalCode), state ?? "HY000", originalMessage);
    return { sqlstate: originalCode, message: originalMessage };
  }
}

module.exports = { PrismaStore };
