// The library's calls in one transaction of the work, on MySQL and MariaDB. PgWork describes the methods.
const { serverError } = require("../shared/failures.cjs");
const { XID } = require("../shared/outcomes.cjs");

/** @import { Claim, Entry } from "../participant/database.cjs" */
/** @import { Value } from "../index.cjs" */
/** @import { Readiness } from "./mysql_database.cjs" */
/** @import { MysqlTransaction } from "./mysql_transaction.cjs" */
/** @import { Revisions } from "./revisions.cjs" */
/** @import { Part } from "../joining/part.cjs" */

const DUPLICATE_KEY = 1062;
const DUPLICATE_XID = 1440;

/** Returns false after the error with this number. @param {number} errno @param {Promise<void>} task */
const succeedsUnless = (errno, task) =>
  task.then(
    () => true,
    (error) => (serverError(error)?.errno === errno ? false : Promise.reject(error)),
  );

class MysqlWork {
  /** The result of claim(). @type {Claim | null} */
  claimed = null;
  #part = "";
  #transaction;
  #readiness;
  #revisions;

  /** @param {MysqlTransaction} transaction @param {Readiness} readiness @param {Revisions} revisions */
  constructor(transaction, readiness, revisions) {
    this.#transaction = transaction;
    this.#readiness = readiness;
    this.#revisions = revisions;
  }

  /** @param {string} name @param {Value[]} values */
  async #call(name, values) {
    return JSON.parse(await this.#transaction.query(this.#revisions.call(name, values)));
  }

  /** Returns false if another call has the XA id. @param {string} xid @param {number} branch */
  async #begin(xid, branch) {
    const { xa, tag } = this.#readiness;
    if (!xa) return true;
    if (!XID.test(xid) || !Number.isInteger(branch)) throw new TypeError("the xid or the branch is invalid");
    await this.#transaction.leaveLocal();
    return succeedsUnless(DUPLICATE_XID, this.#transaction.startXa([`XA START '${xid}','${tag}:${branch}',1`]));
  }

  /** @param {Entry} entry */
  async claim({ operation, xid, branch, body, work }) {
    if (operation === "prepare" && !this.#readiness.xa) return false; // XA was lost while the call waited
    if (!(await this.#begin(xid, branch))) return false;
    this.claimed = await this.#call("claim", [operation, xid, branch, body, work]);
    return this.claimed !== null;
  }

  /** @param {Entry} entry @returns {Promise<{ payload?: string } | null>} */
  async claimReservation({ operation, xid, branch, body, work, payload }) {
    if (!(await this.#begin(xid, branch))) return null;
    return this.#call("claim_reservation", [operation, xid, branch, body, work, payload]);
  }

  /** @param {Part} part */
  async join({ xid, participant, access }) {
    await this.#transaction.leaveLocal();
    const joined = await this.#call("join", [xid, participant, access]);
    this.#part = joined?.part;
    return joined !== null && succeedsUnless(DUPLICATE_KEY, this.#transaction.startXa(joined.begin));
  }

  prepare() {
    return this.#transaction.prepare();
  }

  /** @param {Entry} entry @param {number | null} undone @param {string | null} result */
  async leave({ xid, branch }, undone, result) {
    await this.#call("leave", [xid, branch, undone, result]);
  }

  /** @param {Entry} entry */
  async leaveReservation({ operation, xid, branch }) {
    await this.#call("leave_reservation", [operation, xid, branch]);
  }

  /** @param {Part} part @param {boolean} hasHooks */
  async needsStep({ access }, hasHooks) {
    if (access === "read" && hasHooks) throw new Error("on MySQL a joined GET cannot register hooks: use POST");
    return access !== "read";
  }

  /** @param {string} xid @param {number} branch */
  async claimJoined(xid, branch) {
    return (await this.#call("claim_joined", [xid, branch, this.#part])) !== null;
  }

  mayHaveEnded() {
    return this.#transaction.hasSentEnding;
  }
}

exports.MysqlWork = MysqlWork;
