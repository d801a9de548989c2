// The tickets of parts that stay open. docs/internals/open-parts.md has their format.
const { createHmac, timingSafeEqual } = require("../shared/builtins.cjs");

/** @typedef {{ participant: string, id: string, count: number, owner: string }} Fields */
/** @typedef {Fields & { text: string }} Ticket */

const MOST_TICKETS = 64;
const OWNER = /^https?:\/\/[\w.:[\]-]{1,200}$/;
const TICKET = /^([a-z0-9-]{1,63})~([a-z0-9-]{1,32})~([1-9][0-9]{0,8})~([^~]+)~[0-9a-f]{32}$/;

/** Reads Concordat-Open. Returns undefined if it is malformed. @param {string} header */
function readTickets(header) {
  const texts = header.trim() === "-" ? [] : header.split(",").map((one) => one.trim());
  /** @type {Ticket[]} */
  const tickets = [];
  for (const text of texts) {
    const [, participant = "", id = "", count, owner = ""] = TICKET.exec(text) ?? [];
    if (!OWNER.test(owner) || tickets.push({ participant, id, count: Number(count), owner, text }) > MOST_TICKETS)
      return undefined;
  }
  return tickets;
}

/** @param {string} secret @param {string} xid @param {Fields} fields @returns {Ticket} */
function signTicket(secret, xid, { participant, id, count, owner }) {
  const key = createHmac("sha256", secret).update("concordat-ticket").digest();
  const fields = [participant, id, count, owner].join("~");
  const mac = createHmac("sha256", key).update(`${xid}~${fields}`).digest("hex").slice(0, 32);
  return { participant, id, count, owner, text: `${fields}~${mac}` };
}

/** @param {string[]} secrets @param {string} xid @param {Ticket} ticket */
const isSigned = (secrets, xid, ticket) =>
  secrets
    .map((secret) => timingSafeEqual(Buffer.from(signTicket(secret, xid, ticket).text), Buffer.from(ticket.text)))
    .includes(true);

/** The latest ticket of each open part that a request knows. */
class Tickets {
  /** @type {Map<string, Ticket>} */
  #latest = new Map();

  /** @param {Ticket[]} tickets */
  add(...tickets) {
    for (const ticket of tickets)
      if (ticket.count > (this.#latest.get(ticket.id)?.count ?? 0)) this.#latest.set(ticket.id, ticket);
    return this;
  }

  get all() {
    return [...this.#latest.values()];
  }

  get header() {
    return this.all.map(({ text }) => text).join(",") || "-";
  }

  /** The member with which a caller closes the parts. It is absent without tickets. */
  get counts() {
    return this.#latest.size > 0 ? Object.fromEntries(this.all.map(({ id, count }) => [id, count])) : undefined;
  }
}

exports.OWNER = OWNER;
exports.Tickets = Tickets;
exports.isSigned = isSigned;
exports.readTickets = readTickets;
exports.signTicket = signTicket;
