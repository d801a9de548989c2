// Integers in JSON that a number would round.
const { randomUUID } = require("./builtins.cjs");

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
const BEYOND_IDS = 2 ** 64;

/** A float can also lack a fraction. Beyond 64 bits it is enough that it prints the same. @param {string} token */
function wouldRound(token) {
  if (!/^-?[1-9]\d{15,}$/.test(token)) return false;
  const number = Number(token);
  return String(number) !== token || (Math.abs(number) <= BEYOND_IDS && BigInt(number) !== BigInt(token));
}

/** @param {string} text */
const mayHaveLongInteger = (text) => /\d{16}/.test(text);

/** Parses JSON, with a BigInt for each integer that a number would round. @param {string} text @returns {any} */
function parseExactly(text) {
  const rounded = JSON.parse(text); // TOKEN needs valid JSON
  if (!mayHaveLongInteger(text)) return rounded;
  const mark = randomUUID();
  const marked = text.replace(TOKEN, (token) => (wouldRound(token) ? `"${mark}${token}"` : token));
  return JSON.parse(marked, (_key, one) =>
    typeof one === "string" && one.startsWith(mark) ? BigInt(one.slice(mark.length)) : one,
  );
}

/** Writes a result of parseExactly() as it came. @param {unknown} value @returns {string | undefined} */
function stringifyExactly(value) {
  if (!hasBigInt(value)) return JSON.stringify(value);
  const mark = randomUUID();
  const marked = JSON.stringify(value, (_key, one) => (typeof one === "bigint" ? `${mark}${one}${mark}` : one));
  return marked.replaceAll(`"${mark}`, "").replaceAll(`${mark}"`, "");
}

/** @param {unknown} value @param {(leaf: unknown) => boolean} test @returns {boolean} */
const someLeaf = (value, test) =>
  typeof value === "object" && value !== null ? Object.values(value).some((one) => someLeaf(one, test)) : test(value);

/** @param {unknown} value */
const hasBigInt = (value) => someLeaf(value, (leaf) => typeof leaf === "bigint");

/** Tells whether another parser may have rounded a 64-bit integer. @param {unknown} value */
const mayBeRounded = (value) =>
  someLeaf(value, (leaf) => typeof leaf === "number" && Math.abs(leaf) >= 2 ** 53 && Math.abs(leaf) <= BEYOND_IDS);

exports.hasBigInt = hasBigInt;
exports.mayBeRounded = mayBeRounded;
exports.mayHaveLongInteger = mayHaveLongInteger;
exports.parseExactly = parseExactly;
exports.stringifyExactly = stringifyExactly;
