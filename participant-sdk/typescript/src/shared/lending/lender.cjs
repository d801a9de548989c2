// Runs the application's transactions inside one real transaction. docs/internals/inner-transactions.md has the rules.
const { currentContext } = require("../context.cjs");
const { deferred, ignore, settlesWithin } = require("../waiting.cjs");
const { enclosingOf } = require("./blocks.cjs");
const { Inner, Loan } = require("./loan.cjs");
const { rankOf, readStatement } = require("./statement.cjs");
const { EARLY_UNLOCK } = require("./watch.cjs");

/** @import { Part } from "../../joining/part.cjs" */
/** @import { MysqlReal } from "../../mysql/mysql_real.cjs" */
/** @import { PgReal } from "../../postgres/pg_real.cjs" */
/** @import { Doubts } from "../doubts.cjs" */
/** @import { Guard } from "../stores/guard.cjs" */
/** @import { Order } from "./loan.cjs" */
/** @import { Level, Statement } from "./statement.cjs" */

const TURN_WAIT = 5000;
const [READ_COMMITTED, REPEATABLE_READ, SERIALIZABLE] = [1, 2, 3];
const ONLY_BEGINS = /^\s*(begin|start transaction|set transaction)\b[^;]*;?$/i;
const ONE_TRANSACTION = "put both into one transaction, and use only its handle";
const NESTED = `a statement runs on a second connection inside a transaction that has written: ${ONE_TRANSACTION}`;
const WAITED = `a statement has waited 5 s for another transaction of the same work: ${ONE_TRANSACTION}`;
const RETURNED = `a reader has lost its snapshot to another transaction of the same work: ${ONE_TRANSACTION}`;
const OLD_SNAPSHOT =
  "a transaction reads the snapshot of an earlier one: use READ COMMITTED, or declare the endpoint's `isolation`";
const READ_ONLY = "a read-only transaction writes: remove the write or the mode";
const COMPUTED_NAME = "a local setting with a computed name has outlived its transaction: give it a constant name";
const STILL_OPEN = "the function has ended while a nested transaction is still open: await it";
const FAILED_ALONE = "a failed statement has ended the work: to go on after its error, give it its own transaction";
const UNDOES_OTHERS = "the rollback of a nested transaction has also undone other statements: run nothing beside it";

class Lender {
  /** The connection of the work's own handle. It takes no COMMIT. */
  root = new Loan(this, {});
  /** The store that has opened the real transaction. @type {object | undefined} */
  store;
  /** The name of its database, if the driver tells it. @type {string | undefined} */
  database;
  /** None in a local transaction, where inner ones are plain savepoints. @type {Doubts | undefined} */
  doubts;
  isPart = false;
  /** Rule 7. */
  isOne = true;
  /** The work is one transaction outside a distributed one too, so only its end raises a deferred violation. */
  defersViolations = true;
  /** It serves a further request of an open part. */
  isFurther = false;
  /** In the first lender of an open part: that of its latest request. @type {Lender} */
  latest = this;
  /** What the transactions that have ended show in their text. */
  seen = { writes: 0, locks: 0, unknown: 0, notifies: false };
  /** The transactions that have their turn. Only an overlap makes them more than one. @type {Inner[]} */
  #entered = [];
  /** @type {Set<Inner>} */
  #begun = new Set();
  #isHeld = true;
  #isUnsure = false;
  /** No statement of the application has run in the real transaction. */
  #isFresh = true;
  #owesEnd = false;
  /** The store has sent statements of its own, whose effect a restart would lose. */
  #hasSetup = false;
  #mayStayOpen = currentContext()?.mayStayOpen !== undefined;
  /** It has made a local setting that no commit can restore. @type {Inner | Loan | undefined} */
  #hider;
  #keepsHandle = false;
  #hasLent = false;
  #isIncomplete = false;
  /** @type {Level | undefined} */
  #level;
  /** @type {Level | undefined} */
  #defaultLevel;
  /** The owner of the snapshot. @type {Inner | Loan | undefined} */
  #reader;
  /** @type {Promise<unknown>} */
  #queue = Promise.resolve();
  #queued = 0;
  #standIn;

  /** @param {PgReal | MysqlReal} real @param {Guard} guard @param {(loan: Loan) => any} standIn */
  constructor(real, guard, standIn) {
    this.real = real;
    this.guard = guard;
    this.#standIn = standIn;
  }

  /** Makes this the transaction of a function or a part. @param {Doubts} doubts @param {Part} [part] */
  start(doubts, part) {
    this.doubts = doubts;
    this.isPart = part !== undefined;
    this.isOne = part?.isOne ?? true;
    this.defersViolations = part?.isLocal ?? true;
    if (this.isFurther) return;
    this.#isHeld = this.isOne || this.#hasSetup;
    this.#level = this.real.openedLevel;
    this.#defaultLevel = this.isOne ? undefined : this.#level;
  }

  /** Takes the real transaction over from the earlier requests of an open part. @param {Lender} first */
  follow(first) {
    const earlier = first.latest;
    [first.latest, this.isFurther, this.#mayStayOpen, this.seen] = [this, true, true, { ...earlier.seen }];
    [this.#level, this.#defaultLevel, this.#isUnsure] = [earlier.#level, first.#defaultLevel, earlier.#isUnsure];
    if (this.real.hasHiddenSetting) this.#hider = earlier.root;
    this.#reader = earlier.#reader ?? (this.real.dialect === "postgresql" ? earlier.root : undefined);
  }

  /** For a further request. @param {Level | undefined} declared by its endpoint */
  async beginRequest(declared) {
    if (this.#hider) this.doubts?.raise("unclear-setting", COMPUTED_NAME);
    const level = (this.#defaultLevel = declared ?? this.#defaultLevel ?? (await this.real.defaultLevel()));
    if (this.isOne) await this.#checkLevel(level);
  }

  /** Comes after close() if the part stays open. @param {number} milliseconds for which the session may be idle */
  async endRequest(milliseconds) {
    for (const reader of this.#entered.toReversed()) await this.real.suspend(reader);
    await this.real.endRequest(milliseconds);
  }

  /**
   * Runs a guard's read. Above READ COMMITTED it returns nothing, because the read would take or share the snapshot.
   * @param {() => PromiseLike<unknown>} send
   * @param {string} sql
   */
  async readBeforeRequest(send, sql) {
    if (this.real.hasHiddenSetting) return undefined; // the read would run with that setting
    const level = this.#level ?? (await this.real.level());
    return rankOf(level) > READ_COMMITTED ? undefined : this.real.readOnly(send, sql);
  }

  /** A transaction is open that must not be cut off. A reader without a callback may never end. */
  get isBusy() {
    return [...this.#begun].some((one) => one.loan.traits.isMarked || one.hasWritten || one.hasLocked);
  }

  /** The store may have changed the session in a way that the end of a request cannot undo. */
  get hasLastingSetup() {
    return this.#hasSetup && this.real.dialect === "mysql";
  }

  /** The application has asked for the handle, so statements there are one transaction, and not bare. */
  keepHandle() {
    this.#keepsHandle = true;
  }

  get keepsHandle() {
    return this.#keepsHandle;
  }

  /** Returns a connection for the application. @param {{ mustEnd?: boolean }} [traits] */
  lend(traits) {
    const { block: found, lendsAll } = currentContext() ?? {};
    const block = found?.loan ? undefined : found;
    // No code of the application runs inside an implicit transaction of Prisma, so other statements can wait for it.
    const { adopts, hasNoCallback = !block && !lendsAll } = block ?? {};
    const loan = new Loan(this, { adopts, ...traits, isMarked: !hasNoCallback });
    if (block) block.loan = loan;
    this.#hasLent = true;
    return this.#standIn(loan);
  }

  /** @param {Loan} loan @param {Order} order */
  async run(loan, order) {
    const { guard, real } = this;
    guard.statements += 1;
    if (loan === this.root) {
      if (!guard.admit(order.sql)) return order.skip("ROLLBACK");
      if (guard.isClosed) return guard.track(order.send());
      if (!this.doubts && !this.#hasLent) return guard.track(this.#setUp(order));
    }
    const statement = readStatement(order.sql, real.dialect, order.values);
    if (currentContext()?.library === "locking") statement.effect = "locks";
    const enclosing = enclosingOf(loan);
    if (loan === this.root) return guard.track(this.#runOnHandle(statement, enclosing, order));
    const isControl = statement.control && !statement.hasWork;
    if (!(isControl && statement.control === "rollback") && !guard.admit(isControl ? "" : order.sql))
      return order.skip("ROLLBACK");
    const result = loan.queue.then(() => this.#runOnLoan(loan, statement, enclosing, order));
    loan.queue = result.catch(ignore);
    return guard.track(result);
  }

  /** Runs a statement of the store that comes before the work. @param {Order} order */
  #setUp(order) {
    const begins = ONLY_BEGINS.test(order.sql);
    this.#hasSetup ||= !begins;
    if (begins ? !this.isFurther : !this.#mayStayOpen) return order.send();
    const statement = readStatement(order.sql, this.real.dialect, order.values);
    if (!begins) return this.#exclusive(() => this.real.remember(statement).then(() => order.send()));
    this.#defaultLevel = statement.level ?? this.#defaultLevel;
    return Promise.resolve(order.skip("BEGIN"));
  }

  /** @param {Statement} statement @param {Inner[]} enclosing @param {Order} order */
  #runOnHandle(statement, enclosing, order) {
    // A function without inner transactions keeps the pipelining of its driver.
    if (this.isPart || this.#hasLent || this.#queued > 0 || statement.unlocks)
      return this.#perform(this.root, statement, enclosing, order);
    if (statement.effect === "writes") this.seen.writes += 1;
    this.real.keep(statement);
    return order.send();
  }

  /** @param {Loan} loan @param {Statement} statement @param {Inner[]} enclosing @param {Order} order */
  async #runOnLoan(loan, statement, enclosing, order) {
    const { control, level, isReadOnly } = statement;
    if (control === "commit" || control === "rollback") return order.skip(await this.#end(loan, control));
    if (control === "begin" && !loan.inner) {
      loan.inner = Object.assign(new Inner(loan, "block"), loan.nextMode);
      loan.inner.endsSettings = this.doubts !== undefined;
      loan.nextMode = {};
      this.#begun.add(loan.inner);
    }
    if (control) {
      const { inner } = loan;
      if (level && this.isOne) await this.#exclusive(() => this.#checkLevel(level));
      if (level && inner?.isEntered && !(await this.#exclusive(() => this.#leaveForLevel(inner))))
        throw new Error("SET TRANSACTION ISOLATION LEVEL must come before any query");
      const mode = { ...(level && { level }), ...(isReadOnly !== undefined && { isReadOnly }) };
      if (inner || this.real.dialect === "mysql") Object.assign(inner ?? loan.nextMode, mode);
      if (!statement.hasWork) return order.skip(control === "begin" ? "BEGIN" : "SET");
    }
    return this.#perform(loan, statement, enclosing, order);
  }

  /** @param {Inner} inner */
  async #leaveForLevel(inner) {
    return !inner.hasRead && this.#entered.at(-1) === inner && this.#stepAside(inner, true);
  }

  /**
   * Returns the transaction of a statement.
   * @param {Loan} loan
   * @param {Statement} statement
   * @param {Inner[]} enclosing
   */
  #innerFor(loan, statement, [host]) {
    if (loan.inner) return loan.inner;
    const isOnHandle = loan === this.root;
    const isAdopted = this.isOne || (isOnHandle && (host?.loan.traits.adopts || currentContext()?.library));
    if (host && isAdopted && this.#begun.has(host)) return host;
    this.#keepsHandle ||= isOnHandle && statement.setsSavepoint === true;
    const inner = new Inner(loan, this.isOne || (isOnHandle && this.#keepsHandle) ? "handle" : "bare");
    inner.endsSettings = inner.kind === "bare";
    return inner;
  }

  /**
   * Waits for the turn.
   * @param {Loan} loan
   * @param {Statement} statement
   * @param {Inner[]} enclosing
   * @param {Order} order
   */
  async #perform(loan, statement, enclosing, order) {
    for (;;) {
      const { blocker, result } = await this.#exclusive(async () => {
        this.guard.check();
        const inner = this.#innerFor(loan, statement, enclosing);
        const blocker = await this.#makeWay(inner, enclosing);
        return { blocker, result: blocker ? undefined : await this.#execute(inner, statement, order) };
      });
      if (!blocker) return result;
      if (!blocker.isEntered || (await settlesWithin(blocker.left.promise, TURN_WAIT))) continue;
      this.doubts?.raise("overlap", WAITED);
      blocker.isShared = true;
    }
  }

  /** Runs a task alone on the connection. @template T @param {() => Promise<T>} task */
  #exclusive(task) {
    this.#queued += 1;
    const result = this.#queue.then(task).finally(() => (this.#queued -= 1));
    this.#queue = result.catch(ignore);
    return result;
  }

  /**
   * After a failed statement of the library the state of the transaction is unknown.
   * @template T
   * @param {Promise<T>} sent
   */
  #vital(sent) {
    return sent.catch((error) => Promise.reject(this.guard.doom(error)));
  }

  /**
   * Rule 5. Returns the transaction to wait for.
   * @param {Inner} inner
   * @param {Inner[]} enclosing
   * @returns {Promise<Inner | undefined>}
   */
  async #makeWay(inner, enclosing) {
    for (let top; (top = this.#entered.at(-1)) && top !== inner && !top.isShared;) {
      const isNested = enclosing.includes(top);
      if (await this.#stepAside(top, isNested)) continue;
      // In a local transaction, a statement may be inside a transaction that has no callback.
      const mayBeInside = !top.loan.traits.isMarked && inner.kind !== "block" && !this.doubts;
      if (!isNested && !mayBeInside) return top;
      this.doubts?.raise("overlap", NESTED);
      break;
    }
    return undefined;
  }

  /** Ends the turn of an idle reader, if that loses nothing. @param {Inner} reader @param {boolean} isNested */
  async #stepAside(reader, isNested) {
    if (reader.hasWritten || reader.hasLocked || reader.hasFailed || reader.hasSavepoints) return false;
    const level = reader.level ?? this.#defaultLevel;
    const hasSnapshot = !this.isOne && reader.hasRead && level !== undefined && rankOf(level) > READ_COMMITTED;
    if (hasSnapshot && reader.loan.traits.isMarked && !isNested) return false;
    if (await this.#hasWritten(reader)) return false;
    await this.#vital(this.real.suspend(reader));
    reader.hasLostSnapshot = hasSnapshot;
    this.#leave(reader);
    return true;
  }

  /** @param {Inner} inner */
  async #hasWritten(inner) {
    if (inner.isUnsure && !inner.hasWritten) inner.hasWritten = await this.#vital(this.real.hasWrittenIn(inner));
    inner.isUnsure = false;
    return inner.hasWritten;
  }

  /** Rules 2 and 3. @param {Inner} inner */
  async #enter(inner) {
    const level = inner.level ?? this.#defaultLevel;
    if (inner.hasLostSnapshot) this.doubts?.raise("overlap", RETURNED);
    if (level && !this.#isHeld && this.#entered.length === 0) await this.#vital(this.#beginAnew(level));
    // One statement has one snapshot at any level.
    if (level && (inner.kind === "block" || rankOf(level) === SERIALIZABLE)) await this.#checkLevel(level);
    const isShared = this.#isHeld || this.#isUnsure || this.#entered.length > 0;
    inner.savepoint = isShared && inner.kind === "block" ? `concordat_inner_${this.#entered.length}` : undefined;
    if (inner.kind !== "block") return;
    inner.isEntered = true;
    inner.left = deferred();
    this.#entered.push(inner);
  }

  /** Ends a real transaction that has only read, unless the next one can use it. @param {Level} level */
  async #beginAnew(level) {
    const isCurrent = rankOf(level) <= READ_COMMITTED || (this.#isFresh && this.real.dialect === "mysql");
    if (level === this.#level && isCurrent && !this.#owesEnd) return;
    if (this.#isUnsure && (await this.real.hasWritten())) this.#isHeld = true;
    else await this.#restart("commit", level);
  }

  /** @param {"commit" | "rollback"} ending @param {Level | undefined} level */
  async #restart(ending, level) {
    await this.real.restart(ending, /** @type {Level} */ (level));
    [this.#level, this.#reader] = [level, undefined];
    [this.#isHeld, this.#isUnsure, this.#owesEnd, this.#isFresh] = [false, false, false, true];
  }

  /** @param {Level} wanted */
  async #checkLevel(wanted) {
    if (rankOf(wanted) <= this.real.lowestRank) return;
    const level = (this.#level ??= await this.#vital(this.real.level()));
    if (rankOf(wanted) <= rankOf(level)) return;
    const problem =
      `a nested transaction asks for ${wanted.toUpperCase()}, but the branch runs at ${level.toUpperCase()}: ` +
      "declare `isolation` where the outer transaction begins";
    this.doubts?.raise("stronger-level", problem);
    throw this.guard.doom(new Error(problem));
  }

  /** Fails the work unless the real transaction has this level. For a savepoint of the ORM. @param {string} level */
  demandLevel(level) {
    this.guard.admit();
    const wanted = /** @type {Level} */ (level.toLowerCase());
    return this.guard.track(this.#exclusive(() => this.#checkLevel(wanted)));
  }

  /** @param {Inner} inner @param {Statement} statement */
  #checkSnapshot(inner, { effect, locksTable }) {
    const isPostgres = this.real.dialect === "postgresql";
    if ((this.isOne && !this.isPart) || !this.#level || (isPostgres ? effect === "none" : effect !== "unknown")) return;
    const [held, own] = [rankOf(this.#level), rankOf(inner.level ?? this.#defaultLevel ?? this.#level)];
    const reader = inner.kind === "handle" || this.isOne ? this.root : inner;
    const isSafe = held === SERIALIZABLE && (!isPostgres || own === SERIALIZABLE);
    const hasOtherReader = this.#reader !== undefined && this.#reader !== reader;
    const isOld = (locksTable && (hasOtherReader || !this.isOne)) || (hasOtherReader && !isSafe);
    if (held >= REPEATABLE_READ && isOld && !inner.hasRead) this.doubts?.raise("old-snapshot", OLD_SNAPSHOT);
    this.#reader ??= reader;
  }

  /** @param {Inner} inner @param {Statement} statement @param {Order} order */
  async #execute(inner, statement, order) {
    const { effect } = statement;
    if (statement.unlocks && !inner.hasFailed && (await this.#hasCommittedWrites()))
      this.doubts?.raise("early-unlock", EARLY_UNLOCK);
    if (inner.isReadOnly && effect === "writes") this.doubts?.raise("read-only", READ_ONLY);
    if (this.#hider && this.#hider !== inner) this.doubts?.raise("unclear-setting", COMPUTED_NAME);
    if (!inner.isEntered) await this.#enter(inner);
    const needsCount = this.isPart && this.seen.writes === 0;
    if (!inner.hasFailed) await this.#vital(this.real.before(inner, statement, needsCount));
    this.#checkSnapshot(inner, statement);
    this.#note(inner, statement);
    let result;
    try {
      result = await order.send();
    } catch (error) {
      await this.#fail(inner, error);
      throw error;
    }
    inner.hasFailed = false;
    if (statement.hidesSetting && inner.endsSettings) this.#hider = inner;
    if (inner.kind === "block") return result;
    if (inner.endsSettings) await this.#vital(this.real.commit(inner));
    this.#settle(inner);
    return result;
  }

  /** @param {Inner} inner @param {Statement} statement */
  #note(inner, statement) {
    const { effect } = statement;
    inner.hasRead ||= this.real.dialect === "mysql" ? effect === "unknown" : effect !== "none";
    inner.hasWritten ||= effect === "writes";
    inner.hasLocked ||= effect === "locks";
    inner.isUnsure ||= effect === "unknown" || effect === "locks";
    inner.hasSavepoints ||= statement.setsSavepoint === true;
    this.seen.notifies ||= statement.notifies === true;
    this.#isFresh = false;
    this.#isHeld ||= statement.session.length > 0; // a restart would commit a SET, and a rollback undo its RESET
    if (effect === "writes") for (const other of this.#above(inner)) other.hasForeignWrites = true;
    if (inner.kind !== "handle") return;
    this.real.keep(statement);
    this.#isHeld = true;
  }

  /** @param {Inner} inner */
  #above(inner) {
    return inner.isEntered ? this.#entered.slice(this.#entered.indexOf(inner) + 1) : [];
  }

  /** @param {Inner} inner @param {unknown} error of its statement */
  async #fail(inner, error) {
    inner.hasFailed = this.real.isAbortedBy(error);
    if (inner.kind === "block") {
      if (inner.savepoint && this.doubts && this.real.isFinal(error)) this.guard.doom(/** @type {Error} */ (error));
    } else if (!inner.hasFailed) this.#settle(inner);
    else if (this.#isHeld || this.#isUnsure || this.#entered.length > 0) this.#isHeld = true;
    else await this.#vital(this.#restart("rollback", this.#level)).catch(ignore);
    const isLost = inner.kind === "bare" && inner.hasFailed && this.#isHeld && this.#entered.length === 0;
    if (isLost && !this.real.isFinal(error)) this.guard.doom(new Error(FAILED_ALONE));
  }

  /** Takes over what a transaction has committed. @param {Inner} inner */
  #settle(inner) {
    const { hasWritten, hasLocked, isUnsure } = inner;
    this.#isHeld ||= hasWritten || hasLocked;
    this.#isUnsure ||= isUnsure;
    this.seen.writes += Number(hasWritten);
    this.seen.locks += Number(hasLocked);
    this.seen.unknown += Number(isUnsure);
    for (const other of this.#entered) other.hasForeignWrites ||= hasWritten;
  }

  /** @param {Inner} inner */
  #leave(inner) {
    this.#entered = this.#entered.filter((other) => other !== inner);
    inner.isEntered = false;
    inner.left.resolve();
  }

  /** Returns the command with which the server would answer. @param {Loan} loan @param {string} ending */
  async #end(loan, ending) {
    const { inner, hooks } = loan;
    if (!inner) return ending.toUpperCase();
    const commits = ending === "commit" && !inner.hasFailed;
    this.#isIncomplete ||= this.guard.isClosed && ending === "rollback";
    try {
      if (inner.isEntered) await this.#exclusive(() => (commits ? this.#commit(inner) : this.#rollBack(inner)));
    } finally {
      Object.assign(loan, { inner: undefined, hooks: { afterCommit: [], afterAbort: [] } });
      this.#begun.delete(inner);
    }
    if (!commits) return "ROLLBACK";
    this.root.hooks.afterCommit.push(...hooks.afterCommit);
    this.root.hooks.afterAbort.push(...hooks.afterAbort);
    return "COMMIT";
  }

  /** Returns false if another transaction stays open above this one. @param {Inner} inner */
  async #clearAbove(inner) {
    for (const other of this.#above(inner).reverse()) if (!(await this.#stepAside(other, true))) return false;
    return true;
  }

  /** Rule 4. @param {Inner} inner */
  async #commit(inner) {
    if (!inner.isEntered) return;
    try {
      this.guard.check();
      if (!(await this.#clearAbove(inner))) inner.savepoint = undefined; // its release would end the others
      if (inner.isReadOnly && (await this.#hasWritten(inner))) this.doubts?.raise("read-only", READ_ONLY);
      await this.real.commit(inner);
    } catch (error) {
      await this.#rollBack(inner);
      throw error;
    }
    this.#leave(inner);
    this.#settle(inner);
    this.#owesEnd = this.real.dialect === "postgresql"; // only a real end moves now()
  }

  /** Never rejects, because the error before a rollback says more. @param {Inner} inner */
  async #rollBack(inner) {
    try {
      if (!inner.isEntered || this.guard.isClosed) return;
      this.guard.check();
      if (!(await this.#clearAbove(inner)) || inner.hasForeignWrites) throw new Error(UNDOES_OTHERS);
      if (inner.savepoint) await this.real.rollBackTo(inner.savepoint);
      else await this.#restart("rollback", this.#level);
      if (this.#hider === inner) this.#hider = undefined;
    } catch (error) {
      this.guard.doom(/** @type {Error} */ (error));
    } finally {
      this.#isIncomplete ||= inner.isEntered && this.guard.isClosed;
      this.#leave(inner);
    }
  }

  async #hasCommittedWrites() {
    if (this.seen.writes > 0) return true;
    const canTell = this.isPart && this.#isUnsure && !this.#entered.some((one) => one.hasWritten);
    return canTell && this.real.hasWritten().catch(ignore);
  }

  /**
   * Tells whether another connection would miss a write that is committed when the handler runs alone.
   * @returns {boolean | Promise<boolean>}
   */
  hidesWrite() {
    if (!this.isPart) return false;
    if (this.seen.writes > 0 || (!this.#isUnsure && this.#queued === 0)) return this.seen.writes > 0;
    const ask = async () => this.seen.writes > 0 || (!this.guard.isClosed && this.#isUnsure && this.real.hasWritten());
    const answer = this.guard.track(this.#exclusive(ask).catch(() => true));
    return settlesWithin(answer, TURN_WAIT).then((isAnswered) => !isAnswered || answer);
  }

  /**
   * Returns a function that tells whether the work has committed a write since this call. It never rejects. Neither
   * waits for the database without need, because a cursor that the application is reading may hold the connection.
   */
  watchWrites() {
    const count = async () => (this.guard.isClosed ? NaN : this.real.changes().catch(() => NaN));
    const orders = this.guard.statements;
    const start = this.guard.track(this.#exclusive(async () => ({ ...this.seen, changes: await count() })));
    const compare = async () => {
      const { writes, unknown, changes } = await start;
      return this.seen.writes > writes || (this.seen.unknown > unknown && (await count()) > changes);
    };
    return async () => {
      if (this.guard.statements === orders) return false;
      const answer = this.guard.track(this.#exclusive(compare));
      return !(await settlesWithin(answer, TURN_WAIT)) || answer;
    };
  }

  /** Ends all loans, and rejects if the transaction must not commit. @param {() => boolean} [isExempt] */
  async close(isExempt) {
    const wasClosed = this.guard.isClosed;
    await this.guard.close(isExempt);
    if (wasClosed || !this.#hasLent) return;
    for (const inner of this.#begun) {
      const { isMarked, mustEnd } = inner.loan.traits;
      this.#isIncomplete ||= isMarked || mustEnd || inner.hasFailed || (await this.#hasWritten(inner));
    }
    if (this.#isIncomplete) throw new Error(STILL_OPEN);
  }
}

exports.Lender = Lender;
exports.STILL_OPEN = STILL_OPEN;
exports.UNDOES_OTHERS = UNDOES_OTHERS;
