// Guards the transactions of Prisma on adapters whose connections the store cannot reach, such as Neon's.
const { transactionEnding } = require("../postgres/statements.cjs");
const { Conflict } = require("../shared/errors.cjs");
const { Guard } = require("../shared/stores/guard.cjs");
const { ignore, settlesWithin } = require("../shared/waiting.cjs");

/** @import { Value } from "../index.cjs" */

/** @param {any} client @param {string} sql @param {Value[]} values */
async function queryValue(client, sql, values) {
  if (values.length === 0) return void (await client.$executeRawUnsafe(sql));
  const [row = {}] = await client.$queryRawUnsafe(sql, ...values);
  return Object.values(row)[0];
}

/** Returns the SQL of a raw operation. @param {any} args @returns {string | undefined} */
function sqlOf(args) {
  const statement = Array.isArray(args) ? args[0] : args;
  return typeof statement === "string" ? statement : (statement?.strings ?? statement?.raw)?.join(" ");
}

/** Controls one transaction, through an extension that sees each of its operations. */
class ExtensionControl {
  guard = new Guard(transactionEnding);
  /** @type {any} */
  tx;
  /** The store has rolled back, because the work took too long. */
  #isLate = false;
  /** The library's statement that is under way. @type {string | undefined} */
  #own;

  /** @param {{ model?: string, operation: string, args: any, query(args: unknown): PromiseLike<unknown> }} call */
  intercept = async ({ model, operation, args, query }) => {
    const sql = model ? undefined : sqlOf(args);
    if (sql !== undefined && sql === this.#own) return query(args);
    if (!this.guard.admit(sql)) return operation.startsWith("$execute") ? 0 : [];
    return this.guard.track(Promise.resolve(query(args)));
  };

  /** @param {string} sql @param {Value[]} values */
  async query(sql, values) {
    if (this.#isLate) throw this.guard.doom();
    this.#own = sql;
    return queryValue(this.tx, sql, values).finally(() => (this.#own = undefined));
  }

  /** @param {() => boolean} [isExempt] */
  close(isExempt) {
    return this.guard.close(isExempt);
  }

  hasLateStatement() {
    return this.guard.hasLateStatement;
  }

  /** Waits for the work, and ends it if its function takes too long. @param {Promise<void>} work */
  async limit(work, milliseconds = 0) {
    const isLate = (this.#isLate = !(await settlesWithin(work, milliseconds)) && !this.guard.isClosed);
    if (isLate) this.guard.doom(new Conflict(`the work took more than ${milliseconds} ms`));
    try {
      if (!isLate) await work;
    } finally {
      await this.close().catch(ignore);
    }
    await this.close();
  }
}

exports.ExtensionControl = ExtensionControl;
exports.queryValue = queryValue;
