// The SQL that the library sends to MySQL and MariaDB, and what it must know about the SQL of the work.

/** @import { Value } from "../index.cjs" */

// Texts, quoted names and comments. The server runs the content of a comment that begins with "!".
const SKIPPED = /'(?:[^'\\]+|\\[^])*'?|"(?:[^"\\]+|\\[^])*"?|`[^`]*`?|(?:#|--\s).*|\/\*M?!\d*|\/\*[^]*?(?:\*\/|$)/g;
const ENDING = new RegExp(
  `^(${[
    /commit|rollback(?!(\s+work)?\s+to\b)|begin(?!\s+not\b)|start|xa|set\b[^]*\bautocommit(?=\s*:?=)/,
    /(create|drop)(?!(\s+or\s+replace)?\s+(temporary|prepare)\b)|alter|rename|truncate/,
    /lock|grant|revoke|flush|optimize|repair|check|analyze\s+(\w+\s+)?tables?/,
  ]
    .map(({ source }) => source)
    .join("|")})\\b`,
  "i",
);

/**
 * Hexadecimal text means the same with every sql_mode, character set and option of a driver.
 * @param {Value | Buffer} value
 */
function literal(value) {
  if (value === null || value === undefined) return "NULL";
  if (typeof value === "boolean" || Number.isFinite(value)) return String(value);
  if (Buffer.isBuffer(value)) return `X'${value.toString("hex")}'`;
  return `CONVERT(X'${Buffer.from(String(value)).toString("hex")}' USING utf8mb4)`;
}

/** Returns the statements without texts and comments. @param {string} sql */
const bareStatements = (sql) =>
  sql
    .replace(SKIPPED, " ")
    .split(";")
    .map((statement) => statement.trim())
    .filter(Boolean);

/**
 * Tells whether SQL would end a local transaction, also by an implicit commit. It cannot see into procedures.
 * @param {string} sql
 * @returns {"rollback" | "other" | undefined} "rollback": the SQL does nothing else
 */
function mysqlEnding(sql) {
  const statements = bareStatements(sql);
  const ending = statements.find((statement) => ENDING.test(statement));
  if (!ending) return undefined;
  return statements.length === 1 && /^rollback/i.test(ending) ? "rollback" : "other";
}

/** @param {string} sql */
const mayWrite = (sql) => bareStatements(sql).some((statement) => !/^(begin|start|set|select|show)\b/i.test(statement));

exports.literal = literal;
exports.mayWrite = mayWrite;
exports.mysqlEnding = mysqlEnding;
