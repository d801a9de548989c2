// Reservations: a prepare reserves, a commit confirms, and an abort releases. Each commits its work at once.
const { TryLater } = require("../shared/errors.cjs");
const { summarize } = require("../shared/failures.cjs");
const { DEFAULT_JSON, acceptable, validate } = require("../shared/json.cjs");
const { awaitQueries } = require("../shared/waiting.cjs");
const { isUndo } = require("./branch.cjs");
const { nameOf } = require("./prepared_branches.cjs");
const { checkIntegers, isVote } = require("./routes.cjs");

/** @import { Reservation } from "../index.cjs" */
/** @import { Protocol } from "./protocol.cjs" */
/** @import { Call } from "./routes.cjs" */

const OPERATIONS = ["prepare", "commit", "abort", "commit-one-phase"];

/** @param {Call} call @param {Reservation<any, any>} reservation */
async function payloadOf(call, { payload: schema }) {
  checkIntegers(call, schema);
  return validate(schema, call.payload, "payload");
}

class Reservations {
  #protocol;

  /** @param {Protocol} protocol */
  constructor(protocol) {
    this.#protocol = protocol;
  }

  /** Returns undefined if the call is for no reservation. @param {Call} call @returns {Promise<string> | undefined} */
  answer(call) {
    const { functions } = this.#protocol;
    const reservation = functions.reservations.get(functions.resolve(call.body.participant));
    if (!reservation || !OPERATIONS.includes(call.operation) || isUndo(call) || isVote(call)) return undefined;
    if (call.operation === "commit-one-phase") return this.#reserveAndConfirm(call, reservation);
    return call.operation === "prepare" ? this.#reserve(call, reservation) : this.#finish(call, reservation);
  }

  /** @param {Call} call @param {Reservation<any, any>} reservation */
  async #reserveAndConfirm(call, reservation) {
    const answer = await this.#reserve({ ...call, operation: "prepare" }, reservation);
    const { vote, status } = JSON.parse(answer);
    if (status === 409) return answer; // the xid has other work
    if (vote === "yes")
      await this.#finish({ ...call, operation: "commit" }, reservation).catch((error) => {
        throw new Error(`reserved, but not confirmed: ${error.message}`); // TryLater would say that nothing was done
      });
    return this.#protocol.recorded(call);
  }

  /** @param {Call} call @param {Reservation<any, any>} reservation */
  async #reserve(call, reservation) {
    const protocol = this.#protocol;
    const { releaseWhenBegun = false } = reservation;
    // A payload that does not fit could never be released, so it does not count as begun.
    const fits = await payloadOf(call, reservation).then(
      () => true,
      () => false,
    );
    let answer = await protocol.database.enterReservation(protocol.entry(call), releaseWhenBegun && fits);
    if (answer === null) {
      const attempt = await this.#run(call, reservation, "reserve");
      answer = await (attempt.failure ? protocol.refuse(call, attempt) : protocol.recorded(call));
    }
    // Recovery repeats a release that fails here.
    if (releaseWhenBegun && JSON.parse(answer).vote === "no")
      await this.#finish({ ...call, operation: "abort" }, reservation).catch(() => {});
    return answer;
  }

  /** @param {Call} call @param {Reservation<any, any>} reservation */
  async #finish(call, reservation) {
    const protocol = this.#protocol;
    const name = call.operation === "commit" ? "confirm" : "release";
    const { failure, stage } = await this.#run(call, reservation, name);
    if (failure?.error instanceof TryLater) throw failure.error;
    if (failure) {
      const reason = `${name} failed: ${summarize(protocol.store, failure.error)}`;
      protocol.log.warn(`concordat: ${nameOf(call)}: ${reason}`, failure.error);
      throw new TryLater(1000, reason);
    }
    if (stage === "committed") protocol.metrics.count("outcomes", name === "confirm" ? "committed" : "aborted");
    return protocol.recorded(call);
  }

  /** @param {Call} call @param {Reservation<any, any>} reservation @param {"reserve" | "confirm" | "release"} name */
  async #run(call, reservation, name) {
    const { json, metadata, prepared } = this.#protocol;
    const entry = { ...this.#protocol.entry(call) }; // before the function can change the payload
    const own = { ...call };
    let text = "null";
    /** @type {string | null} */
    let result = null;
    const stored = async () => {
      const [schema, value] = [reservation.payload, json.parse(text)];
      return validate(schema, json === DEFAULT_JSON ? await acceptable(schema, value) : value, "payload");
    };
    const attempt = await this.#protocol.attempt(own, {
      claim: async (calls, control) => {
        const claim = await calls.claimReservation(entry);
        if (!claim) return false;
        text = claim.payload ?? text;
        own.body = { ...call.body, metadata: { ...call.body.metadata, ...claim.metadata } };
        own.headers = { ...call.headers, ...claim.headers };
        await metadata.apply(own, control);
        return true;
      },
      work: async (tx) => {
        const payload = name === "reserve" ? payloadOf(call, reservation) : stored();
        const value = await awaitQueries(reservation[name](tx, await payload));
        if (name === "reserve") result = this.#protocol.resultText(call, value);
      },
      leave: (calls) => calls.leaveReservation(entry, result),
    });
    if (attempt.stage === "committed") prepared.runHooks(call, attempt.hooks, "committed");
    return attempt;
  }
}

exports.Reservations = Reservations;
