// The functions of a service, by the names of their participants.

/** @import { Reservation } from "../index.cjs" */

/**
 * @typedef {((tx: any, payload: any, result?: any) => unknown) & { schemas?: { payload?: any, result?: any } }} Work
 */

class Functions {
  /** @type {Map<string, Work>} */
  works = new Map();
  /** @type {Map<string, Work>} */
  undoes = new Map();
  /** @type {Map<string, Reservation<any, any>>} */
  reservations = new Map();
  /** The names under which endpoints and callers join. @type {Set<string>} */
  joined = new Set();

  names() {
    return [...this.works.keys(), ...this.reservations.keys()];
  }

  /** A service with one participant serves it under any name. @param {string | undefined} name */
  resolve(name) {
    if (name !== undefined && this.joined.has(name)) return name;
    return (this.works.size + this.reservations.size === 1 ? this.names()[0] : name) ?? "";
  }

  /** A reservation ends its branches in another way, so it cannot share the name. @param {string} name */
  addJoined(name) {
    if (this.reservations.has(name)) throw new Error(`${name} is a reservation: join under another name`);
    this.joined.add(name);
  }

  /** @template T @param {Map<string, T>} kind @param {string} name @param {T} value */
  add(kind, name, value) {
    const isTaken = kind === this.undoes ? kind.has(name) : this.names().includes(name);
    if (isTaken || (kind === this.reservations && this.joined.has(name))) throw new Error(`${name} is there twice`);
    kind.set(name, value);
  }
}

exports.Functions = Functions;
