// Stand-ins for connections of mysql2 and mariadb, and the hooks with which their pools hand them out.
const { EventEmitter } = require("../shared/builtins.cjs");
const { register } = require("../shared/lending/loan.cjs");
const { classOf, hookOf, hookReturn } = require("../shared/lending/pools.cjs");
const { isHeader, leaseOf, send } = require("./mysql_connection.cjs");

/** @import { Line } from "../shared/lending/loan.cjs" */
/** @import { Driver } from "../shared/stores/driver_store.cjs" */

/** @typedef {(sql: string, task: (other?: any) => Promise<any[]>) => Promise<any[]>} Run */

const ENDINGS = { beginTransaction: "START TRANSACTION", commit: "COMMIT", rollback: "ROLLBACK" };

const skip = () => [{ affectedRows: 0 }];

/**
 * Returns a command of mysql2 at once, and sends it when its turn comes. Pool.query() has made one already.
 * @param {any} client
 * @param {Run} run
 * @param {string} method
 * @param {any[]} args
 */
function runAsCommand(client, run, method, args) {
  const [first, values] = args;
  const command =
    first instanceof EventEmitter ? first : client.constructor.createQuery(first, values, undefined, client.config);
  const { onResult } = command;
  let isSent = false;
  const task = (target = client) =>
    new Promise((resolve, reject) => {
      isSent = true;
      if (onResult) {
        command.onResult = (/** @type {unknown} */ error, /** @type {unknown[]} */ ...results) =>
          error ? reject(error) : resolve(results);
        return void target.query(command);
      }
      const sent = method === "query" ? target.query(command) : target.execute(...args);
      for (const event of sent === command ? [] : ["fields", "result", "error", "end"])
        sent.on(event, (/** @type {unknown[]} */ ...values) => command.emit(event, ...values));
      command._connection = target.once("error", reject); // stream() pauses it
      /** @type {unknown} */
      let lastHeader;
      sent.on("result", (/** @type {unknown} */ result) => isHeader(result) && (lastHeader = result));
      sent.on(EventEmitter.errorMonitor, reject).once("end", () => {
        target.off("error", reject);
        resolve([lastHeader]);
      });
    });
  /** @param {unknown} error @param {unknown[]} results */
  const finish = (error, results) => {
    if (onResult) onResult(error, ...results);
    else if (error && !isSent) command.emit("error", error);
    if (!isSent) command.emit("end");
  };
  run(command.sql, task).then(
    (results) => process.nextTick(finish, null, results),
    (error) => process.nextTick(finish, error, []),
  );
  return command;
}

/** Has three forms: with a callback, with a promise, and with events. @param {any} client @param {Run} run */
function call(client, run, /** @type {string} */ method, /** @type {any[]} */ args) {
  const callback = typeof args.at(-1) === "function" ? args.pop() : undefined;
  if (!callback && client.promise) return runAsCommand(client, run, method, args);
  const result = run(args[0]?.sql ?? args[0], (target = client) => send(target, method, args));
  if (!callback) return result.then(([rows]) => rows);
  const command = new EventEmitter(); // Sequelize and Pool.execute() expect the driver's command
  /** @param {unknown[]} results */
  const finish = (...results) => {
    callback(...results);
    command.emit("end");
  };
  result.then(
    (results) => process.nextTick(finish, null, ...results),
    (error) => process.nextTick(finish, error),
  );
  return command;
}

/**
 * Returns a connection whose statements go through the line.
 * @param {any} client
 * @param {Line} line
 * @param {{ transmit?: Run, members?: object }} [options]
 */
function standIn(client, line, { transmit = (_, task) => task(), members } = {}) {
  /** @type {Run} */
  const run = (sql, task) => line.run({ sql, send: (_, other) => (other ? task(other) : transmit(sql, task)), skip });
  /** @type {Record<string | symbol, unknown>} */
  const own = { release: () => void line.release(), end: () => void line.release() };
  for (const name of ["close", "destroy"]) own[name] = () => void line.release(true);
  for (const name of ["query", "execute"])
    own[name] = (/** @type {unknown[]} */ ...args) => call(client, run, name, args);
  // The other methods of mysql2 call those above. The methods of mariadb need its private fields.
  if (!client.promise)
    for (const [name, sql] of Object.entries(ENDINGS)) own[name] = () => call(client, run, "query", [sql]);
  Object.assign(own, members);
  const original = (/** @type {any} */ member) => (client.promise ? member : (member?.bind?.(client) ?? member));
  const get = (/** @type {unknown} */ _, /** @type {string | symbol} */ name) =>
    Object.hasOwn(own, name) ? own[name] : original(client[name]);
  return register(new Proxy(client, { get }), line);
}

/** Pool.query() and Pool.execute() also call getConnection(). @param {any} pool of mysql2 @param {Driver} driver */
const hookPool = (pool, driver) =>
  hookOf(pool, driver, (hook) => {
    const { getConnection } = pool;
    pool.getConnection = function (/** @type {(...results: unknown[]) => void} */ callback) {
      const borrowed = hook.borrow(() => driver.leaseFrom({ getConnection: getConnection.bind(this) }));
      if (!borrowed) return getConnection.call(this, callback);
      return void borrowed.then(
        (client) => process.nextTick(callback, null, client),
        (error) => process.nextTick(callback, error),
      );
    };
    hookReturn(pool, "releaseConnection", false);
  });

/** Watches the pools of mysql2 that belong to no store. @param {any} sample @param {Driver} driver */
const watchPools = (sample, driver) =>
  void (sample?.releaseConnection && hookPool(classOf(sample, "getConnection"), driver));

/** @param {any} pool of mariadb, whose own statements bypass getConnection() @param {Driver} driver */
const hookMariadbPool = (pool, driver) =>
  hookOf(pool, driver, (hook) => {
    const getConnection = pool.getConnection.bind(pool);
    const take = async () => leaseOf(await getConnection());
    pool.getConnection = () => hook.borrow(take) ?? getConnection();
    for (const method of ["query", "execute"]) {
      const original = pool[method].bind(pool);
      pool[method] = (/** @type {unknown[]} */ ...args) =>
        hook.borrow(take)?.then((client) => client[method](...args).finally(client.release)) ?? original(...args);
    }
  });

exports.hookMariadbPool = hookMariadbPool;
exports.hookPool = hookPool;
exports.standIn = standIn;
exports.watchPools = watchPools;
