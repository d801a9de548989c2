// A participant's side of the protocol: what is asked over HTTP, and what the database answers.
import { explain, isConnectionLost } from "./store.mjs";

/** @import { Reply, Store, Value } from "./index.mjs" */

/**
 * @typedef {{ schema: string, prefix: string, confirm: boolean, problem: string | null }} Home what concordat_ready()
 *   says
 */
/**
 * A branch, and what is to be done with it.
 *
 * @typedef {object} Call
 * @property {string} operation
 * @property {string} xid
 * @property {number} branch
 * @property {Record<string, any>} body
 * @property {string} [work] the header Concordat-Work
 * @property {string} [capability]
 */

const FIRST_UNDO_BRANCH = 32768;
const ORDERS = ["prepare", "commit", "abort", "commit-one-phase", "learn", "seal", "pre-commit"];
const ROUTE = new RegExp(
  `/([A-Za-z0-9._-]{1,64})/(0|[1-9][0-9]{0,4})(?:/(${ORDERS.join("|")}|ballots/promise|ballots/accept))?$`,
);
// no such prepared transaction, another database's, another replica is ending it
const NOT_HERE = ["42704", "0A000", "55000"];
const SCHEMA_VERSION = 1;

export class Refused extends Error {
  name = "Refused";
}

/** @param {number} status @param {string} reason @param {object} [more] @returns {Reply} */
export const reply = (status, reason, more) => ({ status, body: JSON.stringify({ status, ...more, reason }) });

/** @param {{ operation: string }} call */
export const isWork = ({ operation }) => operation === "prepare" || operation === "commit-one-phase";

/** One line, which clients read. @param {unknown} error */
export function firstLine(error) {
  const text =
    error instanceof Error ? `${error.name === "Error" ? "" : `${error.name}: `}${error.message}` : String(error);
  return /** @type {string} */ (text.replaceAll("\0", "").split("\n")[0]);
}

/**
 * @param {string} method
 * @param {string} path
 * @returns {{ operation: string, xid: string, branch: number, isOrder: boolean } | Reply} a Reply is a refusal
 */
export function readRoute(method, path) {
  const [found, xid = "", branch, operation = "status"] = ROUTE.exec(/** @type {string} */ (path.split("?")[0])) ?? [];
  if (!found || Number(branch) > 65535) return reply(404, "no such path");
  if (method !== (operation === "status" ? "GET" : "POST")) return reply(405, "another method is needed");
  return {
    operation: operation.replace("ballots/", ""),
    xid,
    branch: Number(branch),
    isOrder: ORDERS.includes(operation),
  };
}

/**
 * The body of a call. Undefined: it is no JSON object, or not what this order needs.
 * @param {unknown} body
 * @param {string | undefined} order
 * @returns {Record<string, any> | undefined}
 */
export function readBody(body, order) {
  try {
    const told =
      typeof body === "string" || body instanceof Uint8Array
        ? JSON.parse(Buffer.from(body).toString() || "{}")
        : (body ?? {});
    const isRight =
      typeof told === "object" &&
      told !== null &&
      !Array.isArray(told) &&
      (!order || (told.operation === order && Number.isInteger(told.epoch)));
    return isRight ? told : undefined;
  } catch {
    return undefined;
  }
}

/** What it remembers is read from the database again when that says something else. @template Tx */
export class Protocol {
  /** @type {Map<string, (tx: Tx, payload: any) => unknown>} */
  works = new Map();
  /** @type {Map<string, (tx: Tx, payload: any, result: any) => unknown>} */
  undoes = new Map();
  /** @type {Home | undefined} */
  #home;

  /** @param {Store<Tx>} store @param {number} maxPrepares @param {Pick<Console, "warn" | "error">} log */
  constructor(store, maxPrepares, log) {
    this.store = store;
    this.maxPrepares = maxPrepares;
    this.log = log;
  }

  /** @param {unknown} error */
  explain(error) {
    return this.store.explain?.(error) ?? explain(error);
  }

  /** What keeps the service from taking part, with what mends it. @returns {Promise<string | undefined>} */
  async look() {
    let home;
    try {
      home = JSON.parse(
        /** @type {string} */ (await this.store.query("SELECT concordat_ready($1)", [this.maxPrepares])),
      );
    } catch (error) {
      const { sqlstate, message } = this.explain(error) ?? { message: firstLine(error) };
      return sqlstate === "42883"
        ? "the database lacks Concordat's functions, or search_path does not lead to them: concordat schema apply --database URL"
        : `the database does not answer: ${message}`;
    }
    if (home.version < SCHEMA_VERSION)
      return "Concordat's functions are of an earlier version: concordat schema apply --database URL";
    this.#home = home;
    return home.problem ?? undefined;
  }

  /** @returns {Promise<Home>} */
  async #at() {
    const problem = this.#home ? undefined : await this.look();
    if (!this.#home) throw new Error(problem);
    return this.#home;
  }

  /**
   * One of the SQL functions, wherever search_path leads to.
   * @param {string} name
   * @param {Value[]} [values]
   * @param {Tx} [tx]
   * @returns {Promise<any>}
   */
  async call(name, values = [], tx) {
    const { schema } = await this.#at();
    return this.store.query(
      `SELECT ${schema}.concordat_${name}(${values.map((_, index) => `$${index + 1}`).join(", ")})`,
      values,
      tx,
    );
  }

  /** @param {Call} call @returns {Promise<Reply>} */
  async answer(call) {
    const { operation, xid, branch, body, capability = null } = call;
    const text = isWork(call)
      ? await this.#carryOut(call)
      : operation === "commit" || operation === "abort"
        ? await this.finish(operation, xid, branch)
        : await this.call("serve", [operation, xid, branch, JSON.stringify(body), capability]);
    return { status: JSON.parse(text).status ?? 200, body: text };
  }

  /** @param {Call} call @returns {Promise<string>} */
  async #carryOut(call) {
    const {
        operation,
        xid,
        branch,
        body: { payload = null, ...told },
        work = null,
      } = call,
      inOnePhase = operation !== "prepare";
    const known = inOnePhase
      ? null
      : await this.call("enter", [xid, branch, JSON.stringify(told), JSON.stringify(payload), work]);
    if (known !== null) return known;
    /** @type {string | null} */
    let result = null;
    let progress = "working";
    try {
      await this.store.transaction(async (tx) => {
        const ending = await this.call("claim", [xid, branch, inOnePhase], tx);
        if (ending === null) {
          progress = "known";
          throw new Error("another delivery has done the work, or is at it");
        }
        const { undone, done } = await this.#work(call, payload, tx);
        // only steps have results
        result = inOnePhase && undone === null ? (JSON.stringify(done ?? undefined) ?? null) : null;
        progress = "ending";
        await this.store.query(ending, [], tx);
        if (!inOnePhase) {
          progress = "prepared";
          // so that the library rolls back, an empty transaction: what it does after a commit must not run yet
          throw new Error("prepared");
        }
        await this.call("leave", [xid, branch, undone, result], tx);
      });
    } catch (error) {
      // With `confirm`, concordat_answer() waits for the synchronous standby.
      if (progress === "prepared" && !(await this.#at()).confirm) return '{"status": 200, "vote": "yes"}';
      return progress === "prepared" || progress === "known"
        ? this.call("answer", [operation, xid, branch])
        : this.#refuse(call, error, progress === "ending");
    }
    if ((await this.#at()).confirm) return this.call("answer", [operation, xid, branch]);
    return `{"status": 200, "outcome": "committed"${result === null ? "" : `, "result": ${result}`}}`;
  }

  /** After an error in the transaction. @param {Call} call @param {unknown} error @param {boolean} isEnding */
  async #refuse({ operation, xid, branch }, error, isEnding) {
    const { sqlstate, message } = (error instanceof Refused ? undefined : this.explain(error)) ?? {
      sqlstate: "",
      message: "",
    };
    // the effect is unknown: the coordinator asks again
    if (sqlstate ? isConnectionLost(sqlstate) : isEnding) throw error;
    const reason =
      error instanceof Refused ? firstLine(error.message) : sqlstate ? firstLine(message) : firstLine(error);
    if (!(error instanceof Refused))
      this.log.warn(`concordat: ${xid}/${branch}: ${reason}`, ...(sqlstate ? [] : [error]));
    return this.call("answer", [operation, xid, branch, reason, sqlstate]);
  }

  /**
   * @param {Call} call
   * @param {any} payload
   * @param {Tx} tx
   * @returns {Promise<{ undone: number | null, done?: unknown }>} `undone`: the branch of the step that this undoes
   */
  async #work({ operation, branch, body }, payload, tx) {
    const name = this.works.size === 1 ? [...this.works.keys()][0] : body.participant,
      work = this.works.get(name),
      undo = this.undoes.get(name);
    if (!work) throw new Refused(`this service has no participant ${name}`);
    const isUndo =
      operation === "commit-one-phase" && branch >= FIRST_UNDO_BRANCH && payload?.compensates !== undefined;
    if (!isUndo) return { undone: null, done: await work(tx, payload) };
    if (!undo) throw new Refused(`this service has no undo ${name}`);
    await undo(tx, payload.payload, payload.result);
    return { undone: payload.branch };
  }

  /**
   * Commits or aborts a branch, whatever its state.
   * @param {"commit" | "abort"} operation
   * @param {string} xid
   * @param {number} branch
   * @returns {Promise<string>}
   */
  async finish(operation, xid, branch) {
    const { prefix, confirm } = await this.#at();
    try {
      await this.store.query(
        `${operation === "commit" ? "COMMIT" : "ROLLBACK"} PREPARED '${prefix}:${xid}:${branch}'`,
        [],
      );
      if (operation === "commit" && !confirm) return '{"status": 200, "outcome": "committed"}';
    } catch (error) {
      if (!NOT_HERE.includes(this.explain(error)?.sqlstate ?? "")) throw error;
      await this.look(); // the prefix may be another one now
    }
    return this.call("answer", [operation, xid, branch, operation === "abort" ? "the transaction was aborted" : null]);
  }
}
