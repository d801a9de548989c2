// The library's calls in one transaction of the work, on MySQL and MariaDB. PgWork describes the methods.
const { serverError } = require("../shared/failures.cjs");
const { XID } = require("../shared/outcomes.cjs");
const { keepingError } = require("../shared/schema_floor.cjs");

/** @import { Claim, Entry, Reserved } from "../participant/database.cjs" */
/** @import { Value } from "../index.cjs" */
/** @import { Readiness } from "./mysql_database.cjs" */
/** @import { MysqlReal } from "./mysql_real.cjs" */
/** @import { MysqlTransaction } from "./mysql_transaction.cjs" */
/** @import { Revisions } from "./revisions.cjs" */
/** @import { Part } from "../joining/part.cjs" */

const DUPLICATE_KEY = 1062;
const DUPLICATE_XID = 1440;

/** Returns false after the error with this number. @param {number} errno @param {Promise<unknown>} task */
const succeedsUnless = (errno, task) =>
  task.then(
    () => true,
    (error) => (serverError(error)?.errno === errno ? false : Promise.reject(error)),
  );

/** @param {string} xid @param {string} tag @param {number} branch */
function xaId(xid, tag, branch) {
  if (!XID.test(xid) || !Number.isInteger(branch)) throw new TypeError("the xid or the branch is invalid");
  return `'${xid}','${tag}:${branch}',1`;
}

class MysqlWork {
  /** The result of claim(). @type {Claim | null} */
  claimed = null;
  keepsOthersOut = false;
  #real;
  #transaction;
  #readiness;
  #revisions;

  /**
   * @param {{ mysql: MysqlTransaction, real: MysqlReal }} control
   * @param {Readiness} readiness
   * @param {Revisions} revisions
   */
  constructor({ mysql, real }, readiness, revisions) {
    this.#transaction = mysql;
    this.#real = real;
    this.#readiness = readiness;
    this.#revisions = revisions;
  }

  /** @param {string} name @param {Value[]} values */
  async #call(name, values) {
    return JSON.parse(await this.#transaction.query(this.#revisions.call(name, values)));
  }

  /** @param {string} name @param {Value[]} values */
  async #claim(name, values) {
    const claim = await this.#call(name, values);
    if (claim !== null) this.#transaction.followStatus();
    return claim;
  }

  /** Returns false if another call has the XA id. @param {string} xid @param {number} branch */
  async #begin(xid, branch) {
    const { xa, tag } = this.#readiness;
    if (!xa) return true;
    const id = xaId(xid, tag, branch);
    await this.#transaction.leaveLocal();
    return succeedsUnless(DUPLICATE_XID, this.#transaction.startXa([`XA START ${id}`]));
  }

  /** @param {Entry} entry */
  async claim({ operation, xid, branch, body, work }) {
    if (operation === "prepare" && !this.#readiness.xa) return false; // XA was lost while the call waited
    if (!(await this.#begin(xid, branch))) return false;
    this.claimed = await this.#claim("claim", [operation, xid, branch, body, work]);
    return this.claimed !== null;
  }

  /** @param {Entry} entry @returns {Promise<Reserved | null>} */
  async claimReservation({ operation, xid, branch, body, work, payload }) {
    if (!(await this.#begin(xid, branch))) return null;
    return this.#claim("claim_reservation", [operation, xid, branch, body, work, payload]);
  }

  /** @param {Part} part */
  async join({ xid, participant, access, isolation }) {
    await this.#transaction.leaveLocal();
    if (isolation) this.#transaction.level = isolation.toUpperCase();
    const opened = (this.#real.opened = await this.#call("open_part", [xid, participant, access]));
    if (!opened || !(await succeedsUnless(DUPLICATE_KEY, this.#transaction.startXa(opened.begin)))) return null;
    return { missesWrite: opened.misses_write };
  }

  /** @param {Entry} entry @param {string} result */
  async keepResult({ xid, branch }, result, isReservation = false) {
    await this.#call("keep_result", [xid, branch, result, isReservation]).catch((error) => {
      throw keepingError(serverError(error), error);
    });
  }

  prepare() {
    return this.#transaction.prepare();
  }

  /** @param {Entry} entry @param {number | null} undone @param {string | null} result */
  async leave({ xid, branch }, undone, result) {
    await this.#call("leave", [xid, branch, undone, result]);
  }

  /** @param {Entry} entry @param {string | null} result */
  async leaveReservation(entry, result) {
    await this.#call("leave_reservation", [entry.operation, entry.xid, entry.branch]);
    if (result) await this.keepResult(entry, result, true);
  }

  /** @param {Part} part @param {boolean} hasHooks */
  async needsStep({ access, lender }, hasHooks) {
    const { writes = 0, locks = 0 } = lender?.seen ?? {};
    const lock = this.#real.opened?.lock;
    this.keepsOthersOut = access === "write";
    if (access !== "read" && (hasHooks || locks > 0)) return true;
    if (writes === 0 && !(await this.#real.hasWritten())) return hasHooks;
    if (lock) await this.#transaction.query(lock);
    return (this.keepsOthersOut = true);
  }

  /** @param {string} xid @param {number} branch */
  async claimJoined(xid, branch) {
    return (await this.#call("claim_joined", [xid, branch, this.#real.opened?.part ?? ""])) !== null;
  }

  mayHaveEnded() {
    return this.#transaction.hasSentEnding;
  }
}

exports.MysqlWork = MysqlWork;
exports.xaId = xaId;
