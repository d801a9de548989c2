// Notices when PostgreSQL's wait for the synchronous standby is cancelled. The commit then succeeds with a warning, but
// a failover may lose it.

const SOURCE = "SyncRepWaitForLSN"; // the server's routine, because the text depends on lc_messages
const OF_CLIENT = Symbol("cancelled waits");

/** Counts the cancelled waits of one connection. */
class CancelledWaits {
  count = 0;

  /** @param {{ routine?: string }} notice */
  note = (notice) => {
    if (notice.routine === SOURCE) this.count += 1;
  };

  /**
   * Runs a statement that commits by itself, and rejects if its effect is unknown. In a pipeline, the warning of
   * another statement counts too.
   * @template T
   * @param {() => Promise<T>} send
   */
  async confirm(send) {
    const before = this.count;
    const result = await send();
    if (this.count === before) return result;
    throw new Error("the wait for the synchronous standby was cancelled, so a failover may lose the write");
  }
}

/** @param {any} client of pg @returns {CancelledWaits} */
function cancelledWaitsOf(client) {
  if (!client[OF_CLIENT]) client.on("notice", (client[OF_CLIENT] = new CancelledWaits()).note);
  return client[OF_CLIENT];
}

exports.CancelledWaits = CancelledWaits;
exports.cancelledWaitsOf = cancelledWaitsOf;
