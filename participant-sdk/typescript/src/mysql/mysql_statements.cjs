// The SQL that the library sends to MySQL and MariaDB, and what it must know about the SQL of the work.
const { randomUUID } = require("../shared/builtins.cjs");

/** @import { Store, Value } from "../index.cjs" */

const TOPIC = /^[A-Za-z0-9._-]{1,249}$/;
const LONGEST_KEY = 4096;
const LONGEST_HEADERS = 8192;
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

/** Hexadecimal text means the same with every sql_mode, character set and option of a driver. @param {Value} value */
function literal(value) {
  if (value === null || value === undefined) return "NULL";
  if (typeof value === "boolean" || Number.isFinite(value)) return String(value);
  return `CONVERT(X'${Buffer.from(String(value)).toString("hex")}' USING utf8mb4)`;
}

/** Adds an event, and returns its id. @param {Store<any>} store @param {unknown} tx @param {Value[]} values */
async function insertEvent(store, tx, [topic, payload = null, key = null, type = "", headers = null]) {
  if (typeof topic !== "string" || !TOPIC.test(topic))
    throw new TypeError(`the topic ${JSON.stringify(topic)} does not match [A-Za-z0-9._-]{1,249}`);
  if (Buffer.byteLength(String(key)) > LONGEST_KEY || Buffer.byteLength(String(headers)) > LONGEST_HEADERS)
    throw new RangeError(`the key of an event may have ${LONGEST_KEY} bytes, and its headers ${LONGEST_HEADERS}`);
  const id = randomUUID();
  const row = [id, topic, key, type ?? "", headers, payload].map(literal).join(", ");
  const columns = "event_id, topic, event_key, type, headers, payload";
  await store.query(`INSERT INTO concordat_outbox (${columns}) VALUES (${row})`, [], tx);
  return id;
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

exports.insertEvent = insertEvent;
exports.literal = literal;
exports.mayWrite = mayWrite;
exports.mysqlEnding = mysqlEnding;
