// Stands between the work and its connection. No statement passes that would end the transaction, or that comes after
// the function has ended.
const { Pending, settlesWithin } = require("../waiting.cjs");

const [IDLE_WAIT, BUSY_PAUSE] = [5000, 10];

class Guard {
  /** A statement came after the end of the function. */
  hasLateStatement = false;
  /** The number of statements that the work has started. */
  statements = 0;
  #underWay = new Pending();
  #isClosed = false;
  /** @type {(() => boolean) | undefined} */
  #isExempt;
  /** Why the transaction can no longer commit. @type {Error | undefined} */
  #violation;
  #endingOf;

  /** @param {(sql: string) => string | undefined} endingOf knows the server's dialect */
  constructor(endingOf) {
    this.#endingOf = endingOf;
  }

  get isClosed() {
    return this.#isClosed;
  }

  /** The handle has ended for the running code. */
  get isClosedToCaller() {
    return this.#isClosed && !this.#isExempt?.();
  }

  /**
   * Checks a statement of the work, and throws if it must fail. A lone ROLLBACK only dooms the transaction: it usually
   * stands in a `catch`, whose own error says more.
   * @param {string} [sql]
   * @returns {boolean} false: do not send the statement, and report success
   */
  admit(sql = "") {
    const ending = this.#endingOf(sql);
    if (ending) this.doom();
    if (ending === "rollback") return false;
    this.check();
    this.hasLateStatement ||= this.isClosedToCaller;
    if (this.isClosedToCaller) throw new Error("the function has ended, so its transaction takes no more statements");
    return true;
  }

  /** Throws if the transaction can no longer commit. */
  check() {
    if (this.#violation) throw this.#violation;
  }

  /** Makes all later statements fail, and with them the branch. @param {Error} [why] */
  doom(why = new Error("the work must neither commit nor roll back its transaction")) {
    if (!this.isClosedToCaller) this.#violation ??= why;
    return this.#violation ?? why;
  }

  /** Stands for the method of an ORM that commits. */
  commit = async () => {
    throw this.doom();
  };

  /** Stands for the method of an ORM that rolls back. */
  rollback = async () => void this.doom();

  /** @template {PromiseLike<unknown>} T @param {T} query */
  track(query) {
    this.#underWay.add(query);
    return query;
  }

  /**
   * Waits up to 5 s for a pause between statements, so that close() does not cut an unawaited operation in two.
   * @param {() => boolean} isBusy tells whether a transaction of the application is open
   */
  async idle(isBusy) {
    const wait = async () => {
      for (let seen = -1; !this.#isClosed && !this.#violation && (seen !== this.statements || isBusy());) {
        seen = this.statements;
        await this.#underWay.drained();
        await new Promise((resolve) => (isBusy() ? setTimeout(resolve, BUSY_PAUSE) : setImmediate(resolve)));
      }
    };
    await settlesWithin(wait(), IDLE_WAIT);
  }

  /**
   * Ends the handle, and waits for queries under way. Rejects if the transaction must not commit.
   * @param {() => boolean} [isExempt] tells whether the running code may still use the handle, until the next close()
   */
  async close(isExempt) {
    this.#isExempt = this.#isClosed ? undefined : isExempt;
    this.#isClosed = true;
    await this.#underWay.drained();
    this.check();
  }
}

exports.Guard = Guard;
