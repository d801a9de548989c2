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
 * Counts and logs the signs that work may differ from the same work alone. With `strict` the first
 * one fails the work. docs/internals/inner-transactions.md lists the kinds. Thread-safe.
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

    private final boolean isStrict;
    private final Consumer<String> counter;
    private final Set<String> logged;
    private final AtomicReference<PartFailure> failure;
    private final Set<Kind> noted = ConcurrentHashMap.newKeySet();

    /** `counter` gets the name of each doubt's kind. */
    public Doubts(boolean isStrict, Consumer<String> counter) {
        this(isStrict, counter, ConcurrentHashMap.newKeySet(), new AtomicReference<>());
    }

    private Doubts(
            boolean isStrict,
            Consumer<String> counter,
            Set<String> logged,
            AtomicReference<PartFailure> failure) {
        this.failure = failure;
        this.isStrict = isStrict;
        this.counter = counter;
        this.logged = logged;
    }

    /** Returns the doubts of one part or function, which has its own {@link #failure}. */
    public Doubts ofNewWork() {
        return new Doubts(isStrict, counter, logged, new AtomicReference<>());
    }

    /** Returns doubts of the same work, each of which fails it. */
    public Doubts asStrict() {
        return new Doubts(true, counter, logged, failure);
    }

    public boolean isStrict() {
        return isStrict;
    }

    public boolean has(Kind kind) {
        return noted.contains(kind);
    }

    /** Counts and logs a doubt, and returns its message. The work goes on, also with `strict`. */
    public String warn(Kind kind, String text) {
        String name = kind.name().toLowerCase(Locale.ROOT).replace('_', '-');
        String message = name + ": " + text;
        counter.accept(name);
        if (logged.size() < MOST_PLACES) {
            String place = place();
            if (logged.add(name + place)) {
                Log.LOG.log(Level.WARNING, message + place);
            }
        }
        return message;
    }

    /** Records a doubt, and returns its message. The text ends with the remedy. */
    public String note(Kind kind, String text) {
        noted.add(kind);
        String message = warn(kind, text);
        if (isStrict) {
            fail(new PartFailure(PartFailure.Code.PART_FAILED, message));
        }
        return message;
    }

    /** Records a doubt. With `strict` it also stops the operation. */
    public void raise(Kind kind, String text) {
        String message = note(kind, text);
        if (isStrict) {
            throw new IllegalStateException(message);
        }
    }

    /** Fails the work, even if the application catches the exception that it returns. */
    public PartFailure fail(PartFailure cause) {
        failure.compareAndSet(null, cause);
        return cause;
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
                .walk(
                        frames ->
                                frames.filter(one -> !FOREIGN.matcher(one.getClassName()).matches())
                                        .findFirst())
                .map(frame -> " (at " + frame + ")")
                .orElse("");
    }
}
