package concordat.internal.participant;

import concordat.Transactions;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/** The hooks that the work of a branch has added, and whether that work has ended. Thread-safe. */
public final class BranchState {
    private final List<Runnable> afterCommit = new CopyOnWriteArrayList<>();
    private final List<Runnable> afterAbort = new CopyOnWriteArrayList<>();
    private volatile boolean hasEnded;

    public void afterCommit(Runnable hook) {
        afterCommit.add(hook);
    }

    public void afterAbort(Runnable hook) {
        afterAbort.add(hook);
    }

    public boolean hasEnded() {
        return hasEnded;
    }

    void end() {
        hasEnded = true;
    }

    List<Runnable> hooks(Transactions.Outcome outcome) {
        return switch (outcome) {
            case COMMITTED -> afterCommit;
            case ABORTED -> afterAbort;
            case UNKNOWN -> List.of();
        };
    }

    boolean hasHooks() {
        return !afterCommit.isEmpty() || !afterAbort.isEmpty();
    }
}
