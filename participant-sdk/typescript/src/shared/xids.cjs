// The xids that the package generates.
const { randomUUID } = require("./builtins.cjs");

/** A UUIDv7, so that new rows share the pages of their indexes. Node.js has randomUUIDv7() only from 26.1 on. */
function orderedXid() {
  const time = Date.now().toString(16).padStart(12, "0");
  return `${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}`;
}

exports.orderedXid = orderedXid;
