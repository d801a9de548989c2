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
    /(?:#|--(?=\s))[^\n]*|\/\*M?!\d*|\/\*[^]*?(?:\*\/|$)|\*\/(?!\*)/,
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
const SETTING = /^[\w\x80-\uffff][\w$\x80-\uffff]*(\.[\w$\x80-\uffff]+)*$/;
const NOT_RESTORED = /^(all|characteristics|constraints|transaction(_isolation|_read_only|_deferrable)?)$/;
const LONGEST_CONSTANT = 16; // tokens, with its cast
/** @type {[RegExp, string[]][]} */
const SPECIAL_SETTINGS = [
  [/^(session authorization|authorization)\b/, ["session_authorization", "role"]],
  [/^time zone\b/, ["timezone"]],
  [/^schema\b/, ["search_path"]],
  [/^names\b/, ["client_encoding"]],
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
    } else if (/^e?['"`]/i.test(token)) tokens.push(token.replace(/^e/i, "").replace(/(?!^)''/g, "'"));
    else if (!/^(--|\/\*|\*\/)/.test(token) && (isPostgres || token[0] !== "#")) tokens.push(token.toLowerCase());
  }
  return statements.filter((tokens) => tokens.length > 0);
}

/** @param {string[]} tokens @param {number} at @param {number} count */
const phrase = (tokens, at, count) => tokens.slice(at, at + count).join(" ");

/** Notes the setting of a SET or RESET that begins at a position. @param {Statement} into @param {string[]} tokens */
function readSet(into, tokens, at = 0) {
  const scope = tokens[at + 2] === "." ? "" : tokens[at + 1];
  const start = at + (scope === "local" || scope === "session" ? 2 : 1);
  let name = tokens[start] ?? "";
  for (let dot = start + 1; tokens[dot] === "."; dot += 2) name += `.${tokens[dot + 1] ?? ""}`;
  const special = SPECIAL_SETTINGS.find(([pattern]) => pattern.test(phrase(tokens, start, 2)))?.[1];
  const names = (!name.includes(".") && special) || [name.replaceAll('"', "").toLowerCase()];
  for (const one of names) {
    if (SETTING.test(one)) noteSetting(into, one, scope === "local");
    else if (scope === "local") into.hidesSetting = true;
  }
}

/** @param {Statement} into @param {string} name @param {boolean} isLocal */
function noteSetting(into, name, isLocal) {
  if (!NOT_RESTORED.test(name)) (isLocal ? into.local : into.session).push(name);
}

/**
 * Returns the first token of an argument, and whether the argument has nothing else but a cast.
 * @param {string[]} tokens
 * @param {number} start
 * @param {number} end
 */
function argumentOf(tokens, start, end) {
  const at = tokens[start] === "cast" ? start + 2 : start;
  const isSingle = end - at <= LONGEST_CONSTANT && /^((:|as) [^|=<>]*)?$/.test(phrase(tokens, at + 1, end - at - 1));
  return { token: tokens[at] ?? "", isSingle };
}

/**
 * Notes the settings of all calls of set_config().
 * @param {Statement} into
 * @param {string[]} tokens
 * @param {any} values
 */
function readSetConfig(into, tokens, values) {
  const valueOf = (token = "") => String(/^\$\d/.test(token) ? values?.[Number(token.slice(1)) - 1] : token);
  /** For each open bracket, where its arguments start. @type {number[][]} */
  const open = [];
  for (const [at, token] of tokens.entries()) {
    if (token === "(" || token === "[") open.push([at + 1]);
    if (token === ",") open.at(-1)?.push(at + 1);
    const [first, second, third] = ((token === ")" || token === "]") && open.pop()) || [];
    if (!first || !second || !third || tokens[first - 2] !== "set_config") continue;
    const [given, scope] = [argumentOf(tokens, first, second - 1), argumentOf(tokens, third, at)];
    const name = /^['$]/.test(given.token) ? valueOf(given.token).replaceAll("'", "").toLowerCase() : "";
    const isLocal = !(scope.isSingle && /^'?(f|false|off|no?|0)'?$/i.test(valueOf(scope.token)));
    if (!SETTING.test(name) || !given.isSingle || name === "undefined") into.hidesSetting ||= isLocal;
    else noteSetting(into, name, isLocal);
  }
}

/** Returns the contents of the strings among the tokens. @param {string[]} tokens */
const stringsOf = (tokens) => tokens.filter((token) => token[0] === "'").map((token) => token.slice(1, -1));

/** Notes the settings and the calls in the body of DO. @param {Statement} into @param {string} body */
function readBlock(into, body) {
  for (const tokens of tokensOf(body, "postgresql")) {
    readCalls(into, tokens);
    readSetConfig(into, tokens, []);
    for (const text of stringsOf(tokens)) readDynamic(into, text);
    for (const [at, token] of tokens.entries())
      if (/^(re)?set$/.test(token) && /^(begin|then|else|loop)$/.test(tokens[at - 1] ?? "begin"))
        readSet(into, tokens, at);
  }
}

/**
 * Reads a string that EXECUTE may run. It may also be a mere message, so only local settings count.
 * @param {Statement} into
 * @param {string} text
 */
function readDynamic(into, text) {
  /** @type {Statement} */
  const dynamic = { effect: "none", local: into.local, session: [] };
  for (const tokens of tokensOf(text, "postgresql")) {
    if (tokens[0] === "set") readSet(dynamic, tokens);
    else readSetConfig(dynamic, tokens, []);
  }
  if (dynamic.hidesSetting && /^set local /i.test(text)) into.hidesSetting = true;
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

/** Keeps the strongest effect. @param {Statement} into @param {Effect} effect */
function show(into, effect) {
  if (EFFECTS.indexOf(effect) > EFFECTS.indexOf(into.effect)) into.effect = effect;
}

/** Notes the functions that notify, lock or unlock. @param {Statement} into @param {string[]} tokens */
function readCalls(into, tokens) {
  for (const name of tokens.filter((_, at) => tokens[at + 1] === "(")) {
    if (name === "pg_notify") [into.effect, into.notifies] = ["writes", true];
    if (UNLOCK.test(name)) into.unlocks = true;
    if (ADVISORY_LOCK.test(name)) show(into, "locks");
  }
}

/** @param {Statement} into @param {string[]} tokens @param {Dialect} dialect @returns {Effect} */
function readEffect(into, tokens, dialect) {
  const first = tokens.find((token) => token !== "(") ?? "";
  let [writes, locks] = [WRITES.test(first), first === "lock"];
  if (locks) into.locksTable = true;
  if (first === "notify") into.notifies = true;
  if (first === "savepoint") into.setsSavepoint = true;
  if (first === "copy") writes = tokens[1] !== "(" && tokens.includes("from");
  // MariaDB runs the statement after FOR.
  if (first === "set" && tokens[1] === "statement") writes = WRITES.test(tokens[tokens.indexOf("for") + 1] ?? "");
  for (const [at, token] of tokens.entries()) {
    if (token === "for" || token === "lock") locks ||= ROW_LOCK.test(phrase(tokens, at, 3));
    else if (first === "with" && CHANGES_ROWS.test(token))
      writes ||= /^[()] \w+ [\w"`\x80-\uffff]/.test(phrase(tokens, at - 1, 3));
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
    show(statement, readEffect(statement, tokens, dialect));
    readCalls(statement, tokens);
    statement.hasWork = true;
    if (dialect === "mysql") continue;
    if (phrase(tokens, 0, 2) === "set constraints") statement.constraints = tokens.join(" ");
    else if (tokens[0] === "set" || tokens[0] === "reset") readSet(statement, tokens);
    else if (tokens[0] === "do") for (const body of stringsOf(tokens)) readBlock(statement, body);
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
