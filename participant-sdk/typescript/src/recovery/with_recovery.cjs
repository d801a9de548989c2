// Recovery without participants, for the time of the application's migrations.
const { Protocol } = require("../participant/protocol.cjs");
const { ignore, settlesWithin } = require("../shared/waiting.cjs");
const { Recovery } = require("./recovery.cjs");

// Before the first migration the SQL functions are missing. So warnings matter only if the task takes long.
const QUIET_FOR = 10_000;

/** @type {typeof import("../index.cjs").withRecovery} */
async function withRecovery(store, task, options = {}) {
  const { log = console } = options;
  const finished = (async () => task())();
  const isQuick = settlesWithin(finished, QUIET_FOR);
  const warn = (/** @type {string} */ line) => void isQuick.then((quick) => quick || log.warn(line));
  const protocol = new Protocol(store, { ...options, log: { warn, error: ignore } }, 0, true);
  const recovery = new Recovery(protocol, options);
  void recovery.cleanUp.stop(); // a backlog would compete with the migrations
  recovery.start();
  try {
    return await finished;
  } finally {
    await recovery.stop();
    await protocol.database.close();
  }
}

exports.withRecovery = withRecovery;
