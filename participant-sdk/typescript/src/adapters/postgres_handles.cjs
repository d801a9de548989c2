// Handles of postgres.js whose queries go through a line. The driver hides its connections, so transactions and
// savepoints on such a handle are the library's own.
const { readFileSync } = require("../shared/builtins.cjs");
const { currentContext, outsideBranch, within } = require("../shared/context.cjs");
const { isPlainRead } = require("../shared/lending/early_line.cjs");
const { Loan } = require("../shared/lending/loan.cjs");
const { readStatement } = require("../shared/lending/statement.cjs");
const { WatchedLine, currentWatch } = require("../shared/lending/watch.cjs");
const { awaitQueries, ignore } = require("../shared/waiting.cjs");

/** @import { Line } from "../shared/lending/loan.cjs" */
/** @import { Watch } from "../shared/lending/watch.cjs" */

/**
 * A transaction or a savepoint. It fails with the first error of its queries, even if the application catches that.
 * @typedef {{ rollback(): Promise<unknown>, note?(error: unknown): void, isOver?(): boolean }} Scope
 */

/** The clients of stores, by the function that gets their queries. @type {WeakMap<object, any>} */
const clients = new WeakMap();
/** @type {WeakSet<object>} */
const hookedClasses = new WeakSet();
let savepoints = 0;

/** @param {symbol} name */
const disposes = (name) => /dispose$/i.test(name.description ?? "");

/**
 * Returns the text of a query, with its fragments and the parts of a batch, and collects its parameters.
 * @param {any} query
 * @param {unknown[]} values
 * @returns {string}
 */
function textOf(query, values = []) {
  if (query?.parts) return query.parts.map((/** @type {unknown} */ part) => textOf(part, values)).join(";");
  if (!Array.isArray(query?.strings)) return ` $${values.push(query)} `;
  if (query.strings.length === 1 && values.length === 0) for (const value of query.args ?? []) values.push(value);
  return query.strings
    .map(
      (/** @type {string} */ part, /** @type {number} */ at) =>
        (at > 0 ? textOf(query.args?.[at - 1], values) : "") + part,
    )
    .join("");
}

/**
 * Hands a query to the driver, and waits for its end. The driver keeps later ones behind a cursor.
 * @param {any} query
 * @param {(query: any) => void} send
 * @param {boolean} [isHidden] its error must not fail the driver's transaction
 */
async function transmit(query, send, isHidden) {
  const listeners = isHidden ? ["catch", "watch"] : []; // of versions 3 and 4
  const restore = () => listeners.forEach((name) => delete query[name]);
  for (const name of listeners) query[name] = restore;
  try {
    send(query);
  } finally {
    restore();
  }
  if (!query.cursorRows && !query.streaming) await Promise.prototype.then.call(query, ignore);
}

/** The library handles the error of its own query, so the driver must not see it. @param {any} query */
function hidden(query) {
  const send = query.handler;
  query.handler = Object.assign(() => void transmit(query, send, true).catch(ignore), send);
  return query;
}

/** The driver hands a result to the application itself. @param {any} query @param {() => void} verdict may throw */
function judgeResult(query, verdict) {
  const { resolve, reject } = query;
  query.resolve = (/** @type {unknown} */ rows) => {
    try {
      verdict();
    } catch (error) {
      return reject.call(query, error);
    }
    return resolve.call(query, rows);
  };
}

/**
 * A query runs when it is awaited, so it enters the line then.
 * @param {any} query
 * @param {Line} line
 * @param {Scope} scope
 * @param {() => string} [load] returns the text of a query that has none yet
 */
function lead(query, line, scope, load) {
  const send = query?.handler;
  if (typeof send !== "function") return query;
  const run = async () => {
    if (load) query.strings = [load()];
    if (scope.isOver?.()) throw new Error("the transaction has ended, so it takes no more statements");
    /** @type {unknown[]} */
    const values = [];
    const sql = textOf(query, values);
    if (scope.note) Promise.prototype.then.call(query, undefined, scope.note);
    let isSent = false;
    const start = (/** @type {(() => void) | undefined} */ verdict) => {
      isSent = true;
      if (verdict) judgeResult(query, verdict);
      return transmit(query, send, scope.note !== undefined);
    };
    const order = { sql, values, send: start, skip: () => query.resolve([]) };
    await line.run(order).catch((error) => (isSent ? undefined : Promise.reject(error)));
  };
  query.handler = Object.assign(() => void run().catch((error) => query.reject(error)), send);
  return query;
}

/**
 * @param {any} sql the driver's handle of the real transaction
 * @param {Line} line
 * @param {Scope} scope
 * @returns {any}
 */
function handleOn(sql, line, scope) {
  /** @type {Record<string, (...args: any[]) => unknown>} */
  const own = { rollback: scope.rollback };
  for (const name of ["unsafe", "batch"]) own[name] = (...args) => lead(sql[name](...args), line, scope);
  own.file = (path, ...args) => {
    // The driver's handler for files would read the text after the check, and could send it after the ending.
    const query = Object.assign(sql.file(path, ...args), { handler: sql.unsafe("").handler });
    return lead(query, line, scope, () => readFileSync(path, "utf8"));
  };
  own.notify = async (channel, payload) => handle`select pg_notify(${channel}, ${String(payload)})`;
  own.savepoint = (...args) => {
    const name = `concordat_savepoint_${(savepoints += 1)}`;
    const work = args[0]?.raw ? (/** @type {any} */ inner) => inner(...args) : args.at(-1);
    return runScope(sql, line, [`SAVEPOINT ${name}`, undefined, `ROLLBACK TO ${name}`], work);
  };
  own.begin = async (...args) => {
    const { level } = readStatement(`BEGIN ${typeof args[0] === "string" ? args[0] : ""}`, "postgresql");
    if (level && line instanceof Loan) await line.lender.demandLevel(level);
    return own.savepoint?.(args.at(-1));
  };
  if (line instanceof Loan)
    own.prepare = () => {
      throw line.lender.guard.doom();
    };
  const handle = new Proxy(sql, {
    apply: (_, __, args) => lead(sql(...args), line, scope),
    get: (_, name) => (Object.hasOwn(own, name) && name in sql ? own[String(name)] : sql[name]),
  });
  return handle;
}

/**
 * Runs work between two statements, as the driver does.
 * @param {any} sql
 * @param {Line} line
 * @param {[string, string | undefined, string]} statements
 * @param {(handle: any) => unknown} work
 */
async function runScope(sql, line, [begin, commit, rollback], work) {
  /** @param {string} text */
  const send = (text) => line.run({ sql: text, send: async () => sql.unsafe(text), skip: (command) => command });
  /** @type {{ error: any } | undefined} */
  let uncaught;
  /** @type {Promise<unknown> | undefined} */
  let ended;
  /** @type {Scope} */
  const scope = {
    rollback: () => (ended ??= send(rollback)).then(ignore),
    note: (error) => void (uncaught ??= { error }),
    isOver: () => ended !== undefined,
  };
  await send(begin);
  try {
    const result = await awaitQueries(work(handleOn(sql, line, scope)));
    if (uncaught && !ended) throw uncaught.error;
    await (commit ? (ended ??= send(commit)) : ended);
    return result;
  } catch (/** @type {any} */ error) {
    await scope.rollback().catch(ignore);
    throw error?.code === "25P02" && uncaught ? uncaught.error : error;
  }
}

/** @param {any} sql @param {Line} line @param {any[]} args those of begin() */
function beginOn(sql, line, args) {
  const mode = typeof args[0] === "string" ? args[0].replace(/[^a-z ]/gi, "") : "";
  return runScope(sql, line, [`BEGIN ${mode}`, "COMMIT", "ROLLBACK"], args.at(-1));
}

/**
 * Runs a transaction of the original client under a watch.
 * @param {any} begin
 * @param {Watch} watch
 * @param {any[]} args
 */
function beginWatched(begin, watch, args) {
  const context = currentContext() ?? {};
  const work = async (/** @type {any} */ tx) => {
    await watch.ready;
    const first = watch.frames?.postgresql.first;
    if (first) await tx.unsafe(first);
    return within(context, () => awaitQueries(args.at(-1)(tx)));
  };
  return outsideBranch(() => begin(...args.slice(0, -1), work));
}

/**
 * Reserves a connection of the original client under a watch.
 * @param {() => any} reserve
 * @param {Watch} watch
 * @param {string} database
 */
function reserveWatched(reserve, watch, database) {
  const taken = outsideBranch(reserve);
  const watched = taken.then((/** @type {any} */ sql) => {
    const { release } = sql;
    const line = new WatchedLine(watch, "postgresql", {
      database,
      query: async (text) => sql.unsafe(text),
      release: () => outsideBranch(release),
    });
    for (const name of ["release", ...Object.getOwnPropertySymbols(sql).filter(disposes)])
      sql[name] = () => line.release();
    return handleOn(sql, line, { rollback: sql.rollback });
  });
  if (!taken.cancel) return watched; // version 3
  return Object.assign(watched, {
    cancel: taken.cancel,
    signal: (/** @type {unknown} */ signal) => (taken.signal(signal), watched),
  });
}

/** Runs a copy of a query, so that the query can still run elsewhere after an error. @param {any} query @param {any} sql */
function copyOn(query, sql) {
  const { strings, args, options, tagged, isRaw } = query;
  return hidden(Object.assign(sql.unsafe(""), { strings, args, options, tagged, isRaw }));
}

/**
 * Lets a watch see a query of the original client. Its frame needs a transaction.
 * @param {any} query
 * @param {Watch} watch
 */
function watchQuery(query, watch) {
  const { handler: send, reject } = query;
  const client = clients.get(send);
  query.reject = (/** @type {unknown} */ error) => reject.call(query, watch.explain(error));
  const run = async () => {
    const [text, { part }] = [textOf(query), watch];
    const statement = readStatement(text, "postgresql");
    const isWhole = !query.cursorRows && !query.streaming && !query.forEachFn && !query.parts && !query.onlyDescribe;
    const read =
      part && isWhole && isPlainRead(statement, text) && (await part.read(() => copyOn(query, part.client), text));
    if (read) return query.resolve(read.result);
    const checked = watch.check(statement, client?.database);
    const verdict = checked instanceof Promise ? await checked : checked;
    if (verdict) judgeResult(query, verdict);
    if (!client || !watch.frames || statement.effect === "none") return send(query);
    // The application may go on only after the commit. A cursor has its rows before.
    const { resolve } = query;
    /** @param {any} tx */
    const work = (tx) =>
      new Promise((done, fail) => {
        Object.assign(query, { resolve: (/** @type {unknown} */ rows) => done({ rows }), reject: fail });
        tx.unsafe("").handler(query);
      });
    return beginWatched(client.begin, watch, [work]).then(
      (/** @type {any} */ { rows }) => resolve.call(query, rows),
      (/** @type {unknown} */ error) => reject.call(query, watch.explain(error)),
    );
  };
  query.handler = Object.assign(() => void run().catch((error) => reject.call(query, error)), send);
}

/**
 * The original client is a function, so only the class of its queries can be hooked.
 * @param {any} sql
 * @param {any} sample a query
 * @param {object} store
 */
function watchClient(sql, sample, store) {
  if (clients.get(sample.handler)?.stores.add(store)) return;
  const stores = new WeakSet([store]);
  const [shared, { begin, file, reserve }, { database }] = [Object.getPrototypeOf(sample), sql, sql.options];
  clients.set(sample.handler, { begin, database, stores });
  sql.file = (/** @type {string} */ path, /** @type {unknown[]} */ ...args) => {
    const query = file(path, ...args);
    try {
      // The driver's handler for files would read the text after the check.
      return currentWatch(stores)
        ? Object.assign(query, { strings: [readFileSync(path, "utf8")], handler: sample.handler })
        : query;
    } catch {
      return query; // it reports the error when it runs
    }
  };
  sql.reserve = () => {
    const watch = currentWatch(stores);
    return watch ? reserveWatched(reserve, watch, database) : reserve();
  };
  sql.begin = (/** @type {any[]} */ ...args) => {
    const watch = currentWatch(stores);
    if (!watch) return begin(...args);
    /** @type {Line} */
    const line = {
      async run({ sql, send }) {
        const checked = watch.isActive() && watch.check(readStatement(sql, "postgresql"), database);
        const verdict = checked instanceof Promise ? await checked : checked;
        return send(verdict || undefined).then(undefined, (error) => Promise.reject(watch.explain(error)));
      },
      release: ignore,
    };
    const work = (/** @type {any} */ tx) => args.at(-1)(handleOn(tx, line, { rollback: tx.rollback }));
    const ended = beginWatched(begin, watch, [...args.slice(0, -1), work]);
    return watch.ready ? ended.catch((/** @type {unknown} */ error) => Promise.reject(watch.explain(error))) : ended;
  };
  if (hookedClasses.has(shared)) return;
  hookedClasses.add(shared);
  const { handle } = shared;
  shared.handle = function () {
    const client = !this.executed && currentContext() && clients.get(this.handler);
    const watch = client && currentWatch(client.stores);
    if (watch) watchQuery(this, watch);
    return handle.call(this);
  };
}

exports.beginOn = beginOn;
exports.handleOn = handleOn;
exports.hidden = hidden;
exports.watchClient = watchClient;
