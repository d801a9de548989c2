// Stand-ins for clients of pg, and the hook with which a Pool hands them out.
const { register } = require("../shared/lending/loan.cjs");
const { classOf, hookOf } = require("../shared/lending/pools.cjs");
const { ignore } = require("../shared/waiting.cjs");

/** @import { Line, Order } from "../shared/lending/loan.cjs" */
/** @import { Driver } from "../shared/stores/driver_store.cjs" */

/** @param {string} command */
const skip = (command) => ({ command, rowCount: null, rows: [], fields: [] });

/**
 * Has the three forms of pg's query(): with a promise, with a callback, and with a cursor.
 * @param {any} client
 * @param {Line} line
 * @param {(args: unknown[]) => any} transmit
 * @param {any[]} args
 */
function query(client, line, transmit, args) {
  const [config] = args;
  const sql = (typeof config === "string" ? config : (config?.text ?? config?.cursor?.text)) ?? "";
  const values = Array.isArray(args[1]) ? args[1] : config?.values;
  /** @type {Order["send"]} */
  const send = (_, other) => (other ? other.query(...args) : transmit(args));
  if (typeof config?.submit === "function") {
    // The driver keeps later statements behind the cursor.
    line
      .run({ sql, values, isCursor: true, send: async (...given) => void send(...given), skip })
      .catch((error) => config.handleError(error, client.connection))
      .catch(ignore);
    return config;
  }
  const callback = typeof args.at(-1) === "function" ? args.pop() : config?.callback;
  if (config?.callback) args[0] = { ...config, callback: undefined };
  const result = line.run({ sql, values, send, skip });
  if (!callback) return result;
  result.then(
    (value) => process.nextTick(callback, null, value),
    (error) => process.nextTick(callback, error),
  );
  return undefined;
}

/**
 * Returns a client whose statements go through the line.
 * @param {any} client
 * @param {Line} line
 * @param {{ transmit?: (args: unknown[]) => any, members?: object }} [options]
 */
function standIn(client, line, { transmit = (args) => client.query(...args), members } = {}) {
  /** @type {Record<string | symbol, unknown>} */
  const own = {
    query: (/** @type {unknown[]} */ ...args) => query(client, line, transmit, args),
    release: (/** @type {unknown} */ error) => void line.release(error),
    end: async () => void line.release(true),
    ...members,
  };
  return register(new Proxy(client, { get: (_, name) => (Object.hasOwn(own, name) ? own[name] : client[name]) }), line);
}

/** Pool.query() also calls connect(). @param {any} pool or its prototype @param {Driver} driver */
const hookPool = (pool, driver) =>
  hookOf(pool, driver, (hook) => {
    const { connect } = pool;
    pool.connect = function (/** @type {((...results: unknown[]) => void) | undefined} */ callback) {
      const borrowed = hook.borrow(() => driver.leaseFrom({ connect: connect.bind(this) }));
      if (!borrowed || !callback) return borrowed ?? connect.call(this, callback);
      return void borrowed.then(
        (client) => process.nextTick(callback, undefined, client, client.release),
        (error) => process.nextTick(callback, error, undefined, ignore),
      );
    };
  });

/** Watches the pools that belong to no store. @param {any} sample a pool or its prototype @param {Driver} driver */
const watchPools = (sample, driver) => void (sample?.connect && hookPool(classOf(sample, "connect"), driver));

exports.hookPool = hookPool;
exports.standIn = standIn;
exports.watchPools = watchPools;
