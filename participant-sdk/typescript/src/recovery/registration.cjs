// Registers a participant, and checks from then on that the group still knows it.
const { databaseHeader } = require("../participant/identity.cjs");

/** @import { Inquiry } from "./inquiry.cjs" */
/** @import { Token } from "../shared/token.cjs" */

/** @typedef {{ url: string | undefined, token: Token }} Options */

const LONGEST_PAUSE = 5; // polls between two attempts
const UNSPECIFIED = /^(0\.0\.0\.0|\[::\])$/;
const THIS_MACHINE = /^(localhost|127\.[\d.]+|0\.0\.0\.0|\[::1?\])$/;

/** @param {string} url */
const hostOf = (url) => (URL.canParse(url) ? new URL(url).hostname : "");

/**
 * A call to 0.0.0.0 or [::] reaches the caller's own machine, so only coordinators on this one can use it.
 * @param {string | undefined} url
 * @param {string[]} coordinators
 */
function checkUrl(url, coordinators) {
  if (url && UNSPECIFIED.test(hostOf(url)) && !coordinators.every((one) => THIS_MACHINE.test(hostOf(one))))
    throw new Error(
      `coordinators on other machines cannot call ${url}: set url to this service's host or load balancer`,
    );
}

/** The first registration replaces what the group has. Renewals never undo what an operator has done. */
class Registration {
  /**
   * Why the service is not ready. Undefined while the group is down, because ballots must still reach the service.
   * @type {string | undefined}
   */
  problem;
  /** Why the last attempt failed, for the facts. @type {{ status: number, error: string } | undefined} */
  failure;
  #name;
  #options;
  #coordinators;
  #isRegistered = false;
  #isRemoved = false;
  #pause = 1;
  #pollsLeft = 0;

  /** @param {string} name @param {Options} options @param {string[]} coordinators */
  constructor(name, options, coordinators) {
    this.problem = `${name} is not registered yet`;
    this.#name = name;
    this.#options = options;
    this.#coordinators = coordinators;
  }

  /** Call it once in each poll. */
  isDue() {
    this.#pollsLeft -= 1;
    if (this.#pollsLeft > 0 || this.#isRemoved) return false;
    this.#pollsLeft = this.#pause;
    this.#pause = Math.min(2 * this.#pause, LONGEST_PAUSE);
    return true;
  }

  /** @param {Inquiry["request"]} request @param {string} ids of the database */
  async attempt(request, ids) {
    const headers = { ...this.#options.token.header(), ...databaseHeader(ids) };
    const body = JSON.stringify({ base_url: this.#options.url });
    let why = "";
    let refusal = "";
    let status = 0; // of the refusal, or else of any answer
    let isKnown = this.#isRegistered;
    for (const coordinator of this.#coordinators) {
      const url = `${coordinator}/v1/participants/${this.#name}`;
      const response = await request("PUT", this.#isRegistered ? `${url}?renew=true` : url, headers, body);
      if (response.status >= 200 && response.status < 300) {
        this.#isRegistered = true;
        this.problem = this.failure = undefined;
        return;
      }
      if (this.#isRegistered && response.body.code === "participant-not-found") {
        this.#isRemoved = true;
        this.problem = this.failure = undefined;
        throw new Error(`an operator has removed ${this.#name}: restart the service to register it`);
      }
      why = response.body.detail ?? response.body.title ?? response.why;
      if (response.status > 0 && response.status < 500 && response.status !== 408 && response.status !== 429) {
        status = response.status;
        refusal = `${coordinator} answers ${response.status}: ${why}`;
      }
      status ||= response.status;
      if (response.body.code === "database-mismatch") isKnown = false; // another database has the name
      // an operator may have registered the participant
      if (response.status === 403 && !isKnown) isKnown = (await request("GET", url, headers)).status === 200;
    }
    this.failure = { status, error: String(refusal || why) };
    this.problem = refusal && !isKnown ? `${this.#name} is not registered: ${refusal}` : undefined;
    throw new Error(
      `no coordinator ${this.#isRegistered ? "renews" : "registers"} this participant: ${refusal || why}`,
    );
  }
}

exports.Registration = Registration;
exports.checkUrl = checkUrl;
