// A replica with `instanceUrl`: it has open parts, signs their tickets, and forwards the requests for those of others.
const { isClusterWorker } = require("../shared/builtins.cjs");
const { describe } = require("../shared/errors.cjs");
const { traitsOf } = require("../shared/stores/traits.cjs");
const { ignore } = require("../shared/waiting.cjs");
const { Forwarder, hasLostBody } = require("./forwarder.cjs");
const { Rejection } = require("./part.cjs");
const { OWNER, isSigned } = require("./tickets.cjs");

/** @import { ParticipantOptions } from "../index.cjs" */
/** @import { Protocol } from "../participant/protocol.cjs" */
/** @import { OpenPart } from "./open_part.cjs" */
/** @import { Ticket } from "./tickets.cjs" */
/** @import { IncomingMessage, ServerResponse } from "node:http" */

const PARSER_FIRST = "a request whose body is read cannot reach another replica: mount joining.forward before parsers";
const ONE_PROCESS = "instanceUrl must lead to one process";
const IN_CLUSTER =
  `${ONE_PROCESS}, but workers of node:cluster and PM2 share a port: ` +
  "let each also listen on a port of its own, with `exclusive: true`, and name that one in instanceUrl";
const STOPPED = "the service has stopped";

/** Services with the same `instanceUrl` are databases of one server. @type {Set<Owner>} */
const owners = new Set();

/** Returns the URL without its last slash, or throws. @param {unknown} given */
function checkedUrl(given) {
  const url = String(given).replace(/\/$/, "");
  const problem = `instanceUrl ${JSON.stringify(given)}`;
  if (url.includes("@")) throw new TypeError("instanceUrl has a login: give only scheme, host and port");
  if (/^https?:\/\/[^/?#]+[/?#]/.test(url))
    throw new TypeError(`${problem} has a path: give only scheme, host and port`);
  if (!OWNER.test(url) || !URL.canParse(url)) throw new TypeError(`${problem} is no URL like http://10.0.0.7:8080`);
  const { hostname, port } = new URL(url);
  if (hostname === "0.0.0.0" || hostname === "[::]" || port === "0")
    throw new TypeError(`${problem} is a wildcard address: give the one at which other replicas reach this process`);
  return url;
}

class Owner {
  /** By their ids, until they are rolled back or have voted. @type {Map<string, OpenPart>} */
  #parts = new Map();
  /** The requests that stay here. @type {WeakSet<IncomingMessage>} */
  #routed = new WeakSet();
  #hasWarned = false;
  #isStopped = false;
  #forwarder;
  #protocol;
  #readSecrets;

  /**
   * Throws a TypeError if the options do not fit.
   * @param {Protocol} protocol
   * @param {ParticipantOptions} options
   * @param {(path: string) => Promise<string[]>} readSecrets
   */
  constructor(protocol, options, readSecrets) {
    const [{ store }, { secretFile }] = [protocol, options];
    this.url = checkedUrl(options.instanceUrl);
    if (!secretFile) throw new TypeError("instanceUrl needs secretFile, because the secret signs the tickets");
    if (!traitsOf(store).lenderOf || !store.openConnection)
      throw new TypeError(
        "instanceUrl needs one of the package's stores, and with Prisma its adapter for pg or mariadb",
      );
    this.warning = isClusterWorker() && IN_CLUSTER;
    this.#forwarder = new Forwarder(options);
    this.#protocol = protocol;
    this.#readSecrets = () => readSecrets(secretFile);
    owners.add(this);
  }

  /** The first one signs. Rejects with Rejection. */
  async secrets() {
    try {
      const [first, ...others] = await this.#readSecrets();
      if (!first) throw new Error("the secret file is empty");
      return /** @type {[string, ...string[]]} */ ([first, ...others]);
    } catch (error) {
      this.#protocol.log.error(`concordat: ${describe(error)}`);
      throw new Rejection("unavailable", "the service cannot read its secret");
    }
  }

  /**
   * Checks the ticket of a participant, and returns it with the secret for the next one.
   * @param {string} xid
   * @param {Ticket[]} tickets all that name the participant
   */
  async #verify(xid, [ticket, second]) {
    const secrets = await this.secrets();
    if (!ticket || second || !isSigned(secrets, xid, ticket))
      throw new Rejection("invalid-ticket", "a ticket is doubled, or this service's secret has not signed it");
    return { ticket, secret: secrets[0] };
  }

  /** Returns the part that a ticket names. Rejects with Rejection. @param {string} xid @param {Ticket[]} tickets */
  async find(xid, tickets) {
    const { ticket, secret } = await this.#verify(xid, tickets);
    if (ticket.owner !== this.url)
      throw new Rejection("part-lost", `another replica has the part of ${ticket.participant}: mount its \`forward\``);
    const open = this.#parts.get(ticket.id);
    if (open?.xid !== xid)
      throw new Rejection("part-lost", `the part has ended, or another process has it: ${ONE_PROCESS}`);
    return { open, ticket, secret };
  }

  /** Returns the parts of this server that valid tickets name. @param {string} xid @param {Ticket[]} [tickets] */
  async readersOf(xid, tickets = []) {
    const readers = [];
    for (const ticket of tickets.filter(({ owner }) => owner === this.url)) {
      const service = [...owners].find((one) => one.#parts.has(ticket.id));
      const found = await service?.find(xid, [ticket]).catch(ignore);
      if (found) readers.push(found.open.readerFor(ticket.count));
    }
    return readers;
  }

  /**
   * Returns the replica that must run a request. The endpoint's own ticket counts before that of a second database.
   * @param {string} participant
   * @param {string} xid
   * @param {Ticket[]} tickets
   */
  async #ownerOf(participant, xid, tickets) {
    const neighbours = [this, ...owners].filter(({ url }) => url === this.url);
    for (const name of new Set([participant, ...tickets.map((one) => one.participant)])) {
      const named = tickets.filter((one) => one.participant === name);
      const service = named.length > 0 && neighbours.find((one) => one.#protocol.functions.joined.has(name));
      if (service) return (await service.#verify(xid, named)).ticket.owner;
    }
    return undefined;
  }

  /**
   * Returns true if another replica answers the request. Rejects with Rejection, and has then sent nothing.
   * @param {string} participant
   * @param {{ xid: string, tickets: Ticket[] | undefined }} joined
   * @param {IncomingMessage} request
   * @param {ServerResponse} response
   */
  async forwards(participant, { xid, tickets }, request, response) {
    if (this.#routed.has(request)) return false;
    if (tickets && hasLostBody(request) && !this.#hasWarned) {
      this.#hasWarned = true;
      this.#protocol.log.warn(`concordat: ${PARSER_FIRST}`);
    }
    const owner = await this.#ownerOf(participant, xid, tickets ?? []);
    if (owner !== this.url && "concordat-forwarded" in request.headers)
      throw new Rejection("part-lost", `a forwarded request has no ticket of this replica: ${ONE_PROCESS}`);
    if (owner === undefined || owner === this.url) {
      this.#routed.add(request);
      return false;
    }
    if (hasLostBody(request)) throw new Rejection("unavailable", PARSER_FIRST);
    await this.#forwarder.send(owner, request, response);
    return true;
  }

  /** @param {string} id @param {OpenPart} open */
  add(id, open) {
    this.#parts.set(id, open);
    open.ended.then(() => this.#parts.delete(id));
    if (this.#isStopped) open.fail(STOPPED);
  }

  /** Waits for the parts that are open now. @param {string} [xid] only for those of this transaction */
  async ended(xid) {
    await Promise.all([...this.#parts.values()].map((open) => (!xid || open.xid === xid) && open.ended));
  }

  /** Rolls back the parts that are still open. */
  stop() {
    this.#isStopped = true;
    owners.delete(this);
    for (const open of this.#parts.values()) open.fail(STOPPED);
    return this.ended();
  }
}

exports.Owner = Owner;
