package concordat.internal.shared;

/** The library's logger. Spring Boot and most other frameworks pass it on to their own. */
public final class Log {
    public static final System.Logger LOG = System.getLogger("concordat");

    private Log() {}
}
