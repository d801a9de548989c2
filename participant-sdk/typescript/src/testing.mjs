// Plays the coordinator in a test of the service, in process. The work runs in the service's own database.
import { randomUUID } from "node:crypto";
import { Refused } from "./protocol.mjs";

/** @import { Participants as DeclaredParticipants } from "./index.mjs" */
/** @import { Rehearsal as DeclaredRehearsal } from "./testing.mjs" */

const FIRST_UNDO_BRANCH = 32768;

/** @typedef {DeclaredParticipants<any>} Participants */

/** Without peers and coordinators, so that recovery asks nobody. */
const ALONE = { epoch: 1, participants: [], coordinators: [] };

/**
 * @param {Participants} service
 * @param {string} operation
 * @param {string} xid
 * @param {number} branch
 * @param {object} [more]
 */
async function carryOut(service, operation, xid, branch, more) {
  const { status, body } = await service.carryOut(operation, xid, branch, { operation, ...ALONE, ...more }),
    said = JSON.parse(body);
  if (said.vote === "no" || (operation !== "abort" && said.outcome === "aborted")) throw new Refused(said.reason);
  if (status !== 200) throw new Error(`${status}: ${said.reason}`);
  return said;
}

/** @implements {DeclaredRehearsal} */
export class Rehearsal {
  #service;

  /** @param {Participants} service */
  constructor(service) {
    this.#service = service;
  }

  /** @param {string} participant @param {unknown} payload */
  async prepare(participant, payload) {
    const xid = `test-${randomUUID()}`,
      service = this.#service;
    await carryOut(service, "prepare", xid, 0, { participant, payload });
    return {
      xid,
      commit: async () => {
        await carryOut(service, "commit", xid, 0);
      },
      abort: async () => {
        await carryOut(service, "abort", xid, 0);
      },
    };
  }

  /** @param {string} participant @param {unknown} payload */
  async step(participant, payload) {
    const xid = `test-${randomUUID()}`,
      service = this.#service;
    const { result = null } = await carryOut(service, "commit-one-phase", xid, 0, { participant, payload });
    const undo = async (/** @type {unknown} */ compensation = payload) => {
      const told = { compensates: "step", branch: 0, payload: compensation, result };
      await carryOut(service, "commit-one-phase", xid, FIRST_UNDO_BRANCH, { participant, payload: told });
    };
    return { xid, result, undo };
  }
}
