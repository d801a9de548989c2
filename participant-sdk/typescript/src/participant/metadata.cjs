// The keys of metadata that a service declares, and the settings that get their values.
const { Refused, TryLater } = require("../shared/errors.cjs");
const { isObject } = require("../shared/json.cjs");

/** @import { Log, ParticipantOptions, Store, TransactionControl } from "../index.cjs" */
/** @import { Call } from "./routes.cjs" */

class Metadata {
  #settings;
  #log;

  /** @param {Store<any>} store @param {ParticipantOptions} options @param {Log} log */
  constructor(store, { metadata = [], settings = {} }, log) {
    if (!Array.isArray(metadata) || !isObject(settings))
      throw new TypeError("metadata must be an array of keys, and settings an object with a key for each setting");
    this.#settings = Object.entries(settings);
    this.#log = log;
    if (this.#settings.length > 0 && store.dialect === "mysql")
      throw new TypeError("the option settings needs PostgreSQL: on MySQL, declare the keys as metadata");
    /** @type {string[]} */
    this.keys = [...new Set([...metadata, ...Object.values(settings)])];
  }

  /** Returns the request for a later call if this one lacks a key altogether. @param {Call} call */
  lack({ body }) {
    const key = this.keys.find((one) => !Object.hasOwn(body.metadata ?? {}, one));
    if (key === undefined) return undefined;
    const command = `concordat participant set ${body.participant} --metadata-keys ${this.keys}`;
    return new TryLater(1000, `the call lacks the metadata key ${key}: let the service register, or run: ${command}`);
  }

  /**
   * Makes the settings for the open transaction. Only a release may lack a value.
   * @param {Call} call
   * @param {TransactionControl} control
   */
  async apply({ operation, xid, branch, body: { metadata = {} }, role }, control) {
    for (const key of this.keys) {
      if (this.#settings.some(([, one]) => one === key) ? metadata[key] : Object.hasOwn(metadata, key)) continue;
      // A confirm cannot refuse, so it is repeated.
      if (operation !== "abort") throw new Refused(`the transaction needs a value for the metadata ${key}`);
      this.#log.warn(`concordat: ${xid}/${branch} is released without the metadata ${key}`);
    }
    const values = this.#settings.flatMap(([setting, key]) => (metadata[key] ? [setting, metadata[key]] : []));
    if (role) values.push("role", role);
    const calls = values.flatMap((_, at) => (at % 2 ? `pg_catalog.set_config($${at}, $${at + 1}, true)` : []));
    if (calls.length > 0) await control.query(`SELECT ${calls.join(", ")}`, values);
  }
}

exports.Metadata = Metadata;
