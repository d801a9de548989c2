// Checks that a library has the undocumented members that a store relies on. Its version number decides nothing.

/**
 * @typedef {object} HookList
 * @property {string} tested the versions that the tests run
 * @property {Record<string, string[]>} members paths from each kind of object. A function ends with "()".
 * @property {Record<string, (library: any) => Promise<boolean>>} [probes] try members that no new object has yet
 */

/** @param {any} root @param {string} path */
function has(root, path) {
  const names = path.replace("()", "").split(".");
  const last = String(names.pop());
  const owner = Object(names.reduce((owner, name) => owner?.[name], root));
  return path.endsWith("()") ? typeof owner[last] === "function" : owner[last] !== undefined || last in owner;
}

/** The findings for one store. A missing hook stops new work. Decisions go on, unless they need that hook too. */
class PrivateHooks {
  /** @type {Set<string>} */
  #missing = new Set();
  /** @type {Promise<unknown> | undefined} */
  #probed;
  #list;
  #refusal;

  /** @param {HookList} list @param {string} [refusal] why this kind of object cannot have the hooks */
  constructor(list, refusal) {
    this.#refusal = refusal;
    this.#list = list;
  }

  /** Notes what these objects lack. Returns true if they lack nothing. @param {Record<string, unknown>} objects */
  inspect(objects) {
    const missing = Object.entries(objects).flatMap(([kind, object]) => {
      const paths = /** @type {string[]} */ (this.#list.members[kind]);
      return paths.filter((path) => !has(object, path)).map((path) => `${kind}.${path}`);
    });
    for (const hook of missing) this.#missing.add(hook);
    return missing.length === 0;
  }

  /** Starts the probes, which use no connection. @param {unknown} library */
  probe(library) {
    const probes = Object.entries(this.#list.probes ?? {});
    this.#probed = Promise.all(
      probes.map(async ([hook, works]) => (await works(library).catch(() => false)) || this.#missing.add(hook)),
    );
  }

  async problem() {
    await this.#probed;
    if (this.#refusal || this.#missing.size === 0) return this.#refusal;
    const missing = [...this.#missing].join(", ");
    return `the installed library lacks ${missing}, which Concordat needs: use a tested version (${this.#list.tested})`;
  }

  /** Rejects if a hook is missing. */
  async demand() {
    const problem = await this.problem();
    if (problem) throw new Error(problem);
  }
}

/** The key of a store's PrivateHooks. Stores that the application has written have none. */
const PRIVATE_HOOKS = Symbol("private hooks");

/** A wrong kind of database also lacks hooks, and check() explains that better. @param {any} store */
const hookProblem = async (store) =>
  store[PRIVATE_HOOKS] && !store.check?.().problem ? store[PRIVATE_HOOKS].problem() : undefined;

exports.PRIVATE_HOOKS = PRIVATE_HOOKS;
exports.PrivateHooks = PrivateHooks;
exports.hookProblem = hookProblem;
