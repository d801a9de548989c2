// One transaction of the store, from the claim to the ending. It notes how far it got, whatever the store reports.
const { PING } = require("../postgres/statements.cjs");
const { AsyncLocalStorage } = require("../shared/builtins.cjs");
const { runInContext, runInScope, within } = require("../shared/context.cjs");
const { Refused, TryLater, Unavailable } = require("../shared/errors.cjs");
const { explain, showsLoss } = require("../shared/failures.cjs");
const { traitsOf } = require("../shared/stores/traits.cjs");
const { deferred, ignore } = require("../shared/waiting.cjs");

/** @import { Scope } from "../shared/context.cjs" */
/** @import { Doubts } from "../shared/doubts.cjs" */
/** @import { Database, WorkCalls } from "./database.cjs" */
/** @import { CurrentBranch, Hooks, Store, TransactionControl } from "../index.cjs" */

/**
 * @typedef {object} Plan
 * @property {(calls: WorkCalls, control: TransactionControl) => Promise<boolean>} claim false: the work must not run
 * @property {(attempt: Attempt, tx: any) => CurrentBranch} branch
 * @property {(tx: any) => Promise<void>} work
 * @property {(calls: WorkCalls) => Promise<unknown>} [keep] follows the work, whose failure it shares
 * @property {(calls: WorkCalls) => Promise<unknown>} [leave] comes before the commit
 * @property {(calls: WorkCalls, attempt: Attempt) => Promise<boolean>} [needsPrepare] Default: true without `leave`
 * @property {Doubts} doubts
 * @property {Scope} [scope] of the outgoing calls of the work
 * @property {boolean} [mayStayOpen] `needsPrepare` may keep the transaction open for further requests
 * @property {unknown} [continues] the `tx` of such an attempt, on whose connection this one runs
 */
/** @typedef {"connecting" | "claiming" | "unclaimed" | "working" | "ending" | "prepared" | "committed"} Stage */

/**
 * Marks the code of a store's transaction(), without the function in it. A subclass may run queries after the work.
 * @type {import("node:async_hooks").AsyncLocalStorage<Attempt | undefined>}
 */
const storeCode = new AsyncLocalStorage();

/** Makes the store roll back a transaction that is empty. Each prepare throws one, so it captures no stack. */
const nothingToCommit = (message = "") => Object.assign(Object.create(Error.prototype), { message, stack: message });

/** Stands in for a store of two methods. @param {Store<any>} store @param {any} tx @returns {TransactionControl} */
const plainControl = (store, tx) => ({ query: (sql, values) => store.query(sql, values, tx), close: async () => {} });

/** @param {Hooks | undefined} hooks */
const countHooks = (hooks) => (hooks ? hooks.afterCommit.length + hooks.afterAbort.length : 0);

class Attempt {
  /** @type {Stage} */
  stage = "connecting";
  /** @type {{ error: unknown } | undefined} */
  failure;
  /** The connection of the work is lost. */
  isBroken = false;
  /** The function has begun, and has not ended. */
  isWorking = false;
  /** The store vouches that a fulfilled transaction has committed. */
  isControlled = false;
  /** @type {Hooks} */
  hooks = { afterCommit: [], afterAbort: [] };
  /** Lists of events take several statements, between which the work must not end. @type {Promise<unknown>[]} */
  lists = [];
  /** @type {WorkCalls | undefined} */
  calls;
  /** The handle of the work. @type {unknown} */
  tx;
  /** @type {TransactionControl | undefined} */
  #control;
  #hooksOfStore = 0;
  #database;
  #plan;

  /** @param {Database} database @param {Plan} plan */
  constructor(database, plan) {
    this.#database = database;
    this.#plan = plan;
    this.doubts = plan.doubts;
  }

  /** The work has registered a hook, with the library or with the ORM. Valid until the transaction ends. */
  get hasHooks() {
    return countHooks(this.hooks) + countHooks(this.#control?.hooks?.()) > this.#hooksOfStore;
  }

  /** A statement of the work came after its end, and was rejected. */
  get hasLateStatement() {
    return this.#control?.hasLateStatement?.() ?? false;
  }

  /** The driver's connection, if the store is one of the package. */
  get client() {
    return /** @type {{ client?: unknown } | undefined} */ (this.#control)?.client;
  }

  /** The wait of the ending for the standby was cancelled. Only the stores on pg can tell. */
  get missesStandby() {
    return /** @type {{ missesStandby?: boolean } | undefined} */ (this.#control)?.missesStandby === true;
  }

  get hasLostConnection() {
    return this.#control?.isBroken?.() ?? false;
  }

  /** Never rejects: `stage` and `failure` tell the result. */
  async run() {
    try {
      await this.#transact();
      // Knex fulfils a transaction that the work has rolled back.
      if (this.failure) [this.stage, this.isBroken] = ["working", false];
      else if (this.stage === "ending") this.stage = "committed";
      else if (this.stage === "connecting") throw new Error("the store's transaction() did not run its argument");
    } catch (error) {
      if (this.stage !== "prepared" && this.stage !== "unclaimed") this.failure ??= { error };
    }
    this.isBroken ||= this.hasLostConnection;
    const ofOrm = this.#control?.hooks?.();
    this.hooks.afterCommit.unshift(...(ofOrm?.afterCommit ?? []));
    this.hooks.afterAbort.unshift(...(ofOrm?.afterAbort ?? []));
    return this;
  }

  async #transact() {
    const [database, { continues }] = [this.#database, this.#plan];
    if (!continues) database.waits.check();
    const catalog = "catalog" in database ? database.catalog : undefined;
    const context = { putsOffBegin: true, continues, mayStayOpen: this.#plan.mayStayOpen ? { catalog } : undefined };
    const begun = deferred();
    let isAbandoned = false;
    let body = Promise.resolve();
    const transact = async () =>
      this.#database.store.transaction((tx) => {
        begun.resolve();
        if (isAbandoned) return Promise.reject(nothingToCommit());
        return (body = storeCode.run(undefined, () => this.#body(tx)));
      });
    const transaction = storeCode.run(this, () => within(context, transact));
    isAbandoned = !(await this.#database.waits.wait(Promise.race([begun.promise, transaction])));
    if (isAbandoned) throw new Unavailable("the pool has no free connection");
    await transaction.finally(() => body.catch(ignore));
  }

  /** A store may run this again, in a new transaction. @param {any} tx */
  async #body(tx) {
    const { store } = this.#database;
    const own = store.control?.(tx);
    const control = (this.#control = own ?? plainControl(store, tx));
    [this.tx, this.isControlled] = [tx, own !== undefined];
    [this.failure, this.isBroken, this.hooks] = [undefined, false, { afterCommit: [], afterAbort: [] }];
    try {
      await this.#advance(tx, control);
    } catch (error) {
      this.failure = { error };
      if (this.stage === "working" && !control.isBroken) this.isBroken = await this.#probe(control, error);
      throw error;
    }
    // A rollback keeps an ORM from treating prepared work as committed.
    if (this.stage !== "ending") throw nothingToCommit(`the branch is ${this.stage}`);
  }

  /** @param {any} tx @param {TransactionControl} control */
  async #advance(tx, control) {
    const calls = (this.calls = this.#database.workIn(control));
    const { claim, keep, leave, needsPrepare } = this.#plan;
    this.stage = "claiming";
    if (!(await claim(calls, control))) return void (this.stage = "unclaimed");
    this.stage = "working";
    this.#hooksOfStore = countHooks(control.hooks?.());
    await runInScope(this.#plan.scope ?? { handler: this }, () => this.#work(tx, control));
    if (control.isBroken?.()) throw new Unavailable("the connection of the work is lost");
    if (keep) await keep(calls);
    this.stage = "ending";
    if (leave) return void (await leave(calls));
    if (needsPrepare && !(await needsPrepare(calls, this))) return void (this.stage = "unclaimed");
    await calls.prepare();
    this.stage = "prepared";
  }

  /** @param {any} tx @param {TransactionControl} control */
  async #work(tx, control) {
    const isStoreCode = () => storeCode.getStore() === this;
    const [{ store }, part] = [this.#database, this.#plan.scope?.part];
    const lender = traitsOf(store).lenderOf?.(tx);
    lender?.start(this.doubts, part);
    if (part) part.lender = lender;
    this.isWorking = true;
    try {
      const branch = this.#plan.branch(this, tx);
      // The work around a block on a second database may await that block's tasks, so they cannot wait for the outcome.
      const background = part?.surroundings ? undefined : part;
      await runInContext({ ...part?.surroundings, store, tx, branch, lender, work: lender, background }, async () => {
        await this.#plan.work(tx);
        if (this.lists.length > 0) await Promise.allSettled(this.lists);
        if (part) await lender?.guard.idle(() => part.hasOpenTransaction);
        await control.beforeCommit?.();
        part?.close();
      });
    } catch (error) {
      this.isWorking = false;
      await control.close(isStoreCode).catch(ignore);
      throw this.doubts.failure ?? error;
    }
    this.isWorking = false;
    await control.close(isStoreCode);
    if (this.doubts.failure) throw this.doubts.failure;
  }

  /**
   * Tells whether the connection is lost. A socket's error does not say whose socket it was, so this asks the server.
   * @param {TransactionControl} control
   * @param {unknown} error
   */
  async #probe(control, error) {
    const { store } = this.#database;
    if (error instanceof Refused || error instanceof TryLater || explain(store, error)) return false;
    return control.query(PING, [""]).then(
      () => false,
      (failure) => !(failure instanceof Refused) && showsLoss(explain(store, failure)),
    );
  }
}

exports.Attempt = Attempt;
