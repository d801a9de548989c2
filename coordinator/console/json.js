// JSON that keeps the digits of users' numbers. JavaScript would round an id above 2^53, and write 1.50 as 1.5.

/** Browsers from before 2025 may lack these two. */
const { rawJSON, isRawJSON } = /** @type {any} */ (JSON);

/** Its numbers are only for JSON.stringify(), which writes them as they were. @param {string} text */
export function parseExact(text) {
  return JSON.parse(text, (_, value, /** @type {any} */ context = {}) => rawJSON && typeof value === "number" ? rawJSON(context.source) : value);
}

/** @param {any} value @returns {any} */
function withOwnNumbers(value) {
  if (isRawJSON?.(value)) {
    return Number(value.rawJSON);
  }
  for (const key of value instanceof Object ? Object.keys(value) : []) {
    value[key] = ["result", "details", "plain"].includes(key) ? value[key] : withOwnNumbers(value[key]);
  }
  return value;
}

/** A document of the API. Results, the details of refusals and the templates of external APIs are exact. @param {string} text */
export function parseDocument(text) {
  return /"(result|details|plain)":/.test(text) ? withOwnNumbers(parseExact(text)) : JSON.parse(text);
}

/** Whether this browser may have rounded an integer in it. @param {any} value @returns {boolean} */
export function isRounded(value) {
  return value instanceof Object ? Object.values(value).some(isRounded) : typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER;
}
