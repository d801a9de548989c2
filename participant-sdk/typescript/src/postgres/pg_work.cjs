// The library's calls in one transaction of the work, on PostgreSQL. Each claim returns the SQL that ends the work.
const { isUnavailable } = require("../shared/failures.cjs");
const { PgControl } = require("./pg_driver.cjs");
const { literalCall } = require("./statements.cjs");

/** @import { Claim, Entry } from "../participant/database.cjs" */
/** @import { Explanation, TransactionControl, Value } from "../index.cjs" */
/** @import { Part } from "../joining/part.cjs" */
/** @import { PgDatabase } from "./pg_database.cjs" */

class PgWork {
  /** The result of claim(). @type {Claim | null} */
  claimed = null;
  #ending = "";
  #database;
  #control;

  /** @param {PgDatabase} database @param {TransactionControl} control */
  constructor(database, control) {
    this.#database = database;
    this.#control = control;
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
      ? control.beginWith(await this.#literalCall(name, values))
      : this.#call(name, values));
    return this.#ending !== null;
  }

  /** Returns false if the work must not run. @param {Entry} entry */
  async claim({ operation, xid, branch, body, hasUse, needsStep }) {
    const passesBody = (hasUse || needsStep) && (await this.#database.info()).identity;
    if (!passesBody) return this.#claim("claim", [xid, branch, operation !== "prepare"]);
    // The text may become a literal, which logs of statements show.
    const call = JSON.stringify({ ...JSON.parse(body), operation }, ["operation", "use", "step_age", "undoes"]);
    if (!(await this.#claim("claim_call", [xid, branch, call]))) return false;
    const claim = JSON.parse(this.#ending);
    [this.claimed, this.#ending] = [claim, claim.ending];
    return true;
  }

  /** @param {Entry} entry @returns {Promise<{ payload?: string } | null>} null if the function must not run */
  async claimReservation({ operation, xid, branch }) {
    const claim = JSON.parse(await this.#call("claim_reservation", [operation, xid, branch]));
    this.#ending = claim?.ending;
    return this.#ending ? claim : null;
  }

  /** Returns false if the service already takes part. @param {Part} part */
  join({ xid, participant, access }) {
    return this.#claim("join", [xid, participant, access]);
  }

  async #end() {
    await this.#control.query(this.#ending, []);
  }

  prepare() {
    return this.#control instanceof PgControl ? this.#control.prepare(this.#ending) : this.#end();
  }

  /** @param {Entry} entry @param {number | null} undone @param {string | null} result */
  async leave({ xid, branch }, undone, result) {
    const leave = await this.#literalCall("leave", [xid, branch, undone, result]);
    await this.#control.query(`${this.#ending}; ${leave}`, []);
  }

  /** @param {Entry} entry */
  async leaveReservation({ operation, xid, branch, payload }) {
    await this.#end();
    await this.#call("leave_reservation", [operation, xid, branch, operation === "prepare" ? payload : null]);
  }

  /** Ends the work of a part. @param {Part} part @param {boolean} hasHooks @returns {Promise<boolean>} */
  async needsStep({ xid }, hasHooks) {
    await this.#end();
    return (await this.#call("has_written", [xid])) || hasHooks;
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
