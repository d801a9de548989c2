// The background work of a service: it renews registrations, and ends branches in doubt.
const { nameOf } = require("../participant/prepared_branches.cjs");
const { Reservations } = require("../participant/reservations.cjs");
const { outsideBranch } = require("../shared/context.cjs");
const { describe } = require("../shared/errors.cjs");
const { baseUrls } = require("../shared/http_calls.cjs");
const { Token } = require("../shared/token.cjs");
const { untraced } = require("../shared/tracing.cjs");
const { ignore, repeat } = require("../shared/waiting.cjs");
const { CleanUp } = require("./clean_up.cjs");
const { Inquiry } = require("./inquiry.cjs");
const { Registration, checkUrl } = require("./registration.cjs");

/** @import { ParticipantOptions } from "../index.cjs" */
/** @import { Doubt } from "./inquiry.cjs" */
/** @import { Protocol } from "../participant/protocol.cjs" */

const PAUSE = 1000;
const PART_PAUSE = 250;
const REPORTED_AFTER = 60_000;
const TOO_LONG = "in_doubt_too_long: no coordinator or participant knows the outcome after a minute";
const FULL_LIST = 100; // such a list may leave out branches that are still in doubt
const MOST_LOGGED = 100_000;

class Recovery {
  /** The service has begun to stop. */
  isStopping = false;
  /** @type {Map<string, Registration>} */
  #registrations = new Map();
  /** The branches that the last polls have listed. @type {{ prepared: Doubt[], reserved: Doubt[] }} */
  #inDoubt = { prepared: [], reserved: [] };
  /** The errors that were logged, by their subjects. @type {Map<string, string>} */
  #logged = new Map();
  /** @type {(() => Promise<void>)[]} */
  #loops = [];
  #protocol;
  #options;
  #settings;
  #groups;

  /**
   * With `groups` the options have no coordinators, so inquiries go only to the nodes that a branch names.
   * @param {Protocol} protocol
   * @param {ParticipantOptions} options
   * @param {import("../shared/coordinators/group_list.cjs").GroupList} [groups]
   */
  constructor(protocol, options, groups) {
    const { tls, grace = 5000 } = options;
    this.cleanUp = new CleanUp(protocol);
    this.#protocol = protocol;
    this.#options = options;
    this.#settings = { token: new Token(options), tls, grace, coordinators: baseUrls(options.coordinators ?? []) };
    this.#groups = groups?.all ?? [{ name: "", coordinators: this.#settings.coordinators }];
    for (const { coordinators } of this.#groups) checkUrl(options.url, coordinators);
  }

  /** Reservations wait for the application's pool, and hooks must not wait for silent hosts: each has its own loop. */
  start() {
    if (this.#loops.length > 0) return;
    this.#addRegistrations();
    const { database, prepared } = this.#protocol;
    /** @param {string} subject @param {() => Promise<void>} task */
    const loop = (subject, task, pause = PAUSE) => repeat(() => untraced(() => this.#try(subject, task)), pause);
    this.#loops = outsideBranch(() => [
      loop("registration", () => this.#register()),
      loop("branches in doubt", () => this.#endPrepared()),
      loop("decisions of parts", () => this.#fetchDecisions(), PART_PAUSE),
      loop("reservations in doubt", () => this.#endReservations()),
      loop("outcomes of prepared branches", () => prepared.poll(database)),
      // A standby can become synchronous at any time. The other loops report the errors of the database.
      loop("the standby", async () => void ("refresh" in database && (await database.refresh().catch(ignore)))),
    ]);
  }

  async stop() {
    await Promise.all([this.cleanUp.stop(), ...this.#loops.splice(0).map((stop) => stop())]);
  }

  /** Ends a caller's branch when the loops may have ended and the port may be closed. */
  async fetchDecisionsIfStopping() {
    if (!this.isStopping) return;
    const { database, prepared } = this.#protocol;
    await this.#try("decisions of parts", () => prepared.poll(database).then(() => this.#fetchDecisions(true)));
  }

  /** A service with branches in doubt stays ready, because their outcomes must reach it. */
  problem() {
    if (this.#allInDoubt().length > 0) return undefined;
    return [...this.#registrations.values()].find((one) => one.problem)?.problem;
  }

  failedRegistrations() {
    return [...this.#registrations.values()].flatMap((one) => one.failure ?? []);
  }

  drawnSecrets() {
    return [...this.#registrations.values()].flatMap((one) => one.secrets());
  }

  #addRegistrations() {
    const { url, secretFile } = this.#options;
    if (!url) return;
    const { functions, metadata } = this.#protocol;
    const wantsSecret = (secretFile ?? undefined) === undefined;
    const options = { url, token: this.#settings.token, wantsSecret, keys: metadata.keys };
    for (const { name: group, coordinators } of this.#groups)
      for (const name of [...functions.names(), ...functions.joined]) {
        const subject = group ? `${name} in the group ${group}` : name;
        if (coordinators.length > 0 && !this.#registrations.has(subject))
          this.#registrations.set(subject, new Registration(name, options, coordinators));
      }
  }

  async #register() {
    const { request } = new Inquiry(this.#protocol, this.#settings);
    this.#addRegistrations();
    const { identity, functions } = this.#protocol;
    const serves = functions.names().length + functions.joined.size > 0;
    if (serves) await this.#try("the database's id", () => identity.poll());
    const ids = identity.header;
    if (ids === undefined) return; // a registration without the ids would clear them
    for (const [name, registration] of this.#registrations)
      if (registration.isDue()) await this.#try(`participant ${name}`, () => registration.attempt(request, ids));
  }

  /** Logs each error once. The next poll repeats the task. @param {string} subject @param {() => Promise<void>} task */
  async #try(subject, task) {
    try {
      await task();
      this.#logged.delete(subject);
    } catch (error) {
      const text = describe(error);
      const isAlarm = text.startsWith(TOO_LONG);
      const trouble = isAlarm ? TOO_LONG : text; // A branch raises one alarm, even if its silent peers change.
      if (this.#logged.get(subject) === trouble) return;
      if (isAlarm) this.#protocol.metrics.count("alarms");
      this.#protocol.log[isAlarm ? "error" : "warn"](`concordat: ${subject}: ${text}`);
      this.#logged.set(subject, trouble);
    }
  }

  async #endPrepared() {
    this.cleanUp.warnIfBehind();
    const { database } = this.#protocol;
    const doubts = JSON.parse(await database.inDoubt(this.#settings.grace));
    await this.#endAll("prepared", doubts, (operation, doubt) => this.#protocol.finish(operation, doubt));
    this.cleanUp.startIfDue();
  }

  /** Requests that wait for the rows of a part can keep the coordinator's call from being served. */
  async #fetchDecisions(isForCaller = false) {
    const { database, prepared } = this.#protocol;
    const own = prepared.partsOlderThan(isForCaller ? 0 : PART_PAUSE);
    if (own.size === 0) return;
    const inquiry = new Inquiry(this.#protocol, this.#settings);
    /** @type {Doubt[]} */
    const listed = JSON.parse(await database.inDoubt(0));
    for (const part of listed) {
      if ((this.#loops.length === 0 && !isForCaller) || !own.has(nameOf(part)) || !prepared.has(part)) continue;
      const outcome = await inquiry.decisionOf(part);
      if (outcome) await this.#protocol.finish(outcome === "committed" ? "commit" : "abort", part);
    }
  }

  async #endReservations() {
    const { database, functions } = this.#protocol;
    if (functions.reservations.size === 0) return;
    const values = [JSON.stringify([...functions.reservations.keys()]), this.#settings.grace];
    const doubts = JSON.parse(await database.call("reservations_in_doubt", values));
    const reservations = new Reservations(this.#protocol);
    await this.#endAll("reserved", doubts, (operation, { xid, branch, context }) =>
      reservations.answer({ operation, xid, branch, body: { ...context, use: undefined }, payload: null, headers: {} }),
    );
  }

  /**
   * @param {"prepared" | "reserved"} kind
   * @param {Doubt[]} doubts
   * @param {(operation: "commit" | "abort", doubt: Doubt) => Promise<string> | undefined} finish
   */
  async #endAll(kind, doubts, finish) {
    const inquiry = new Inquiry(this.#protocol, this.#settings);
    /** @param {Doubt} doubt */
    const end = async (doubt) => {
      const found = doubt.outcome ? { outcome: doubt.outcome, by: undefined } : await inquiry.find(doubt);
      if (!found && doubt.age_ms > REPORTED_AFTER) {
        const peers = inquiry.silentPeers.join(", ");
        throw new Error(peers ? `${TOO_LONG}; these peers do not answer: ${peers}` : TOO_LONG);
      }
      const answer = found && (await finish(found.outcome === "committed" ? "commit" : "abort", doubt));
      if (found?.by && answer && JSON.parse(answer).status === 200) this.#protocol.metrics.count("recovered", found.by);
    };
    this.#note(kind, doubts);
    for (const doubt of doubts) if (this.#loops.length > 0) await this.#try(nameOf(doubt), () => end(doubt));
  }

  #allInDoubt() {
    return [...this.#inDoubt.prepared, ...this.#inDoubt.reserved];
  }

  /** @param {"prepared" | "reserved"} kind @param {Doubt[]} doubts */
  #note(kind, doubts) {
    this.#inDoubt[kind] = doubts;
    const names = new Set(this.#allInDoubt().map(nameOf));
    if (names.size < FULL_LIST || this.#logged.size > MOST_LOGGED)
      for (const name of this.#logged.keys()) if (name.includes("/") && !names.has(name)) this.#logged.delete(name);
    const ages = this.#allInDoubt().map((doubt) => doubt.age_ms / 1000);
    this.#protocol.metrics.set("inDoubt", ages.length);
    this.#protocol.metrics.set("oldestInDoubt", Math.max(0, ...ages));
  }
}

exports.Recovery = Recovery;
