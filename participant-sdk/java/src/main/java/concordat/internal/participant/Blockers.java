package concordat.internal.participant;

import concordat.internal.shared.Log;
import concordat.internal.shared.Threads;

import java.lang.System.Logger.Level;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;

/**
 * Asks the database which prepared transactions are in the way of others. Callers share the open
 * question, so it takes at most one connection for decisions. Thread-safe.
 */
public final class Blockers {
    /** Unless `isExact` is true, the xids are only prepared, and others may be in the way too. */
    public record Answer(Set<String> xids, boolean isExact) {
        public static final Answer UNKNOWN = new Answer(Set.of(), false);
        public static final Answer NONE = new Answer(Set.of(), true);
    }

    private final Callable<Answer> database;
    private CompletableFuture<Answer> question = CompletableFuture.completedFuture(Answer.UNKNOWN);

    public Blockers(Callable<Answer> database) {
        this.database = database;
    }

    /** The result never fails. */
    synchronized CompletableFuture<Answer> ask() {
        if (question.isDone()) {
            question =
                    CompletableFuture.supplyAsync(
                                    this::query, task -> Threads.start("concordat-blockers", task))
                            .exceptionally(error -> Answer.UNKNOWN);
        }
        return question;
    }

    private Answer query() {
        try {
            return database.call();
        } catch (Exception e) { // recovery reports the errors of the database
            Log.LOG.log(Level.DEBUG, "the blockers cannot be read", e);
            return Answer.UNKNOWN;
        }
    }
}
