package concordat.internal.inner;

import concordat.Isolation;

import java.sql.Connection;
import java.util.Locale;

/** Converts and compares isolation levels. */
public final class Levels {
    private Levels() {}

    /** Reads a name such as `read committed`. */
    public static Isolation ofName(String name) {
        return Isolation.valueOf(name.toUpperCase(Locale.ROOT).replace(' ', '_'));
    }

    /** Reads a constant of JDBC or Spring. */
    public static Isolation ofNumber(int number) {
        return switch (number) {
            case Connection.TRANSACTION_READ_UNCOMMITTED -> Isolation.READ_UNCOMMITTED;
            case Connection.TRANSACTION_READ_COMMITTED -> Isolation.READ_COMMITTED;
            case Connection.TRANSACTION_REPEATABLE_READ -> Isolation.REPEATABLE_READ;
            case Connection.TRANSACTION_SERIALIZABLE -> Isolation.SERIALIZABLE;
            default -> Isolation.DEFAULT;
        };
    }

    public static String sql(Isolation level) {
        return "ISOLATION LEVEL " + level.name().replace('_', ' ');
    }

    static boolean isAboveReadCommitted(Isolation level) {
        return level.compareTo(Isolation.READ_COMMITTED) > 0;
    }
}
