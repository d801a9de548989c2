package concordat.internal.shared;

import java.lang.System.Logger.Level;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.regex.Pattern;

/**
 * Counts and logs the signs that work may differ from the same work alone. The first one fails the
 * work. docs/internals/inner-transactions.md lists the kinds. Thread-safe.
 */
public final class Doubts {
    public enum Kind {
        STRONGER_LEVEL,
        OLD_SNAPSHOT,
        READ_ONLY,
        UNCLEAR_SETTING,
        OVERLAP,
        BYPASS,
        EARLY_UNLOCK,
        ONCE,
        UNSEEN_WRITE,
        NO_RECEIPT,
        AUTOCOMMIT,
        UNKNOWN_RECORD
    }

    private static final int MOST_PLACES = 1000;

    /** The classes that stand between the application and the library. */
    private static final Pattern FOREIGN =
            Pattern.compile(
                    "(concordat|java|jdk|sun|com\\.sun|jakarta|feign|com\\.zaxxer|com\\.baomidou"
                            + "|io\\.github\\.resilience4j|org\\.aspectj"
                            + "|org\\.(springframework|hibernate|apache|mybatis|jooq))\\..*|.*\\$(\\$|Proxy).*");

    private final Consumer<String> counter;
    private final Set<String> logged;
    private volatile boolean hasNoted;
    private final AtomicReference<PartFailure> failure = new AtomicReference<>();

    /** `counter` gets the name of each doubt's kind. */
    public Doubts(Consumer<String> counter) {
        this(counter, ConcurrentHashMap.newKeySet());
    }

    private Doubts(Consumer<String> counter, Set<String> logged) {
        this.counter = counter;
        this.logged = logged;
    }

    /** Rejects false for an option that is always on. */
    public static void requireOn(String option, boolean isOn) {
        if (!isOn) {
            throw new IllegalArgumentException(
                    option
                            + " cannot be turned off: put work that must survive an abort into TransactionContext.runOutside()");
        }
    }

    /** Returns the doubts of one part or function, which has its own {@link #failure}. */
    public Doubts ofNewWork() {
        return new Doubts(counter, logged);
    }

    /** Fails the work with a doubt, and returns its message. The text ends with the remedy. */
    public String note(Kind kind, String text) {
        String name = kind.name().toLowerCase(Locale.ROOT).replace('_', '-');
        String message = name + ": " + text;
        counter.accept(name);
        hasNoted = true;
        if (logged.size() < MOST_PLACES) {
            String place = place();
            if (logged.add(name + place)) {
                Log.LOG.log(Level.WARNING, message + place);
            }
        }
        fail(new PartFailure(PartFailure.Code.PART_FAILED, message));
        return message;
    }

    /** Does the same, and stops the operation. */
    public void raise(Kind kind, String text) {
        throw new IllegalStateException(note(kind, text));
    }

    /** Fails the work, even if the application catches the exception that it returns. */
    public PartFailure fail(PartFailure cause) {
        failure.compareAndSet(null, cause);
        return cause;
    }

    /** Returns true if a doubt has failed the work. That needs no further line in the log. */
    public boolean hasNoted() {
        return hasNoted;
    }

    public Optional<PartFailure> failure() {
        return Optional.ofNullable(failure.get());
    }

    /** Throws the {@link #failure}. */
    public void check() {
        if (failure.get() != null) {
            throw failure.get();
        }
    }

    private static String place() {
        return StackWalker.getInstance()
                .walk(frames ->
                        frames.filter(one -> !FOREIGN.matcher(one.getClassName()).matches())
                                .findFirst())
                .map(frame -> " (at " + frame + ")")
                .orElse("");
    }
}
