package concordat.internal.participant;

import java.sql.Connection;
import java.sql.SQLException;

/** Tells by their names whether connections may lead to one database. */
public final class DatabaseNames {
    private DatabaseNames() {}

    /** Reads the URL, because getCatalog() may send a query. The result may be empty. */
    public static String of(Connection connection) throws SQLException {
        String address = String.valueOf(connection.getMetaData().getURL()).split("\\?", 2)[0];
        int slash = address.lastIndexOf('/');
        return address.substring((slash < 0 ? address.lastIndexOf(':') : slash) + 1);
    }

    /** Databases with equal names may be one, or a primary and its replica. */
    static boolean mayBeSame(String name, String otherName) {
        return name.equals(otherName) || name.isEmpty() || otherName.isEmpty();
    }
}
