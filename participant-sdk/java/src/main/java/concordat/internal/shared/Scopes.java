package concordat.internal.shared;

import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;

/** Holds the scope of each thread. */
public final class Scopes {
    /** Where a thread is: a `Part`, a `Beside`, or one of the records below. Otherwise null. */
    public interface Scope {}

    /** An explicit block whose calls commit by themselves. */
    public record Outside() implements Scope {}

    /** A request without the header. It counts the transactions that are open in it. */
    public record Unjoined(AtomicInteger transactions) implements Scope {}

    /**
     * The filters around a request with the header. For calls they have no context. `isFurther` is
     * true if the request continues an open part of this process.
     */
    public record Request(AtomicBoolean hasPrepared, boolean isFurther) implements Scope {}

    /** A participant's function. No joined transaction exists that its reads could miss. */
    public record Handler(Doubts doubts) implements Scope {}

    private static final ThreadLocal<Scope> CURRENT = new ThreadLocal<>();

    private Scopes() {}

    public static Scope current() {
        return CURRENT.get();
    }

    /** Returns the scope that it replaces. */
    public static Scope enter(Scope scope) {
        return Threads.swap(CURRENT, scope);
    }
}
