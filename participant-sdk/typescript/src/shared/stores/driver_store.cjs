// The base of the stores that hold a connection of the driver, and give the ORM a guarded stand-in for it.
const { currentContext } = require("../context.cjs");
const { serverError, showsLoss } = require("../failures.cjs");
const { loanOf } = require("../lending/loan.cjs");
const { databaseOf } = require("../lending/watch.cjs");
const { deferred, ignore } = require("../waiting.cjs");
const { Guard } = require("./guard.cjs");
const { Nesting } = require("./nesting.cjs");
const { PRIVATE_HOOKS } = require("./private_hooks.cjs");
const { addTraits } = require("./traits.cjs");

/** @import { Connection, Dialect, TransactionControl, Value } from "../../index.cjs" */
/** @import { MysqlControl } from "../../mysql/mysql_driver.cjs" */
/** @import { PgControl } from "../../postgres/pg_driver.cjs" */
/** @import { Lender } from "../lending/lender.cjs" */
/** @import { Line } from "../lending/loan.cjs" */
/** @import { PrivateHooks } from "./private_hooks.cjs" */

/** @typedef {{ client: any, release(isUnusable: boolean): unknown }} Lease a client of the application's pool */
/** @typedef {PgControl | MysqlControl} DriverControl */
/**
 * @typedef {object} Driver
 * @property {Dialect} dialect
 * @property {new (client: any, first?: any) => DriverControl} Control
 * @property {(client: any) => Connection | Promise<Connection>} asConnection
 * @property {(pool: any) => Promise<Lease>} leaseFrom
 * @property {(pool: any) => Promise<Connection>} openBeside
 * @property {(client: any, line: Line) => any} standIn
 * @property {(sample: any) => void} watchPools watches all pools of the class of this pool or prototype
 * @property {(client: any, sql: string, values: Value[]) => Promise<unknown>} queryValue
 * @property {Driver["queryValue"]} [queryAlone] replaces it for a statement that commits by itself
 */

const PLAIN_BEGIN = /^(begin|start transaction);?$/i;
const NOT_THE_WORK = "with instanceUrl, the store's transaction() must not open a second transaction";

/**
 * Controls one transaction. The ORM and the work get a subclass's `guarded`, the library uses the client itself.
 * Each further request of a part has a control and a handle of its own, but only the first control ends the transaction.
 */
class Control {
  /** The ORM has begun its transaction. */
  isBegun = false;
  /** The library ends the work and runs the hooks, because the transaction is a branch. */
  isBranch = false;
  isCommitted = false;
  beforeCommit = async () => {};
  afterRelease = ignore;
  giveUp = () => void this.guard.doom(new Error("the work must neither release nor close its connection"));
  #putsOffBegin = currentContext()?.putsOffBegin === true;

  /** @param {ConstructorParameters<typeof Guard>[0]} endingOf @param {(guard: Guard) => Lender} makeLender */
  constructor(endingOf, makeLender) {
    this.guard = new Guard(endingOf);
    this.nesting = new Nesting(this.guard);
    this.lender = makeLender(this.guard);
    this.ormHooks = this.lender.root.hooks;
  }

  /** A branch begins its transaction with its claim, which saves round trips. @param {string} sql of the ORM */
  putsOff(sql) {
    return this.#putsOffBegin && !this.isBegun && PLAIN_BEGIN.test(sql);
  }

  /** @param {() => boolean} [isExempt] */
  close(isExempt) {
    this.nesting.checkEnded();
    return this.lender.close(isExempt);
  }

  hasLateStatement() {
    return this.guard.hasLateStatement;
  }

  hooks() {
    return this.ormHooks;
  }
}

/**
 * @template Tx
 * @template {Lease} [Leased=Lease]
 */
class DriverStore {
  /** @type {WeakMap<any, DriverControl>} */
  #controls = new WeakMap();
  #driver;
  #orm;
  /** @type {PrivateHooks} */
  [PRIVATE_HOOKS];

  /**
   * @param {Driver} driver
   * @param {object} orm
   * @param {PrivateHooks} orm.hooks
   * @param {() => Promise<Leased>} orm.lease
   * @param {(control: DriverControl, lease: Lease & Partial<Leased>) => Promise<Tx>} orm.begin
   *   returns a handle on `control.guarded`. The lease of a loan has only the members of Lease
   * @param {(tx: Tx, sql: string, values: Value[]) => Promise<unknown>} orm.queryIn for any of the ORM's handles
   */
  constructor(driver, orm) {
    this.dialect = driver.dialect;
    this.#driver = driver;
    this.#orm = orm;
    this[PRIVATE_HOOKS] = orm.hooks;
    addTraits(this, {
      isAutocommit: () => false, // unless the adapter knows handles that are no transactions
      commitsOrFails: (tx) => this.#controls.has(tx),
      isBroken: (tx) => this.#controls.get(tx)?.isBroken(),
      discard: (tx) => this.#controls.get(tx)?.discard(),
      lenderOf: (tx) => this.#controls.get(tx)?.lender,
      inner: (client, work) => this.#run(/** @type {Leased} */ ({ client, release: client.release }), work),
      setLevel: (tx, level) => this.#controls.get(tx)?.setLevel(level),
      watch: (tx, savepoint) => this.#controls.get(tx)?.nesting.run(savepoint) ?? savepoint(),
    });
  }

  /** @param {(tx: Tx) => Promise<void>} work */
  async transaction(work) {
    await this.#orm.hooks.demand();
    const first = this.#controls.get(currentContext()?.continues);
    return this.#run(first ? /** @type {Leased} */ ({ client: first.client }) : await this.#orm.lease(), work, first);
  }

  /** @param {Leased} lease @param {(tx: Tx) => Promise<void>} work @param {DriverControl} [first] of an open part */
  async #run(lease, work, first) {
    const [control, loan] = [new this.#driver.Control(lease.client, first), loanOf(lease.client)];
    if (first) control.lender.follow(first.lender);
    control.lender.store = this;
    control.lender.database = databaseOf(lease.client);
    /** @type {{ error: unknown } | undefined} */
    let failure;
    try {
      const tx = await this.#orm.begin(control, lease);
      this.#controls.set(tx, control);
      control.isBegun = true;
      await work(tx);
      if (first) throw new Error(NOT_THE_WORK);
      if (!control.isBranch) await control.beforeCommit();
      await control.close();
      loan?.hooks.afterCommit.push(...control.ormHooks.afterCommit);
      loan?.hooks.afterAbort.push(...control.ormHooks.afterAbort);
      await control.commit();
      control.isCommitted = true;
    } catch (error) {
      failure = { error };
      await control.close().catch(ignore);
      if (!first) await control.rollBack();
    }
    if (first) control.afterRelease();
    else await control.release(lease).finally(control.afterRelease);
    if (!control.isBranch && (failure ? !control.isBroken() : !loan))
      for (const hook of control.ormHooks[failure ? "afterAbort" : "afterCommit"]) await hook();
    if (failure) throw failure.error;
  }

  /** @param {string} sql @param {Value[]} values @param {Tx} [tx] */
  async query(sql, values, tx) {
    if (tx) return this.#orm.queryIn(tx, sql, values);
    const lease = await this.#orm.lease();
    let isUnusable = false;
    try {
      return await (this.#driver.queryAlone ?? this.#driver.queryValue)(lease.client, sql, values);
    } catch (error) {
      isUnusable = showsLoss(serverError(error));
      throw error;
    } finally {
      await lease.release(isUnusable);
    }
  }

  /** @param {Tx} tx @returns {TransactionControl | undefined} */
  control(tx) {
    const control = this.#controls.get(tx);
    if (control) control.isBranch = true;
    return control;
  }
}

/**
 * Lets an ORM begin a transaction and hand it out. Its callback never returns, so the ORM never ends the transaction.
 * @param {(callback: (tx: any) => Promise<void>) => PromiseLike<unknown>} transaction
 * @returns {Promise<any>}
 */
function beginOnly(transaction) {
  return new Promise((resolve, reject) => {
    const callback = (/** @type {unknown} */ tx) => {
      resolve(tx);
      return deferred().promise;
    };
    transaction(callback).then(undefined, reject);
  });
}

exports.Control = Control;
exports.DriverStore = DriverStore;
exports.NOT_THE_WORK = NOT_THE_WORK;
exports.beginOnly = beginOnly;
