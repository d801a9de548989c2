// Watches statements on connections that commit by themselves: before the work, beside it, and after it.
const { currentContext, isInBackground } = require("../context.cjs");
const { serverError } = require("../failures.cjs");
const { ignore } = require("../waiting.cjs");
const { readStatement } = require("./statement.cjs");

/** @import { Dialect, Log } from "../../index.cjs" */
/** @import { Lender } from "./lender.cjs" */
/** @import { Line, Order } from "./loan.cjs" */
/** @import { Statement } from "./statement.cjs" */

/** @typedef {{ before?: string, first?: string, after?: string }} Frame the SQL around a transaction, and in it */
/** @typedef {(() => void) | undefined} Verdict call it after a success, because the statement may prove to write */
/**
 * @typedef {object} Watch
 * @property {() => boolean} isActive
 * @property {(statement: Statement, database: string | undefined) => Verdict | Promise<Verdict>} check may throw
 * @property {Record<Dialect, Frame> | undefined} frames
 * @property {(error: any) => unknown} explain returns the error for the application
 * @property {Promise<unknown>} [ready] no connection is taken before it is fulfilled, and `frames` may change
 * @property {PartReader} [part] serves the plain reads
 */
/**
 * An open part, as the code before the handler of a further request uses it.
 * @typedef {object} PartReader
 * @property {object} store
 * @property {any} client the driver's connection
 * @property {() => boolean} isActive the request is the next one of the part, and its handler has not begun
 * @property {(send: () => PromiseLike<any>, sql: string) => Promise<{ result: any } | undefined>} read gives
 *   nothing if the statement needs a real connection
 * @property {(statement: Statement) => undefined} check throws if the statement reads on another connection
 */

const BYPASS = "this write would survive an abort: use the transaction's connection, or outsideTransaction()";
const UNSEEN =
  "another connection cannot see what this request has written: use the transaction's, or outsideTransaction()";
const EARLY_UNLOCK =
  "a session lock ends before the writes under it commit: use pg_advisory_xact_lock(), or FOR UPDATE in place of GET_LOCK()";
const OWN_ROW =
  "the request's joined work may hold this row until the response has left: move the statement into the handler";
const NOT_COMMITTED =
  "a background task cannot write, because the transaction that started it is not known to have committed: " +
  "await the task in its own handler, or start it in outsideTransaction()";
const READ_ONLY = {
  postgresql: { first: "SET TRANSACTION READ ONLY" },
  mysql: { before: "SET TRANSACTION READ ONLY" },
};
const IMPATIENT = {
  postgresql: { first: "SET LOCAL lock_timeout = '5s'" },
  mysql: {
    before: "SET @concordat_wait = @@innodb_lock_wait_timeout, innodb_lock_wait_timeout = 5",
    after: "SET innodb_lock_wait_timeout = @concordat_wait",
  },
};

/** @param {any} client of pg, mysql2 or mariadb @returns {string | undefined} */
const databaseOf = (client) => client.database ?? client.config?.database ?? client.info?.database;

/** Databases with equal names may be one, or a primary and its replica. @param {Lender} work @param {string} [name] */
function checkRead(work, name, unlocks = false) {
  if (name && work.database && name !== work.database) return undefined;
  const raise = () => work.doubts?.raise(unlocks ? "early-unlock" : "unseen-write", unlocks ? EARLY_UNLOCK : UNSEEN);
  const judge = (/** @type {boolean} */ isHidden) => (isHidden ? raise : undefined);
  const isHidden = work.hidesWrite();
  return typeof isHidden === "boolean" ? judge(isHidden) : isHidden.then(judge);
}

/** Turns the refusal of a write by READ_ONLY into a doubt. @param {unknown} error @param {() => void} raise */
function explainReadOnly(error, raise) {
  try {
    if (serverError(error)?.sqlstate === "25006") raise();
    return error;
  } catch (doubt) {
    return doubt;
  }
}

/** Rule 6. @param {Lender} work @returns {Watch} */
const besideWork = (work) => ({
  isActive: () => currentContext()?.work === work && !work.guard.isClosed,
  check({ effect, unlocks }, database) {
    if (effect === "writes") return void work.doubts?.raise("bypass", BYPASS);
    return effect === "none" ? undefined : checkRead(work, database, unlocks);
  },
  frames: READ_ONLY,
  explain: (error) => explainReadOnly(error, () => work.doubts?.raise("bypass", BYPASS)),
});

/**
 * For a route that serves a request of a transaction without joining it.
 * @param {() => boolean} isActive
 * @param {() => void} raise the doubt
 * @returns {Watch}
 */
const inUnwrappedRoute = (isActive, raise) => ({
  isActive,
  check: ({ effect }) => void (effect === "writes" && raise()),
  frames: READ_ONLY,
  explain: (error) => explainReadOnly(error, raise),
});

/**
 * For middleware that holds the response of a joined request back. Its SQL may wait for a row of its own request.
 * @param {{ writableEnded: boolean }} response
 * @param {Log} log
 * @returns {Watch}
 */
const beforeResponse = (response, log) => ({
  isActive: () => !response.writableEnded,
  check: () => undefined,
  frames: IMPATIENT,
  explain(error) {
    const known = serverError(error);
    if (known?.sqlstate !== "55P03" && known?.errno !== 1205) return error;
    log.warn(`concordat: a statement has waited 5 s for a lock: ${OWN_ROW}`);
    return Object.assign(error, { message: `${error.message}: ${OWN_ROW}` });
  },
});

/** @param {PartReader} part @returns {Watch} */
const beforeHandler = (part) => ({
  part,
  isActive: part.isActive,
  check: part.check,
  frames: undefined,
  explain: (error) => error,
});

/**
 * For a task that outlives its handler. Its reads wait for the outcome too: they would miss the handler's writes, and
 * the task could later overwrite those with what it has read.
 * @param {Promise<boolean>} hasCommitted
 * @returns {Watch}
 */
function inBackground(hasCommitted) {
  const refuse = () => {
    throw new Error(NOT_COMMITTED);
  };
  /** @type {Watch} */
  const watch = {
    // Only the database knows whether a function or a procedure writes.
    ready: hasCommitted.then((has) => (watch.frames = has ? undefined : READ_ONLY)),
    isActive: () => true,
    async check({ effect }) {
      await watch.ready;
      return watch.frames && effect === "writes" ? refuse() : undefined;
    },
    frames: undefined,
    explain: (error) => (watch.frames ? explainReadOnly(error, refuse) : error),
  };
  return watch;
}

/**
 * Returns the watch for a connection that the running code takes from a pool.
 * @param {{ has(store: any): boolean }} stores those on that pool
 */
function currentWatch(stores) {
  const { work, watch: given, parts, background } = currentContext() ?? {};
  if (background && isInBackground()) return inBackground(background.hasCommitted());
  const watch = work ? besideWork(work) : given;
  if (watch?.isActive()) return watch;
  const part = parts?.find(({ store, isActive }) => stores.has(store) && isActive());
  return part && beforeHandler(part);
}

/** A real connection under a watch. @implements {Line} */
class WatchedLine {
  #isInTransaction = false;
  /** Of the code that has asked for the connection, until the first statement. */
  #takerContext = currentContext();
  /** The frame of the open transaction. @type {Frame | undefined} */
  #frame;
  /** @type {Promise<unknown>} */
  #queue = Promise.resolve();
  #watch;
  #dialect;
  #connection;

  /**
   * @param {Watch} watch
   * @param {Dialect} dialect
   * @param {object} connection
   * @param {string | undefined} connection.database
   * @param {(sql: string) => Promise<unknown>} connection.query
   * @param {(isUnusable: boolean) => unknown} connection.release
   */
  constructor(watch, dialect, connection) {
    this.#watch = watch;
    this.#dialect = dialect;
    this.#connection = connection;
  }

  /** @param {Order} order */
  run(order) {
    // pool.query() issues its statement when it asks for the connection, which may come after the watch has ended.
    const isActive = this.#watch.isActive() || (!!this.#takerContext && this.#takerContext === currentContext());
    this.#takerContext = undefined;
    const result = this.#queue.then(() => this.#run(order, isActive));
    this.#queue = result.catch(ignore);
    return result;
  }

  /** @param {Order} order @param {boolean} isActive the watch was, when the statement was issued */
  async #run({ sql, send, isCursor }, isActive) {
    const statement = readStatement(sql, this.#dialect);
    const { control, effect } = statement;
    const verdict = isActive ? await this.#watch.check(statement, this.#connection.database) : undefined;
    const frame = isActive ? this.#watch.frames?.[this.#dialect] : undefined;
    if (isCursor) verdict?.();
    const isWrapped =
      frame && !this.#isInTransaction && effect !== "none" && (control !== "begin" || statement.hasWork);
    let ending = "ROLLBACK";
    try {
      if (isWrapped) await this.#begin(frame, () => this.#connection.query("BEGIN"));
      const result = await (control === "begin" && !this.#isInTransaction ? this.#begin(frame, send) : send(verdict));
      verdict?.();
      ending = "COMMIT";
      return result;
    } catch (error) {
      throw isActive || this.#frame ? this.#watch.explain(error) : error;
    } finally {
      if (isWrapped && !control) await this.#connection.query(ending).finally(() => this.#end());
      else if (control === "commit" || control === "rollback") await this.#end();
    }
  }

  /** @param {Frame | undefined} frame @param {() => PromiseLike<unknown>} begin */
  async #begin(frame, begin) {
    if (frame?.before) await this.#connection.query(frame.before);
    [this.#frame, this.#isInTransaction] = [frame, true];
    const result = await begin();
    if (frame?.first) await this.#connection.query(frame.first);
    return result;
  }

  async #end() {
    const after = this.#frame?.after;
    [this.#frame, this.#isInTransaction] = [undefined, false];
    if (after) await this.#connection.query(after);
  }

  /** @param {unknown} [isUnusable] */
  release(isUnusable) {
    if (isUnusable) this.#connection.release(true);
    else this.#queue.then(() => this.#connection.release(false)).catch(ignore);
  }
}

exports.EARLY_UNLOCK = EARLY_UNLOCK;
exports.WatchedLine = WatchedLine;
exports.beforeResponse = beforeResponse;
exports.currentWatch = currentWatch;
exports.databaseOf = databaseOf;
exports.inUnwrappedRoute = inUnwrappedRoute;
