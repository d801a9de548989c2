// What a function knows of its branch, and can do with it.
const { OutboxEvent } = require("../events/outbox.cjs");
const { isObject } = require("../shared/json.cjs");
const { asLibrary } = require("../shared/lending/blocks.cjs");
const { runFence } = require("./fence.cjs");

/** @import { Attempt } from "./attempt.cjs" */
/** @import { Database } from "./database.cjs" */
/** @import { CurrentBranch, Hook, Json, Log } from "../index.cjs" */
/** @import { Call } from "./routes.cjs" */

const FIRST_UNDO_BRANCH = 32768;

/** @param {Call} call */
const isUndo = ({ operation, branch, body }) =>
  operation === "commit-one-phase" && branch >= FIRST_UNDO_BRANCH && body.payload?.compensates !== undefined;

/**
 * @param {Call} call
 * @param {{ participant: string, attempt: Attempt, tx: unknown, database: Database, json: Json, log: Log }} work
 * @returns {CurrentBranch}
 */
function branchOf(call, { participant, attempt, tx, database, json, log }) {
  const { xid, branch, body, headers, payload } = call;
  /** @param {string} name */
  const header = (name) => headers[name.toLowerCase()]?.toString();
  const isStep = header("concordat-results") !== undefined;
  const hasResults = isStep && isObject(payload) && "payload" in payload && isObject(payload.results);
  const checkWorking = () => {
    if (!attempt.isWorking) throw new Error(`the function of ${xid}/${branch} has ended`);
  };
  /** @param {Hook[]} hooks @param {Hook} hook */
  const add = (hooks, hook) => {
    checkWorking();
    if (typeof hook !== "function") throw new TypeError("a hook must be a function");
    hooks.push(hook);
  };
  /** @type {CurrentBranch["publishAll"]} */
  const publishAll = async (events) => {
    checkWorking();
    const checked = [...events].map((event) => {
      if (!("payload" in event)) throw new TypeError("each event of publishAll() needs a `payload`");
      const { topic, payload: value, ...options } = event;
      return new OutboxEvent(database.store, topic, value, { json, log, ...options });
    });
    const written = asLibrary("plain", async () => OutboxEvent.write(checked, tx, await database.schema()));
    if (checked.length > 1) attempt.lists.push(written);
    return written;
  };
  return {
    xid,
    branch,
    participant,
    isStep,
    isUndo: isUndo(call),
    results: hasResults ? payload.results : {},
    metadata: Object.fromEntries(Object.entries(body.metadata ?? {}).filter(([, value]) => value !== null)),
    header,
    afterCommit: (hook) => add(attempt.hooks.afterCommit, hook),
    afterAbort: (hook) => add(attempt.hooks.afterAbort, hook),
    async fence(lock, token) {
      checkWorking();
      await runFence(lock, () => database.fence(tx, lock, String(token)));
    },
    publish: async (topic, event, options) => String((await publishAll([{ ...options, topic, payload: event }]))[0]),
    publishAll,
  };
}

exports.FIRST_UNDO_BRANCH = FIRST_UNDO_BRANCH;
exports.branchOf = branchOf;
exports.isUndo = isUndo;
