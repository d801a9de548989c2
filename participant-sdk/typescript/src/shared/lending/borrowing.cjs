// Finds code of the application that runs each time a pool hands out a connection. A further request takes none.

const TAKING = ["connect", "getConnection", "acquireConnection", "obtainMasterConnection"];
const IGNORES_CONNECTION = /^(async\s*)?\(\s*\)\s*=>/;

/** The library's listeners, and its methods that hide none of the application. @type {WeakSet<object>} */
const harmless = new WeakSet();

/** @param {any} object @param {string} name @returns {number} */
const countDefinitions = (object, name) =>
  object
    ? Number(Object.hasOwn(object, name) && !harmless.has(object[name])) +
      countDefinitions(Object.getPrototypeOf(object), name)
    : 0;

/** @param {any} pool */
const wrappedMethod = (pool) => TAKING.find((name) => countDefinitions(pool, name) > 1);

/** Runs a task in which the library replaces methods of the pool. @param {any} pool @param {() => void} install */
function installHarmless(pool, install) {
  const plain = TAKING.filter((name) => !Object.hasOwn(pool, name));
  install();
  for (const name of plain) if (Object.hasOwn(pool, name)) harmless.add(pool[name]);
}

/** Names such code. @param {any[]} pools of a driver or an ORM */
function borrowingHook(...pools) {
  for (const pool of pools) {
    const method = wrappedMethod(pool);
    if (method) return `a wrapper of ${method}()`;
    const [emitter, event] = pool?.emitter ? [pool.emitter, "acquireSuccess"] : [pool, "acquire"]; // Knex has its own
    for (const listener of emitter?.listeners?.(event) ?? [])
      if (!harmless.has(listener) && !IGNORES_CONNECTION.test(String(listener))) return `a listener for ${event}`;
  }
  return undefined;
}

exports.borrowingHook = borrowingHook;
exports.harmless = harmless;
exports.installHarmless = installHarmless;
