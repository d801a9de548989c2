// The SQL that the library sends to PostgreSQL, and what it must know about the SQL of the work.
const { tokensOf } = require("../shared/lending/statement.cjs");

/** @import { Value } from "../index.cjs" */

const BEGIN = "BEGIN";
const COMMIT = "COMMIT";
const ROLLBACK = "ROLLBACK";
const ISOLATION_LEVEL = "SHOW transaction_isolation";
const HAS_TABLES = "SELECT to_regclass('concordat_outcome' || $1::text) IS NOT NULL";
const REVISION = "SELECT concordat_revision() || $1::text";
const GRANT_OUTBOX = `SELECT format('GRANT INSERT ON %s TO %I', $1::text, $2::text)
  WHERE NOT has_table_privilege($2::text::name, $1::text, 'INSERT')`;
const PING = "SELECT $1::text";
// A setting that is local to the transaction reaches the next statement only if there is a transaction.
const SET_PROBE = "SELECT set_config('concordat.probe', $1, true)";
const READ_PROBE = "SELECT current_setting($1, true)";
const SESSION = "SELECT pg_backend_pid() || $1::text";
const STANDBY_WAITS = `SELECT count(*)::text FROM pg_stat_activity
  WHERE wait_event = 'SyncRep' AND datname = current_database() AND query_start < now() - $1::text::interval`;
const PROBE_NAME = "concordat.probe";

/**
 * Calls one of Concordat's functions. Without a schema, search_path finds it.
 * @param {string} name without the prefix
 * @param {Value[]} values
 * @param {string} [schema] quoted
 */
const functionCall = (name, values, schema) =>
  `SELECT ${schema ? `${schema}.` : ""}concordat_${name}(${values.map((_, index) => `$${index + 1}`).join(", ")})`;

/** A text never stands in the SQL as it is, unless it has only harmless characters. @param {Value} value */
function literal(value) {
  if (value === null || typeof value === "number" || typeof value === "boolean") return String(value);
  const text = String(value);
  if (/^[\w.-]*$/.test(text)) return `'${text}'`;
  return `pg_catalog.convert_from(pg_catalog.decode('${Buffer.from(text).toString("hex")}', 'hex'), 'UTF8')`;
}

/**
 * Calls a function without parameters, so that the call can share a message with other statements.
 * @param {string} name without the prefix
 * @param {Value[]} values
 * @param {string} schema quoted
 */
const literalCall = (name, values, schema) => `SELECT ${schema}.concordat_${name}(${values.map(literal).join(", ")})`;

/** @param {"commit" | "abort"} decision @param {string} prefix @param {string} xid @param {number} branch */
const finishPrepared = (decision, prefix, xid, branch) =>
  `${decision === "commit" ? COMMIT : ROLLBACK} PREPARED '${`${prefix}:${xid}:${branch}`.replaceAll("'", "''")}'`;

/** Each takes a lock and a token. Prisma cannot read the type void. @param {string} [schema] quoted */
const fenceStatements = (schema, prefix = schema ? `${schema}.` : "") => ({
  isRaised: `SELECT true AS raised FROM ${prefix}concordat_fence WHERE name = $1 AND token >= $2::text::bigint`,
  raise: `SELECT ${prefix}concordat_fence($1, $2::text::bigint)::text FROM set_config('lock_timeout', '5s', true)`,
  check: `SELECT ${prefix}concordat_fenced($1, $2::text::bigint)::text`,
});

const MAY_END = /\b(commit|rollback|abort|end|prepare)\b/i;

/**
 * Tells whether SQL would end the open transaction. Functions and procedures cannot end it, so statements suffice.
 * @param {string} sql
 * @returns {"rollback" | "other" | undefined} "rollback": the SQL does nothing else
 */
function transactionEnding(sql) {
  if (!MAY_END.test(sql)) return undefined;
  const statements = tokensOf(sql, "postgresql").map((tokens) => tokens.slice(0, 3).join(" "));
  const ending = statements.find((one) =>
    /^(commit|end|abort|rollback(?!( \w+)? to\b)|prepare transaction)\b/.test(one),
  );
  if (!ending) return undefined;
  return statements.length === 1 && /^(rollback|abort)/.test(ending) ? "rollback" : "other";
}

exports.BEGIN = BEGIN;
exports.COMMIT = COMMIT;
exports.GRANT_OUTBOX = GRANT_OUTBOX;
exports.HAS_TABLES = HAS_TABLES;
exports.ISOLATION_LEVEL = ISOLATION_LEVEL;
exports.PING = PING;
exports.PROBE_NAME = PROBE_NAME;
exports.READ_PROBE = READ_PROBE;
exports.REVISION = REVISION;
exports.ROLLBACK = ROLLBACK;
exports.SESSION = SESSION;
exports.SET_PROBE = SET_PROBE;
exports.STANDBY_WAITS = STANDBY_WAITS;
exports.fenceStatements = fenceStatements;
exports.finishPrepared = finishPrepared;
exports.functionCall = functionCall;
exports.literal = literal;
exports.literalCall = literalCall;
exports.transactionEnding = transactionEnding;
