// The SQL with which a Lender runs the application's transactions inside the real one, on PostgreSQL.
const { currentContext } = require("../shared/context.cjs");
const { serverError } = require("../shared/failures.cjs");
const { ISOLATION_LEVEL, literal } = require("./statements.cjs");

/** @import { Inner } from "../shared/lending/loan.cjs" */
/** @import { Level, Statement } from "../shared/lending/statement.cjs" */

/** @typedef {{ settings: string[], unclear: string[], defer: string | null }} Catalog */
/** @typedef {{ read(): Promise<Catalog>, drop(): void }} CatalogSource */
/** @typedef {Record<"closing" | "commit" | "rejoin" | "rejoin_unlocked", string> & { level: Level }} Opened */
/** @typedef {Map<string, string | null>} Settings */
/**
 * What the commit of one inner transaction must end.
 * @typedef {object} Scope
 * @property {Settings} before
 * @property {Set<string>} unclear
 * @property {string | null} defer
 * @property {boolean} hasConstraints
 */

const HAS_WRITTEN = "SELECT pg_catalog.pg_current_xact_id_if_assigned() IS NOT NULL";
const SAVEPOINT_HAS_WRITTEN =
  "SELECT count(*) > 1 FROM pg_catalog.pg_locks WHERE pid = pg_catalog.pg_backend_pid() AND locktype = 'transactionid'";
const CHANGED_ROWS =
  "SELECT coalesce(sum(n_tup_ins + n_tup_upd + n_tup_del), 0)::text FROM pg_catalog.pg_stat_xact_user_tables";
const RUN_CONSTRAINTS = "SET CONSTRAINTS ALL IMMEDIATE";
const FIRST_SETTINGS = ["role", "session_authorization"];

/** @param {string} name */
const current = (name) => `pg_catalog.current_setting(${literal(name)}, true)`;

/** @param {string[]} names */
const readSettings = (names) => `SELECT pg_catalog.array_to_json(ARRAY[${names.map(current).join(", ")}])::text`;

/**
 * Takes no snapshot, so the isolation level can still be set. SHOW knows a custom setting only after a SET of it.
 * @param {string} name has no quotes
 */
function showSetting(name) {
  const [point, show] = ["SAVEPOINT concordat_show", `SHOW "${name}"`];
  if (!name.includes(".")) return show;
  return `${point}; SET LOCAL "${name}" TO DEFAULT; ROLLBACK TO ${point}; RELEASE ${point}; ${show}`;
}

/** Changes only values that differ, and first those on which the right to do so depends. @param {Settings} settings */
const setLocally = (settings) =>
  [...settings]
    .sort(([one], [other]) => FIRST_SETTINGS.indexOf(other) - FIRST_SETTINGS.indexOf(one))
    .map(([name, value]) => {
      const text = literal(value ?? "");
      const differs = `coalesce(${current(name)}, '') <> ${text}`;
      return `SELECT pg_catalog.set_config(${literal(name)}, ${text}, true) WHERE ${differs}`;
    });

class PgReal {
  dialect = /** @type {const} */ ("postgresql");
  /** READ UNCOMMITTED is READ COMMITTED here. */
  lowestRank = 1;
  /** What concordat_open_part() has returned. @type {Opened | undefined} */
  opened;
  /** @type {CatalogSource | undefined} */
  catalog = currentContext()?.mayStayOpen?.catalog;
  /** A request of a part that may stay open has changed a setting that the library cannot restore. */
  hasHiddenSetting = false;
  /** Statements that wait for the next one of the application. @type {string[]} */
  #pending = [];
  #owesConstraints = false;
  /** The SET CONSTRAINTS that belong to the work's own transaction. @type {Set<string>} */
  #keptConstraints = new Set();
  /** @type {WeakMap<Inner, Scope>} */
  #scopes = new WeakMap();
  /** The local settings of readers that have stepped aside. @type {WeakMap<Inner, Settings>} */
  #suspended = new WeakMap();
  /** The session's values of what a request may leave changed. None unless the part may stay open. */
  #ofSession = currentContext()?.mayStayOpen && /** @type {Settings} */ (new Map());
  /** @type {Level | undefined} */
  #defaultLevel;
  #script;

  /** @param {(sql: string) => Promise<any>} script sends statements in one message, and returns the last one's value */
  constructor(script) {
    this.#script = script;
  }

  get openedLevel() {
    return this.opened?.level;
  }

  /** Sends what is pending, and more. @param {string[]} more */
  async #send(...more) {
    if (this.#owesConstraints) {
      this.#owesConstraints = false;
      // Deferred triggers run with the settings of their transaction. A violation waits for the end of the work.
      await this.#script(`SAVEPOINT concordat_check; ${RUN_CONSTRAINTS}; RELEASE concordat_check`).catch(() =>
        this.#script("ROLLBACK TO concordat_check; RELEASE concordat_check"),
      );
    }
    const [pending, sql] = [this.#pending.length, [...this.#pending.splice(0), ...more].join("; ")];
    try {
      return sql ? await this.#script(sql) : undefined;
    } catch (error) {
      if (pending > 0) this.catalog?.drop(); // it may name a constraint that is gone
      throw error;
    }
  }

  /** @param {string[]} names @param {string[]} first @returns {Promise<Settings>} */
  async #read(names, ...first) {
    if (names.length === 0) return this.#send(...first).then(() => new Map());
    const values = JSON.parse(await this.#send(...first, readSettings(names)));
    return new Map(names.map((name, at) => [name, values[at]]));
  }

  /**
   * Opens a transaction if it is new, and reads the settings that it may change.
   * @param {Inner} inner
   * @param {Statement} [statement]
   */
  async before(inner, statement) {
    const known = this.#scopes.get(inner);
    const scope = known ?? (await this.#newScope(inner));
    const resumed = this.#suspended.get(inner);
    const names = [...(known ? [] : scope.before.keys()), ...(resumed?.keys() ?? [])];
    if (inner.endsSettings) names.push(...(statement?.local ?? []).filter((name) => !scope.before.has(name)));
    const savepoint = !known && inner.savepoint ? [`SAVEPOINT ${inner.savepoint}`] : [];
    for (const [name, value] of await this.#read([...new Set(names)], ...savepoint)) scope.before.set(name, value);
    if (this.#suspended.delete(inner) && resumed) await this.#send(...setLocally(resumed));
    for (const name of statement?.local ?? []) scope.unclear.delete(name);
    for (const name of statement?.session ?? []) scope.before.delete(name);
    scope.hasConstraints ||= statement?.constraints !== undefined;
    if (statement) await this.remember(statement);
  }

  /**
   * Reads the settings that the end of the request restores, before a statement changes them.
   * @param {Statement} statement
   */
  async remember({ effect, local, session, hidesSetting }) {
    const known = this.#ofSession;
    if (!known) return;
    this.hasHiddenSetting ||= hidesSetting === true;
    const changed = [...local, ...session]; // alone, the store or the pool may reset those of the session
    if (effect === "none" && !this.opened) {
      for (const name of changed) if (!known.has(name)) known.set(name, await this.#script(showSetting(name)));
    } else {
      const { settings = [], unclear = [] } = (await this.catalog?.read()) ?? {};
      const names = new Set([...changed, ...settings, ...unclear].filter((name) => !known.has(name)));
      for (const [name, value] of await this.#read([...names])) known.set(name, value);
    }
  }

  /**
   * Ends a request of an open part as a COMMIT would, and limits the time for which the session may then be idle.
   * @param {number} milliseconds
   */
  async endRequest(milliseconds) {
    const defer = (await this.catalog?.read())?.defer;
    this.#owesConstraints = false; // `closing` runs them
    this.#keptConstraints.clear();
    const { closing } = /** @type {Opened} */ (this.opened);
    const limit = `SELECT pg_catalog.set_config('idle_in_transaction_session_timeout', '${milliseconds}', true)`;
    this.#pending.push(closing, ...setLocally(this.#ofSession ?? new Map()), ...(defer ? [defer] : []));
    await this.#send(limit);
  }

  /**
   * Runs a read whose error leaves the transaction usable. Returns nothing if a function in it tries to write.
   * @param {() => PromiseLike<unknown>} send
   */
  async readOnly(send) {
    await this.#script("SAVEPOINT concordat_read; SET TRANSACTION READ ONLY");
    try {
      return { result: await send() };
    } catch (error) {
      if (serverError(error)?.sqlstate === "25006") return undefined;
      throw error;
    } finally {
      await this.rollBackTo("concordat_read");
    }
  }

  /** @returns {Promise<Level>} */
  async defaultLevel() {
    return (this.#defaultLevel ??= await this.#script("SHOW default_transaction_isolation"));
  }

  /** @param {Inner} inner */
  async #newScope(inner) {
    const catalog = inner.endsSettings ? await this.catalog?.read() : null;
    const names = catalog ? [...catalog.settings, ...catalog.unclear] : [];
    /** @type {Scope} */
    const scope = {
      before: new Map(names.map((name) => [name, null])),
      unclear: new Set(catalog?.unclear),
      defer: catalog?.defer ?? null,
      hasConstraints: false,
    };
    this.#scopes.set(inner, scope);
    return scope;
  }

  /** Notes a statement whose effect must outlive the commits of inner transactions. @param {Statement} statement */
  keep({ constraints }) {
    if (!constraints) return;
    this.#keptConstraints.delete(constraints);
    this.#keptConstraints.add(constraints);
  }

  /** May reject with the violation of a deferred constraint. @param {Inner} inner */
  async commit(inner) {
    const { doubts, defersViolations } = inner.loan.lender;
    const scope = this.#scopes.get(inner);
    if (!scope) return;
    const defer = (inner.hasWritten || inner.isUnsure || scope.hasConstraints) && scope.defer;
    if (defer && !defersViolations) await this.#send(RUN_CONSTRAINTS);
    for (const [name, value] of await this.#read([...scope.unclear].filter((name) => scope.before.has(name)))) {
      const problem = `functions set ${name} both locally and for the session: use one of the two, or SET LOCAL`;
      if ((value ?? "") !== (scope.before.get(name) ?? "")) doubts?.raise("unclear-setting", problem);
      scope.before.delete(name);
    }
    this.#owesConstraints ||= Boolean(defer) && defersViolations;
    this.#end(inner, scope, defer ? [defer, ...this.#keptConstraints] : []);
  }

  /** @param {Inner} reader */
  async suspend(reader) {
    const scope = this.#scopes.get(reader);
    if (!scope) return;
    this.#suspended.set(reader, await this.#read([...scope.before.keys()]));
    this.#end(reader, scope, []);
  }

  /** @param {Inner} inner @param {Scope} scope @param {string[]} more */
  #end(inner, scope, more) {
    this.#scopes.delete(inner);
    this.#pending.push(
      ...setLocally(scope.before),
      ...more,
      ...(inner.savepoint ? [`RELEASE ${inner.savepoint}`] : []),
    );
  }

  #dropPending() {
    [this.#pending, this.#owesConstraints] = [[], false];
  }

  /** @param {string} savepoint */
  async rollBackTo(savepoint) {
    this.#dropPending();
    await this.#script(`ROLLBACK TO ${savepoint}; RELEASE ${savepoint}`);
  }

  /** @param {"commit" | "rollback"} ending @param {Level} level */
  async restart(ending, level) {
    const { commit, rejoin } = /** @type {Opened} */ (this.opened);
    this.#dropPending();
    await this.#script(`${ending === "commit" ? commit : "ROLLBACK"}; BEGIN ISOLATION LEVEL ${level}; ${rejoin}`);
  }

  /** @returns {Promise<Level>} */
  level() {
    return this.#script(ISOLATION_LEVEL);
  }

  /** @returns {Promise<boolean>} */
  hasWritten() {
    return this.#script(HAS_WRITTEN);
  }

  /** @param {Inner} inner @returns {Promise<boolean>} */
  hasWrittenIn(inner) {
    return this.#send(inner.savepoint ? SAVEPOINT_HAS_WRITTEN : HAS_WRITTEN);
  }

  /** Returns a number that grows with each write. */
  async changes() {
    return Number(await this.#script(CHANGED_ROWS));
  }

  /** @param {unknown} error */
  isAbortedBy(error) {
    return serverError(error) !== undefined;
  }

  /** Tells whether an error in a savepoint fails the work. @param {unknown} error */
  isFinal(error) {
    return ["40001", "40P01"].includes(serverError(error)?.sqlstate ?? "");
  }
}

exports.PgReal = PgReal;
