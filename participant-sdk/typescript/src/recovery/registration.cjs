// Registers a participant, and checks from then on that the group still knows it.
const { databaseHeader } = require("../participant/identity.cjs");
const { REMEDY } = require("../participant/secret.cjs");

/** @import { Inquiry } from "./inquiry.cjs" */
/** @import { Token } from "../shared/token.cjs" */

/** @typedef {{ url: string | undefined, token: Token, wantsSecret: boolean, keys?: string[] }} Options */

const LONGEST_PAUSE = 5; // polls between two attempts
const MOST_SECRETS = 256; // that failed attempts may add up to
const NO_SECRET = "has no secret from its cluster yet: start and upgrade all nodes, or set secretFile";
const NO_KEYS = "has not declared its metadata keys yet: start and upgrade all nodes";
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
  /** One for each shard. @type {string[]} */
  #secrets = [];
  #isRegistered = false;
  #pause = 1;
  #pollsLeft = 0;

  /** @param {string} name @param {Options} options @param {string[]} coordinators */
  constructor(name, options, coordinators) {
    this.problem = `${name} is not registered yet`;
    this.#name = name;
    this.#options = options;
    this.#coordinators = coordinators;
  }

  secrets() {
    return this.#secrets;
  }

  /** Call it once in each poll. */
  isDue() {
    this.#pollsLeft -= 1;
    if (this.#pollsLeft > 0) return false;
    this.#pollsLeft = this.#pause;
    this.#pause = Math.min(2 * this.#pause, LONGEST_PAUSE);
    return true;
  }

  /** @param {Inquiry["request"]} request @param {string} ids of the database */
  async attempt(request, ids) {
    const headers = { ...this.#options.token.header(), ...databaseHeader(ids) };
    const { wantsSecret, keys = [] } = this.#options;
    const wishes = { ...(wantsSecret && { wants_secret: true }), ...(keys.length > 0 && { metadata_keys: keys }) };
    const body = JSON.stringify({ base_url: this.#options.url, ...wishes });
    let why = "";
    let refusal = "";
    let status = 0; // of the refusal, or else of any answer
    let isKnown = this.#isRegistered;
    for (const coordinator of this.#coordinators) {
      const url = `${coordinator}/v1/participants/${this.#name}`;
      const response = await request("PUT", this.#isRegistered ? `${url}?renew=true` : url, headers, body);
      const isAccepted = response.status >= 200 && response.status < 300;
      this.#takeSecrets(response.body.secrets, isAccepted);
      if (isAccepted) {
        this.#isRegistered = true;
        this.problem = this.#lacksSecret() ? `${this.#name} ${NO_SECRET}` : undefined;
        this.failure = undefined;
        return;
      }
      if (this.#isRegistered && response.body.code === "participant-not-found") {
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
      // An operator may have registered the participant, but only a registration brings a secret.
      if (response.status === 403 && !isKnown && !wantsSecret)
        isKnown = (await request("GET", url, headers)).status === 200;
    }
    this.failure = { status, error: String(refusal || why) };
    this.problem = refusal ? this.#problemAfter(status, refusal, isKnown) : undefined;
    // After 403 an operator declares the keys.
    if (keys.length > 0 && !this.#isRegistered && status !== 0 && status !== 403)
      this.problem = `${this.#name} ${NO_KEYS} (${this.failure.error})`;
    throw new Error(
      `no coordinator ${this.#isRegistered ? "renews" : "registers"} this participant: ${refusal || why}`,
    );
  }

  #lacksSecret() {
    return this.#options.wantsSecret && this.#secrets.length === 0;
  }

  /**
   * A success names the secrets of all shards. A failure may lack those of the shards that are down.
   * @param {unknown} listed
   * @param {boolean} isAccepted
   */
  #takeSecrets(listed, isAccepted) {
    const drawn = Array.isArray(listed) ? listed.filter((one) => one && typeof one === "string") : [];
    if (drawn.length === 0) return;
    this.#secrets = isAccepted ? drawn : [...new Set([...drawn, ...this.#secrets])].slice(0, MOST_SECRETS);
  }

  /** @param {number} status @param {string} refusal @param {boolean} isKnown */
  #problemAfter(status, refusal, isKnown) {
    // A node of 0.9.0 rejects wants_secret with 400.
    if (this.#lacksSecret() && (isKnown || status === 400)) return `${this.#name} ${NO_SECRET} (${refusal})`;
    if (isKnown) return undefined;
    const problem = `${this.#name} is not registered: ${refusal}`;
    if (!this.#options.wantsSecret || status !== 403) return problem;
    return `${problem}. If an operator registers the name, the service needs secretFile: ${REMEDY}`;
  }
}

exports.Registration = Registration;
exports.checkUrl = checkUrl;
