package concordat.internal.events;

import concordat.internal.shared.Failure;

import java.util.Objects;
import java.util.function.Function;

/**
 * Connects Spring's listeners with the inbox. A listener has its own threads, so its error handler
 * learns here what once() has last done. Thread-safe.
 */
public final class Listeners {
    /** What a service's inbox does for its listeners. */
    public interface Reports {
        /** Updates the gauges, and ends the stored failures that are over. */
        void review();

        /**
         * Stores a failure outside once(). Returns false instead if an operator has discarded the
         * record. Without `isCause` the record only begins a batch that has failed.
         */
        boolean block(String consumer, InboxRecord record, boolean isCause, Throwable thrown);
    }

    private record LastFailure(Throwable thrown, Runnable store) {}

    private static final ThreadLocal<String> NAME = new ThreadLocal<>();
    private static final ThreadLocal<LastFailure> FAILURE = new ThreadLocal<>();
    private static volatile Function<Object, Reports> inboxes;

    private Listeners() {}

    /** Lets the starter call {@link #of} without a public method of `Events`. */
    public static void setInboxes(Function<Object, Reports> ofEvents) {
        inboxes = ofEvents;
    }

    public static Reports of(Object events) {
        return inboxes.apply(events);
    }

    public static void begin(String consumer) {
        NAME.set(consumer);
        FAILURE.remove();
    }

    public static String lastNameOr(String other) {
        return Objects.toString(NAME.get(), other);
    }

    /** Keeps a failure for later, because the listener's transaction may still be open. */
    public static void noteFailure(Throwable thrown, Runnable store) {
        FAILURE.set(new LastFailure(thrown, store));
    }

    /**
     * Stores the failure of this thread's last once(), and returns true, if that has caused
     * `thrown`. A failure that the application has caught blocks nothing.
     */
    public static boolean storeFailure(Throwable thrown) {
        LastFailure last = FAILURE.get();
        FAILURE.remove();
        if (last != null && Failure.of(thrown).hasCause(last.thrown)) {
            last.store.run();
            return true;
        }
        return false;
    }
}
