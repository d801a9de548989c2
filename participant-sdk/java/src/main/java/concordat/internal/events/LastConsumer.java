package concordat.internal.events;

import java.util.Objects;

/**
 * The name that this thread has last passed to once(). A listener has its own threads, so its error
 * handler learns here under which name to park a record.
 */
public final class LastConsumer {
    private static final ThreadLocal<String> NAME = new ThreadLocal<>();

    private LastConsumer() {}

    public static void set(String name) {
        NAME.set(name);
    }

    public static String orElse(String other) {
        return Objects.toString(NAME.get(), other);
    }
}
