// The oldest schema that services and consumers accept, and the error below it.
const { Refused, Unavailable } = require("./errors.cjs");
const { isPermanent } = require("./failures.cjs");

/** @import { Explanation } from "../index.cjs" */

const POSTGRES_REVISION = 35;
const MYSQL_REVISION = 25;
const MISSING_STATES = ["42883", "42P01", "42501"]; // a function, a table or a privilege
const NEEDS_MIGRATION =
  "results and metadata need newer tables and privileges. " +
  "As the tables' owner, run: concordat schema apply --database URL --grant service=ROLE";

/** Explains an error of concordat_keep_result(). @param {Explanation | undefined} known @param {unknown} cause */
const keepingError = (known, cause) => (isPermanent(known) ? new Refused(NEEDS_MIGRATION, { cause }) : cause);

/** It is an Unavailable, because no work has been done. */
class TooOld extends Unavailable {
  /** @param {ErrorOptions} [options] */
  constructor(options) {
    super(
      "Concordat's tables or this role's privileges are older than version 0.9.0. " +
        "As the tables' owner, run: concordat schema apply --database URL --grant service=ROLE",
      options,
    );
  }
}

exports.MISSING_STATES = MISSING_STATES;
exports.MYSQL_REVISION = MYSQL_REVISION;
exports.NEEDS_MIGRATION = NEEDS_MIGRATION;
exports.POSTGRES_REVISION = POSTGRES_REVISION;
exports.TooOld = TooOld;
exports.keepingError = keepingError;
