// What the text of a statement shows. participant-sdk/contract/statement-vectors.json has the rules.

/** @import { Dialect, Isolation } from "../../index.cjs" */

/** @typedef {"none" | "unknown" | "locks" | "writes"} Effect */
/** @typedef {Isolation | "read uncommitted"} Level */
/**
 * @typedef {object} Statement
 * @property {Effect} effect
 * @property {string[]} local the settings that it changes until the end of the transaction
 * @property {string[]} session
 * @property {"begin" | "commit" | "rollback" | "mode"} [control] "mode" is SET TRANSACTION
 * @property {boolean} [hasWork] the text has more than its `control`
 * @property {Level} [level]
 * @property {boolean} [isReadOnly]
 * @property {boolean} [unlocks] it releases a lock of the session
 * @property {boolean} [hidesSetting] it computes the name of a local setting
 * @property {boolean} [locksTable]
 * @property {boolean} [notifies]
 * @property {boolean} [setsSavepoint]
 * @property {string} [constraints] its SET CONSTRAINTS
 */

/** @type {Level[]} */
const LEVELS = ["read uncommitted", "read committed", "repeatable read", "serializable"];
/** @type {Effect[]} */
const EFFECTS = ["none", "unknown", "locks", "writes"];
const WORD = /[\w\x80-\uffff][\w$\x80-\uffff]*|\S/;
/** @param {RegExp[]} kinds */
const anyOf = (...kinds) => new RegExp(kinds.map(({ source }) => source).join("|"), "gi");
const TOKENS = {
  postgresql: anyOf(
    /--[^\n\r]*|\/\*/,
    /e'(?:[^'\\]+|\\[^]|'')*'?|'(?:[^']+|'')*'?|"[^"]*"?/,
    /\$\d+|\$(?:[a-z_\x80-\uffff][\w\x80-\uffff]*)?\$/,
    WORD,
  ),
  // The server runs the content of a comment that begins with "!".
  mysql: anyOf(
    /(?:#|--\s)[^\n\r]*|\/\*M?!\d*|\/\*[^]*?(?:\*\/|$)|\*\//,
    /'(?:[^'\\]+|\\[^])*'?|"(?:[^"\\]+|\\[^])*"?|`[^`]*`?/,
    WORD,
  ),
};
const PLAIN_WRITE = /^\s*(insert|update|delete)\b/i;
const NEEDS_TOKENS = /;\s*\S|set_config|unlock|release_|notify/i;
const WRITES = /^(insert|update|delete|replace|merge|notify|load|create|alter|drop|truncate|grant|revoke)$/;
const CHANGES_ROWS = /^(insert|update|delete|merge)$/;
const NO_EFFECT = /^(show|savepoint|release|rollback|set|reset)$/;
const ROW_LOCK = /^(for (update|share|no key|key share)|lock in share)\b/;
const ADVISORY_LOCK = /^pg_(try_)?advisory_xact_lock(_shared)?$/;
const UNLOCK = /^(pg_advisory_unlock(_shared|_all)?|release_lock|release_all_locks)$/;
const SETTING = /^(?!transaction_)\w+(\.\w+)*$/;
/** @type {[RegExp, string[]][]} */
const SPECIAL_SETTINGS = [
  [/^(session authorization|authorization)\b/, ["session_authorization", "role"]],
  [/^time zone\b/, ["timezone"]],
  [/^schema '/, ["search_path"]],
  [/^(all|characteristics|constraints)\b/, []],
];

/** Returns the position after a comment that opens before `from`. Comments nest. @param {string} sql */
function endOfComment(sql, from = 0) {
  const marks = /\/\*|\*\//g;
  marks.lastIndex = from;
  for (let depth = 1; depth > 0;) {
    const mark = marks.exec(sql);
    if (!mark) return sql.length;
    depth += mark[0] === "/*" ? 1 : -1;
  }
  return marks.lastIndex;
}

/**
 * Returns the tokens of each statement. Words are in lower case, and each text begins with an apostrophe.
 * @param {string} sql
 * @param {Dialect} dialect
 */
function tokensOf(sql, dialect) {
  const [pattern, isPostgres] = [TOKENS[dialect], dialect === "postgresql"];
  /** @type {string[][]} */
  const statements = [[]];
  pattern.lastIndex = 0;
  for (let token; (token = pattern.exec(sql)?.[0]);) {
    const tokens = statements.at(-1) ?? [];
    if (token === ";") statements.push([]);
    else if (isPostgres && token === "/*") pattern.lastIndex = endOfComment(sql, pattern.lastIndex);
    else if (isPostgres && token.length > 1 && token.startsWith("$") && token.endsWith("$")) {
      const found = sql.indexOf(token, pattern.lastIndex);
      const end = found < 0 ? sql.length : found;
      tokens.push(`'${sql.slice(pattern.lastIndex, end)}'`);
      pattern.lastIndex = Math.min(end + token.length, sql.length);
    } else if (/^e?['"`]/i.test(token)) tokens.push(token.replace(/^e/i, ""));
    else if (!/^(--|\/\*|\*\/)/.test(token) && (isPostgres || token[0] !== "#")) tokens.push(token.toLowerCase());
  }
  return statements.filter((tokens) => tokens.length > 0);
}

/** @param {string[]} tokens @param {number} at @param {number} count */
const phrase = (tokens, at, count) => tokens.slice(at, at + count).join(" ");

/** Notes the setting of a SET or RESET that begins at a position. @param {Statement} into @param {string[]} tokens */
function readSet(into, tokens, at = 0) {
  const scope = tokens[at + 1];
  const start = at + (scope === "local" || scope === "session" ? 2 : 1);
  let name = tokens[start] ?? "";
  for (let dot = start + 1; tokens[dot] === "."; dot += 2) name += `.${tokens[dot + 1]}`;
  const special = SPECIAL_SETTINGS.find(([pattern]) => pattern.test(phrase(tokens, start, 2)))?.[1];
  const names = (!name.includes(".") && special) || [name.replaceAll('"', "").toLowerCase()];
  (scope === "local" ? into.local : into.session).push(...names.filter((one) => SETTING.test(one)));
}

/**
 * Notes the settings of all calls of set_config().
 * @param {Statement} into
 * @param {string[]} tokens
 * @param {any} values
 */
function readSetConfig(into, tokens, values) {
  const valueOf = (token = "") => String(/^\$\d/.test(token) ? values?.[Number(token.slice(1)) - 1] : token);
  /** The first token of each argument, for each open call. @type {(string[] | undefined)[]} */
  const calls = [];
  for (const [at, token] of tokens.entries()) {
    if (token === "(" || token === "[") calls.push(tokens[at - 1] === "set_config" ? [] : undefined);
    if (token === "(" || token === ",") calls.at(-1)?.push(tokens[at + 1] ?? "");
    const [first, , flag] = ((token === ")" || token === "]") && calls.pop()) || [];
    const name = /^['$]/.test(first ?? "") ? valueOf(first).replaceAll("'", "").toLowerCase() : "";
    const isLocal = !/^'?(f|false|off|no|0)'?$/i.test(valueOf(flag));
    if (SETTING.test(name)) (isLocal ? into.local : into.session).push(name);
    else if (flag && isLocal && !name.startsWith("transaction_")) into.hidesSetting = true;
  }
}

/** Notes the settings in the body of DO. @param {Statement} into @param {string} body */
function readBlock(into, body) {
  for (const tokens of tokensOf(body, "postgresql")) {
    readSetConfig(into, tokens, []);
    for (const [at, token] of tokens.entries())
      if (/^(re)?set$/.test(token) && /^(begin|then|else|loop)$/.test(tokens[at - 1] ?? "begin"))
        readSet(into, tokens, at);
  }
}

/** Returns false unless the statement begins or ends a transaction, or sets its mode. @param {Statement} into */
function readControl(into, /** @type {string[]} */ tokens) {
  const text = phrase(tokens, 0, 16);
  if (/^(commit|end)( work| transaction)?$/.test(text)) into.control = "commit";
  else if (/^(rollback|abort)( work| transaction)?$/.test(text)) into.control = "rollback";
  else if (/^(begin(?! not\b)|start transaction)\b/.test(text)) into.control = "begin";
  else if (/^set (local )?transaction (?!snapshot)/.test(text)) into.control ??= "mode";
  else return false;
  const level = LEVELS.find((one) => text.includes(one));
  if (level) into.level = level;
  if (/read (only|write)/.test(text)) into.isReadOnly = text.includes("read only");
  return true;
}

/** @param {Statement} into @param {string[]} tokens @param {Dialect} dialect @returns {Effect} */
function readEffect(into, tokens, dialect) {
  const first = tokens.find((token) => token !== "(") ?? "";
  let [writes, locks] = [WRITES.test(first), first === "lock"];
  if (locks) into.locksTable = true;
  if (first === "notify") into.notifies = true;
  if (first === "savepoint") into.setsSavepoint = true;
  for (const [at, token] of tokens.entries()) {
    if (tokens[at + 1] === "(") {
      if (token === "pg_notify") writes = into.notifies = true;
      if (UNLOCK.test(token)) into.unlocks = true;
      locks ||= ADVISORY_LOCK.test(token);
    } else if (token === "for" || token === "lock") locks ||= ROW_LOCK.test(phrase(tokens, at, 3));
    else if (first === "with") writes ||= CHANGES_ROWS.test(token) && /^[()]$/.test(tokens[at - 1] ?? "");
  }
  if (writes || locks) return writes ? "writes" : "locks";
  const mayCall = dialect === "mysql" && first === "set" && tokens.includes("(");
  return NO_EFFECT.test(first) && !mayCall ? "none" : "unknown";
}

/** Its cost is linear in the text. @param {string} sql @param {Dialect} dialect @param {unknown} [values] */
function readStatement(sql, dialect, values) {
  /** @type {Statement} */
  const statement = { effect: "none", local: [], session: [] };
  if (PLAIN_WRITE.test(sql) && !NEEDS_TOKENS.test(sql)) return Object.assign(statement, { effect: "writes" });
  for (const tokens of tokensOf(sql, dialect)) {
    if (readControl(statement, tokens)) continue;
    const effect = readEffect(statement, tokens, dialect);
    statement.hasWork = true;
    if (EFFECTS.indexOf(effect) > EFFECTS.indexOf(statement.effect)) statement.effect = effect;
    if (dialect === "mysql") continue;
    if (phrase(tokens, 0, 2) === "set constraints") statement.constraints = tokens.join(" ");
    else if (tokens[0] === "set" || tokens[0] === "reset") readSet(statement, tokens);
    else if (tokens[0] === "do") readBlock(statement, tokens.find((token) => token[0] === "'")?.slice(1, -1) ?? "");
    else readSetConfig(statement, tokens, values);
  }
  return statement;
}

/** @param {Level} level */
const rankOf = (level) => LEVELS.indexOf(level);

/** Checks an option. The level becomes a part of SQL. @template {Isolation | undefined} T @param {T} isolation */
function checkIsolation(isolation) {
  if (isolation === undefined || rankOf(isolation) > 0) return isolation;
  throw new TypeError('isolation must be "read committed", "repeatable read" or "serializable"');
}

exports.checkIsolation = checkIsolation;
exports.rankOf = rankOf;
exports.readStatement = readStatement;
exports.tokensOf = tokensOf;
