// The connection that guards, loaders and other middleware get before the handler of a further request.
//
// Their reads run in the open part, so that they see its writes and do not wait for the pool. Their writes must
// survive an abort, so the first statement that is neither a plain read nor a local setting takes a real connection,
// and later ones stay there.
const { ignore } = require("../waiting.cjs");
const { readStatement } = require("./statement.cjs");

/** @import { Driver, Lease } from "../stores/driver_store.cjs" */
/** @import { Line, Order } from "./loan.cjs" */
/** @import { Statement } from "./statement.cjs" */
/** @import { PartReader } from "./watch.cjs" */

const HAS_SIDE_EFFECT = /^\s*(call|do|set|use|listen)\b|set_config|@\w+\s*:=|\binto\s+@/i;
const USES_LOCK = /pg_(try_)?advisory|(get|release)_lock/i;

/** @param {Statement} statement @param {string} sql */
const isPlainRead = ({ effect, control }, sql) =>
  effect === "unknown" && !control && !HAS_SIDE_EFFECT.test(sql) && !USES_LOCK.test(sql);

/** @param {Statement} statement @param {string} sql */
const onlySetsLocally = ({ effect, control, local, session }, sql) =>
  local.length > 0 && session.length === 0 && !control && ["none", "unknown"].includes(effect) && !USES_LOCK.test(sql);

/** @implements {Line} */
class EarlyLine {
  /** The BEGIN of a transaction that has only read so far. @type {string | undefined} */
  #begin;
  /** Its local settings. The part undoes them after each read, so they are sent again. @type {Order["send"][]} */
  #settings = [];
  /** @type {Lease | undefined} */
  #lease;
  /** @type {Promise<unknown>} */
  #queue = Promise.resolve();
  #part;
  #driver;
  #take;

  /** @param {PartReader} part @param {Driver} driver @param {() => Promise<Lease>} take gets a real connection */
  constructor(part, driver, take) {
    this.#part = part;
    this.#driver = driver;
    this.#take = take;
  }

  /** @param {Order} order */
  run(order) {
    const result = this.#queue.then(() => this.#run(order));
    this.#queue = result.catch(ignore);
    return result;
  }

  /** @param {Order} order */
  async #run({ sql, values, send, skip, isCursor }) {
    const statement = readStatement(sql, this.#driver.dialect, values);
    const { control, hasWork, level } = statement;
    if (!this.#lease) {
      if (control && control !== "mode" && !hasWork && !level) {
        this.#begin = control === "begin" ? sql : undefined;
        this.#settings = [];
        return skip(control.toUpperCase());
      }
      const isSetting = this.#begin !== undefined && onlySetsLocally(statement, sql);
      const sendInPart = () => this.#sendSettings().then(() => send());
      const read = (isSetting || isPlainRead(statement, sql)) && !isCursor && (await this.#part.read(sendInPart, sql));
      if (read && isSetting) this.#settings.push(send);
      if (read) return read.result;
      this.#lease = await this.#take();
      this.#lease.client.on("error", ignore); // the application's listener is on the part's connection
      if (this.#begin) await this.#driver.queryValue(this.#lease.client, this.#begin, []);
      await this.#sendSettings(this.#lease.client);
    }
    this.#part.check(statement);
    return send(undefined, this.#lease.client);
  }

  /** @param {unknown} [client] Default: the part's connection */
  async #sendSettings(client) {
    for (const send of this.#settings) await send(undefined, client);
  }

  /** @param {unknown} [isUnusable] */
  release(isUnusable) {
    const giveBack = () => {
      const lease = this.#lease;
      this.#lease = undefined;
      if (!isUnusable) lease?.client.off("error", ignore);
      return lease?.release(Boolean(isUnusable));
    };
    (isUnusable && this.#lease ? Promise.resolve() : this.#queue).then(giveBack).catch(ignore);
  }
}

exports.EarlyLine = EarlyLine;
exports.isPlainRead = isPlainRead;
