// Payloads and results between JSON text and the application's types.
const { Refused, describe, describeIssues } = require("./errors.cjs");

/** @import { Json, Schema } from "../index.cjs" */

/** A BigInt travels as a string, because JSON.parse would round the number. @type {Json} */
const DEFAULT_JSON = {
  parse: (text) => JSON.parse(text),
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
exports.isObject = isObject;
exports.validate = validate;
