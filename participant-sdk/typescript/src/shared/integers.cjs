// Integers in JSON that a number would round.

const BEYOND_IDS = 2 ** 64;
const DIGITS_OF_TIME = 13; // of Date.now()

/** @param {string} text */
const significant = (text) => text.replace(/e.*|\D/g, "").match(/^\d*[1-9]/)?.[0] ?? "";

/** A number that prints as the same value passes between JavaScript programs unchanged. @param {string} token */
const wouldRound = (token) =>
  /^-?[1-9]\d{15,}$/.test(token) && significant(String(Number(token))) !== significant(token);

/** @param {unknown} leaf */
const isUnsafe = (leaf) => typeof leaf === "number" && Math.abs(leaf) >= 2 ** 53 && Math.abs(leaf) <= BEYOND_IDS;

/** @param {string} text */
const mayHaveLongInteger = (text) => /\d{16}/.test(text);

/** Parses JSON, with a BigInt for each integer that a number would round. @param {string} text @returns {any} */
function parseExactly(text) {
  if (!mayHaveLongInteger(text)) return JSON.parse(text);
  return JSON.parse(text, (_key, one, /** @type {any} */ { source } = {}) =>
    typeof one === "number" && wouldRound(source) ? BigInt(source) : one,
  );
}

/** Writes a result of parseExactly() as it came. @param {unknown} value @returns {string | undefined} */
function stringifyExactly(value) {
  if (!hasBigInt(value)) return JSON.stringify(value);
  return JSON.stringify(value, (_key, one) => (typeof one === "bigint" ? JSON.rawJSON(String(one)) : one));
}

/** @param {unknown} value @param {(leaf: unknown) => boolean} test @returns {boolean} */
const someLeaf = (value, test) =>
  typeof value === "object" && value !== null ? Object.values(value).some((one) => someLeaf(one, test)) : test(value);

/** @param {unknown} value */
const hasBigInt = (value) => someLeaf(value, (leaf) => typeof leaf === "bigint");

/**
 * Tells whether another parser has probably rounded a 64-bit integer. Its text is gone, so a number with few digits,
 * such as a time in nanoseconds, counts as intended.
 * @param {unknown} value
 */
const mayBeRounded = (value) =>
  someLeaf(value, (leaf) => isUnsafe(leaf) && significant(String(leaf)).length > DIGITS_OF_TIME);

/** Returns a result of parseExactly() as JSON.parse reads it. @param {unknown} value @returns {unknown} */
const withNumbers = (value) => (hasBigInt(value) ? JSON.parse(String(stringifyExactly(value))) : value);

/** Turns unsafe numbers into the integers that they print as. @param {any} value @returns {unknown} */
function withBigInts(value) {
  if (isUnsafe(value)) return BigInt(String(value));
  if (!someLeaf(value, isUnsafe)) return value;
  if (Array.isArray(value)) return value.map(withBigInts);
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, withBigInts(one)]));
}

exports.hasBigInt = hasBigInt;
exports.mayBeRounded = mayBeRounded;
exports.mayHaveLongInteger = mayHaveLongInteger;
exports.parseExactly = parseExactly;
exports.stringifyExactly = stringifyExactly;
exports.withBigInts = withBigInts;
exports.withNumbers = withNumbers;
