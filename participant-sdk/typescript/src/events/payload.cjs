// The forms of an event's payload.
const { DEFAULT_JSON } = require("../shared/json.cjs");

/** Returns undefined for other values than bytes. `instanceof` would fail in Jest's sandbox. @param {any} value */
function asBytes(value) {
  if (ArrayBuffer.isView(value)) return Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  return value?.[Symbol.toStringTag] === "ArrayBuffer" ? Buffer.from(value) : undefined;
}

/** Returns bytes as they are, and the text of other values as UTF-8. @param {unknown} value */
const toBytes = (value) =>
  value === null || value === undefined ? null : (asBytes(value) ?? Buffer.from(String(value)));

class Payload {
  /** @param {Buffer | null} value */
  constructor(value) {
    this.value = value;
  }

  /** @param {unknown} data */
  static bytes(data) {
    const bytes = asBytes(data);
    if (!bytes) throw new TypeError("Payload.bytes() takes a Buffer, a Uint8Array or an ArrayBuffer");
    return new Payload(Buffer.from(bytes));
  }

  /** @param {unknown} text */
  static text(text) {
    if (typeof text !== "string") throw new TypeError("Payload.text() takes a string");
    return new Payload(Buffer.from(text));
  }

  /** @param {unknown} value */
  static json(value, json = DEFAULT_JSON) {
    const text = json.stringify(value);
    if (text === undefined) throw new TypeError(`Payload.json() cannot write a value of type ${typeof value}`);
    return Payload.text(text);
  }

  static tombstone() {
    return new Payload(null);
  }
}

exports.Payload = Payload;
exports.asBytes = asBytes;
exports.toBytes = toBytes;
