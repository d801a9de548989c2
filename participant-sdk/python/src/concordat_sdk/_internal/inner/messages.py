"""Why inner transactions fail the work or raise a doubt. Each text ends with the remedy."""

ONE_LEVEL = "declare `isolation` for the endpoint or the caller's transaction"

AFTER_ERROR = "this transaction has failed: roll it back before its next statement"
BARE_FAILED = "a statement has failed outside a transaction: catch its error outside a transaction of its own"
BYPASS = (
    "this write would survive an abort, because it uses another connection than the transaction: use the handler's "
    "connection, which in a joined request is that of service.local_transaction(), "
    "or concordat_sdk.outside() if the write shall outlive an abort"
)
COMMITTED_AFTER_ERROR = "a transaction was committed after an error, which discards it: roll it back instead"
CONFLICT = "a conflict cannot be repeated after an earlier transaction has written: repeat the whole transaction"
HIGH_LEVEL = (
    "the connections run at %s, so a joined endpoint that reads after its first commit can fail with old-snapshot: "
    "configure READ COMMITTED, or declare the endpoint's `isolation`"
)
INTERRUPTED = "a statement of the work was interrupted: wait for each statement"
NESTED = (
    "this statement runs inside another transaction that has written or locked: "
    "use that one, commit it first, or put the statement into concordat_sdk.outside()"
)
OLD_SNAPSHOT = (
    f"at {{}} this transaction would read the snapshot of an earlier one: configure READ COMMITTED, or {ONE_LEVEL}"
)
OVERLAP = "a session has rolled back a savepoint that has statements of another session: use one session at a time"
READ_ONLY = "a read-only transaction writes: begin it without READ ONLY"
RETURNED = "this transaction has lost its snapshot to another one: end it first, or configure READ COMMITTED"
ROLLED_BACK = "a session has rolled back its writes: call commit() to keep them, or undo them with begin_nested()"
SESSION_LOCK = (
    "a lock of the database's session ends before the writes commit: "
    "use pg_advisory_xact_lock, or on MySQL lock the rows and drop GET_LOCK"
)
SESSION_VARIABLES = (
    "the pool cannot clear the variables that a listener for `after_begin` has set in an earlier request: let the "
    "listener set each of them every time, and use a QueuePool without listeners for `reset` and `checkin`"
)
STRONGER = f"a transaction asks for {{}}, but an earlier one has written or locked at {{}}: {ONE_LEVEL}"
UNCOMMITTED = "a session has changes that are not committed: call commit() inside the transaction"
UNGUARDED = (
    "a cursor or an older transaction of another connection could write, and would commit by itself: "
    "use the store's connection, or concordat_sdk.outside()"
)
UNSEEN = (
    "this statement uses another connection than the transaction, and cannot see its writes: "
    "use the store's connection, or concordat_sdk.outside()"
)
UNUSED = (
    "this endpoint joins, but has neither used its transaction nor called a service, so its writes would commit by "
    "themselves: open service.local_transaction() on each path that succeeds. Before an early return, or if the "
    "endpoint needs no database, an empty block is enough"
)
WAITED = "this transaction has waited 5 s for another one of the same work: run them one after the other"
