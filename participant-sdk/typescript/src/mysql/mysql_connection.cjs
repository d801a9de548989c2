// The library's statements on a connection of the driver mysql2 or mariadb.
const { promisify } = require("../shared/builtins.cjs");
const { copyWith } = require("../shared/copies.cjs");
const { ignore } = require("../shared/waiting.cjs");

/** @import { Lease } from "../shared/stores/driver_store.cjs" */
/** @import { Connection, Value } from "../index.cjs" */

const MULTI_STATEMENTS = 1 << 16; // a capability of the protocol
const IN_TRANSACTION = 1; // a flag of the server's status

/** Undoes the application's options for results. */
const PLAIN_ROWS = {
  rowsAsArray: true,
  nestTables: false,
  namedPlaceholders: false,
  metaAsArray: false,
  autoJsonMap: false,
  jsonStrings: true,
  typeCast: (/** @type {unknown} */ _, /** @type {() => unknown} */ next) => next(),
};

/**
 * Calls a method that takes a callback or returns a promise.
 * @param {any} client
 * @param {string} method
 * @param {unknown[]} args the statement and its values
 * @returns {Promise<any[]>} the rows and the fields
 */
const send = (client, method, [statement, values]) =>
  new Promise((resolve, reject) => {
    /** @param {unknown} error @param {unknown[]} results */
    const callback = (error, ...results) => (error ? reject(error) : resolve(results));
    const result = client[method](statement, values, callback);
    if (result?.finally) result.then((/** @type {unknown} */ rows) => resolve([rows]), reject);
  });

/** Uses the text protocol, and reads all results. @param {any} client @param {string} sql @param {Value[]} [values] */
async function queryRows(client, sql, values = []) {
  const [result] = await send(client, "query", [{ ...PLAIN_ROWS, sql }, values.length > 0 ? values : undefined]);
  if (!Array.isArray(result)) return [];
  /** @type {any[][]} */
  const rows = /^\s*CALL\b/i.test(sql) ? result[0] : result;
  return rows.map((row) => row.map((cell) => (Buffer.isBuffer(cell) ? cell.toString() : cell)));
}

/** @param {any} client @param {string} sql @param {Value[]} [values] */
const queryValue = async (client, sql, values) => (await queryRows(client, sql, values))[0]?.[0];

/** Recognises a result of mysql2 that has no rows. @param {any} result */
const isHeader = (result) => result?.constructor?.name === "ResultSetHeader";

/**
 * Tells whether the answer to a statement shows that no transaction is open. The driver mariadb keeps the server's
 * status. mysql2 puts it into each header. Results with rows may follow the last one, but cannot end a transaction.
 * @param {any} client
 * @param {unknown} answer the result of send()
 */
function showsNoTransaction(client, answer) {
  const [result] = Array.isArray(answer) ? answer : [];
  const header = (Array.isArray(result) ? result : [result]).findLast(isHeader);
  const status = header ? header.serverStatus : client.info?.status;
  return typeof status === "number" && (status & IN_TRANSACTION) === 0;
}

/** For decisions. An idle connection of mysql2 does not keep the process alive. @implements {Connection} */
class MysqlConnection {
  takesSeveralStatements = false;
  #isBroken = false;
  #client;

  /** @param {any} client @param {() => Promise<void>} close */
  constructor(client, close) {
    this.#client = client;
    this.close = close;
    for (const event of ["error", "end"]) client.on(event, () => (this.#isBroken = true));
  }

  /** @template T @param {Promise<T>} sent */
  #keepAlive(sent) {
    this.#client.stream?.ref?.();
    return sent.finally(() => this.#client.stream?.unref?.());
  }

  /** @param {string} sql @param {Value[]} [values] */
  rows(sql, values) {
    return this.#keepAlive(queryRows(this.#client, sql, values));
  }

  /** Sends the statements in one message. An error skips the rest. @param {string[]} statements */
  async script(...statements) {
    await this.#keepAlive(send(this.#client, "query", [{ ...PLAIN_ROWS, sql: statements.join("; ") }]));
  }

  /** @param {string} sql @param {Value[]} values */
  async query(sql, values) {
    return (await this.rows(sql, values))[0]?.[0];
  }

  isBroken() {
    return this.#isBroken;
  }
}

/** Wraps a connected client. @param {any} client @param {any} [owner] ends the client */
async function asConnection(client, owner = client) {
  const connection = new MysqlConnection(client, async () => void (await owner.end(ignore)?.catch?.(ignore)));
  try {
    await connection.rows("SET autocommit = 1");
    connection.takesSeveralStatements = await connection.script("DO 0", "DO 0").then(
      () => true,
      () => false,
    );
    return connection;
  } catch (error) {
    await connection.close();
    throw error;
  }
}

/** Returns the pool of mysql2 that takes callbacks, or undefined for anything else. @param {any} pool */
const corePool = (pool) => [pool?.pool, pool].find((one) => one?.config?.connectionConfig);

/** Recognises a pool of mysql2 by its documented methods, if corePool() does not. @param {any} pool */
const changedPool = (pool) => (pool?.getConnection && pool.releaseConnection ? (pool.pool ?? pool) : undefined);

/** @param {any} client of a pool @returns {Lease} */
const leaseOf = (client) => ({ client, release: (isUnusable) => (isUnusable ? client.destroy() : client.release()) });

/** @param {any} pool of mysql2 */
const leaseFrom = async (pool) => leaseOf(await promisify(pool.getConnection).call(pool));

/** Opens a connection as the pool would, but outside it. @param {any} pool of mysql2 */
async function openBeside(pool) {
  const settings = pool.config.connectionConfig;
  const clientFlags = settings.clientFlags | MULTI_STATEMENTS;
  const connectionConfig = copyWith(settings, { multipleStatements: true, clientFlags });
  const own = new pool.constructor({ config: { ...pool.config, connectionConfig, connectionLimit: 1, maxIdle: 1 } });
  const { client } = await leaseFrom(own);
  pool.emit("connection", client); // applications set the role or the database there
  return asConnection(client, own);
}

exports.MysqlConnection = MysqlConnection;
exports.asConnection = asConnection;
exports.changedPool = changedPool;
exports.corePool = corePool;
exports.isHeader = isHeader;
exports.leaseFrom = leaseFrom;
exports.leaseOf = leaseOf;
exports.openBeside = openBeside;
exports.queryRows = queryRows;
exports.queryValue = queryValue;
exports.send = send;
exports.showsNoTransaction = showsNoTransaction;
