package concordat.internal.joining;

import concordat.internal.inner.InnerTransactions;
import concordat.internal.shared.Doubts.Kind;
import concordat.internal.shared.Part;
import concordat.internal.shared.Scopes;

import java.sql.SQLException;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;

/** Finds out whether a part has done something under a lock that can still abort. Thread-safe. */
public final class LockWatch {
    private final Part part;
    private final InnerTransactions inners; // null without a database
    private final InnerTransactions.Commits commits;
    private final int receipts;
    private final AtomicBoolean isSettled = new AtomicBoolean();

    private LockWatch(Part part) throws SQLException {
        this.part = part;
        this.inners = InnerTransactions.of(part.connection()).orElse(null);
        this.commits = inners == null ? null : inners.commits();
        this.receipts = part.receipts().size();
    }

    /** Call it when the lock is granted. The result is empty outside a part. */
    public static Optional<LockWatch> begin() {
        try {
            return Scopes.current() instanceof Part part && part.isRunning()
                    ? Optional.of(new LockWatch(part))
                    : Optional.empty();
        } catch (SQLException failed) { // the part cannot commit
            return Optional.empty();
        }
    }

    private boolean hasEffects() {
        try {
            return !isSettled.getAndSet(true)
                    && part.isRunning()
                    && (part.receipts().size() > receipts
                            || (inners != null && inners.hasCommittedWriteSince(commits)));
        } catch (SQLException failed) {
            return false;
        }
    }

    /** `tokens` has the token of each lock that was released. */
    public void released(Map<String, Long> tokens) {
        if (tokens.entrySet().stream().noneMatch(one -> part.isFenced(one.getKey(), one.getValue()))
                && hasEffects()) {
            part.doubts()
                    .raise(
                            Kind.EARLY_UNLOCK,
                            "the lock "
                                    + String.join(", ", tokens.keySet())
                                    + " ends before the writes that it guards are committed: call fence(), or hold it around the joined transaction");
        }
    }

    public void beforeRecording(String key) {
        if (hasEffects()) {
            part.doubts()
                    .raise(
                            Kind.ONCE,
                            "the key "
                                    + key
                                    + " would be recorded for work that can still abort: open the joined transaction inside once()");
        }
    }
}
