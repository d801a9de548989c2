// Tells whether a statement on the application's handle would commit alone.
const { send } = require("../mysql/mysql_connection.cjs");
const { PROBE_NAME, READ_PROBE, SET_PROBE } = require("../postgres/statements.cjs");
const { currentContext } = require("../shared/context.cjs");
const { traitsOf } = require("../shared/stores/traits.cjs");

/** @import { Store } from "../index.cjs" */

// Flags in MySQL's answers.
const IN_TRANSACTION = 1;
const AUTOCOMMIT = 2;

/** Returns undefined if only the server knows. @param {Store<any>} store @param {unknown} tx */
function knownAutocommit(store, tx) {
  const [traits, context] = [traitsOf(store), currentContext()];
  if (traits.commitsOrFails?.(tx) || (context?.branch && context.tx === tx)) return false;
  return traits.isAutocommit?.(tx);
}

/** @param {Store<any>} store @param {unknown} tx */
async function askForAutocommit(store, tx) {
  if (store.dialect === "mysql") {
    const [{ serverStatus }] = await send(traitsOf(store).clientOf?.(tx), "query", ["DO 0"]);
    return (serverStatus & (IN_TRANSACTION | AUTOCOMMIT)) === AUTOCOMMIT;
  }
  await store.query(SET_PROBE, ["open"], tx);
  return (await store.query(READ_PROBE, [PROBE_NAME], tx)) !== "open";
}

exports.askForAutocommit = askForAutocommit;
exports.knownAutocommit = knownAutocommit;
