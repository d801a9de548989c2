// The library's calls in one transaction of the work, on PostgreSQL. Each claim returns the SQL that ends the work.
const { TryLater } = require("../shared/errors.cjs");
const { explain, isUnavailable } = require("../shared/failures.cjs");
const { keepingError } = require("../shared/schema_floor.cjs");
const { PgControl } = require("./pg_driver.cjs");
const { PING, literalCall } = require("./statements.cjs");

/** @import { Claim, Entry, Reserved } from "../participant/database.cjs" */
/** @import { Explanation, TransactionControl, Value } from "../index.cjs" */
/** @import { Part } from "../joining/part.cjs" */
/** @import { PgDatabase } from "./pg_database.cjs" */
/** @import { Opened, PgReal } from "./pg_real.cjs" */

/**
 * @typedef {TransactionControl & { real?: PgReal, script?(sql: string): Promise<any> }} Control only the package's
 * have more
 */

class PgWork {
  /** The result of claim(). @type {Claim | null} */
  claimed = null;
  /** After needsStep(): the part has the lock against other first requests, so it may stay open. */
  keepsOthersOut = false;
  #ending = "";
  /** @type {Opened | undefined} */
  #opened;
  #database;
  #control;

  /** @param {PgDatabase} database @param {Control} control */
  constructor(database, control) {
    this.#database = database;
    this.#control = control;
    if (control.real) control.real.catalog = database.catalog;
  }

  /** @param {string} name @param {Value[]} values */
  #call(name, values) {
    return this.#database.call(name, values, (sql) => this.#control.query(sql, values));
  }

  /** @param {string} name @param {Value[]} values */
  async #literalCall(name, values) {
    return literalCall(name, values, (await this.#database.info()).schema);
  }

  /** @param {string} name @param {Value[]} values */
  async #claim(name, values) {
    const control = this.#control;
    this.#ending = await (control instanceof PgControl && control.owesBegin
      ? control.script(await this.#literalCall(name, values))
      : this.#call(name, values));
    return this.#ending !== null;
  }

  /** Returns false if the work must not run. @param {Entry} entry */
  async claim(entry) {
    const { operation, xid, branch, body, hasUse, needsStep, wantsResult } = entry;
    if (!hasUse && !needsStep && !wantsResult) return this.#claim("claim", [xid, branch, operation !== "prepare"]);
    // The text may become a literal, which logs of statements show.
    const members = ["operation", "use", "step_age", "undoes", "wants_result"];
    const use = wantsResult ? null : this.#database.thinUse(entry);
    const told = use || JSON.stringify({ ...JSON.parse(body), operation }, members);
    if (!(await this.#claim(use ? "take" : "claim_call", [xid, branch, told]))) return false;
    const claim = JSON.parse(this.#ending);
    [this.claimed, this.#ending] = [claim, claim.ending];
    return true;
  }

  /** @param {Entry} entry @returns {Promise<Reserved | null>} null if the function must not run */
  async claimReservation({ operation, xid, branch }) {
    const claim = JSON.parse(await this.#call("claim_reservation", [operation, xid, branch]));
    this.#ending = claim?.ending;
    return this.#ending ? claim : null;
  }

  /** Returns null if the service already takes part. @param {Part} part */
  async join({ xid, participant, access, isolation }) {
    const [control, values] = [this.#control, [xid, participant, access]];
    const setLevel = isolation && `SET TRANSACTION ISOLATION LEVEL ${isolation}`;
    if (setLevel && !control.script) await control.query(setLevel, []);
    const call = [setLevel, await this.#literalCall("open_part", values)].filter(Boolean).join("; ");
    const opened = JSON.parse(await (control.script?.(call) ?? this.#call("open_part", values)));
    [this.#opened, this.#ending] = [opened, opened?.closing];
    if (control.real) control.real.opened = opened;
    return opened && { missesWrite: opened.misses_write };
  }

  async #end() {
    await this.#control.query(this.#ending, []);
  }

  /** Stores the result of work that is about to be prepared. @param {Entry} entry @param {string} result */
  async keepResult(entry, result) {
    if (await this.#database.keepResult(entry, result, this.claimed?.attempt)) return;
    await this.#control.query(PING, [""]); // fails as the ending would, if the work has caught an error
    throw new TryLater(200, "the transaction of the work is lost");
  }

  prepare() {
    return this.#control instanceof PgControl ? this.#control.prepare(this.#ending) : this.#end();
  }

  /** @param {Entry} entry @param {number | null} undone @param {string | null} result */
  async leave({ xid, branch }, undone, result) {
    const leave = await this.#literalCall("leave", [xid, branch, undone, result]);
    await this.#control.query(`${this.#ending}; ${leave}`, []);
  }

  /** @param {Entry} entry @param {string | null} result */
  async leaveReservation({ operation, xid, branch, payload }, result) {
    await this.#end();
    await this.#call("leave_reservation", [operation, xid, branch, operation === "prepare" ? payload : null]);
    if (result)
      await this.#call("keep_result", [xid, branch, result]).catch((error) => {
        throw keepingError(explain(this.#database.store, error), error);
      });
  }

  /** Ends the work of a part. @param {Part} part @param {boolean} hasHooks @returns {Promise<boolean>} */
  async needsStep({ xid, access, lender }, hasHooks) {
    const control = this.#control;
    const question = `${this.#ending}; ${await this.#literalCall("has_written", [xid])}`;
    const hasWritten = await (control.script?.(question) ?? this.#end().then(() => this.#call("has_written", [xid])));
    this.keepsOthersOut = Boolean(hasWritten) || access === "write";
    // The server refuses to prepare a notification, which a rollback would lose unnoticed.
    if (hasWritten || lender?.seen.notifies) return true;
    if (hasHooks && access === "read") await control.query(`ROLLBACK; BEGIN; ${this.#opened?.rejoin_unlocked}`, []);
    return hasHooks;
  }

  /** Returns false if the transaction is aborted. @param {string} xid @param {number} branch */
  claimJoined(xid, branch) {
    return this.#claim("claim_joined", [xid, branch]);
  }

  /** Tells whether an ending with this error may have taken effect. @param {Explanation | undefined} known */
  mayHaveEnded(known) {
    return !known || isUnavailable(known.sqlstate);
  }
}

exports.PgWork = PgWork;
