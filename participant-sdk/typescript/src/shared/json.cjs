// Payloads and results between JSON text and the application's types.
const { Refused, describe, describeIssues } = require("./errors.cjs");
const { hasBigInt, parseExactly, withBigInts, withNumbers } = require("./integers.cjs");

/** @import { Json, Schema } from "../index.cjs" */

/** A BigInt is sent as a string, because its receiver might round the number. @type {Json} */
const DEFAULT_JSON = {
  parse: parseExactly,
  stringify: (value) => JSON.stringify(value, (_key, one) => (typeof one === "bigint" ? one.toString() : one)),
};

/** @param {unknown} value @returns {value is Record<string, any>} */
const isObject = (value) => typeof value === "object" && value !== null && !Array.isArray(value);

/**
 * Converts a value with a Standard Schema or a parse function. Rejects with Refused if the value does not fit.
 * @param {Schema<any> | undefined} schema
 * @param {unknown} value
 * @param {string} name what the reason calls the value
 */
async function validate(schema, value, name) {
  if (!schema) return value;
  const wide = withBigInts(value);
  const asParsed = convert(schema, value, name);
  // BigInt() gives other digits than an unsafe number prints, so a schema that wants a BigInt gets one.
  if (wide === value || !(await asParsed.then(hasBigInt).catch(() => true))) return asParsed;
  return convert(schema, wide, name).catch(() => asParsed);
}

/**
 * An undo, a confirm and a release must not fail for a long integer. It stays a BigInt only if the schema takes that.
 * @param {Schema<any> | undefined} schema
 * @param {unknown} value a result of DEFAULT_JSON.parse()
 */
async function acceptable(schema, value) {
  if (!schema || !hasBigInt(value)) return withNumbers(value);
  return validate(schema, value, "value").then(
    () => value,
    () => withNumbers(value),
  );
}

/** @param {Schema<any>} schema @param {unknown} value @param {string} name */
async function convert(schema, value, name) {
  if ("~standard" in schema) {
    const result = await schema["~standard"].validate(value);
    if (result.issues) throw new Refused(`invalid ${name}: ${describeIssues(result.issues)}`);
    return result.value;
  }
  try {
    return await schema(value);
  } catch (error) {
    throw error instanceof Refused ? error : new Refused(`invalid ${name}: ${describe(error)}`);
  }
}

exports.DEFAULT_JSON = DEFAULT_JSON;
exports.acceptable = acceptable;
exports.isObject = isObject;
exports.validate = validate;
