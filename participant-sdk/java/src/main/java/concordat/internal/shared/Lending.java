package concordat.internal.shared;

import java.sql.Connection;
import java.sql.SQLException;

import javax.sql.DataSource;

/**
 * Lets a part answer getConnection() in the place of a watched pool. Frameworks take and close
 * their connections themselves, so only the pool can give them one that begins later than their
 * transaction, or that outlives it.
 */
public final class Lending {
    /** Takes a connection from the pool. */
    public interface Source {
        Connection get() throws SQLException;
    }

    public interface Lender {
        /** Returns null if the connection is no concern of this lender. */
        Connection lend(DataSource pool, Source source) throws SQLException;
    }

    private static final ThreadLocal<Lender> CURRENT = new ThreadLocal<>();
    private static final ThreadLocal<Boolean> REQUIRES_NEW = new ThreadLocal<>();

    private Lending() {}

    /** Returns the lender of this thread, or null. */
    public static Lender current() {
        return CURRENT.get();
    }

    /** Returns the lender that it replaces. Both may be null. */
    public static Lender enter(Lender lender) {
        return Threads.swap(CURRENT, lender);
    }

    /** Returns the connection of this thread's lender, or null. */
    public static Connection borrow(DataSource pool, Source source) throws SQLException {
        return current() == null ? null : current().lend(pool, source);
    }

    /** Takes a connection of the pool itself. */
    public static Connection bypass(Source source) throws SQLException {
        Lender outer = enter(null);
        try {
            return source.get();
        } finally {
            enter(outer);
        }
    }

    /** Returns true while a framework begins a transaction that is to commit by itself. */
    public static boolean requiresNew() {
        return REQUIRES_NEW.get() != null;
    }

    public static void setRequiresNew(boolean isOn) {
        Threads.swap(REQUIRES_NEW, isOn ? true : null);
    }
}
