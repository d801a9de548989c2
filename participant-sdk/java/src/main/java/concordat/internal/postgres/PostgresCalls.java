package concordat.internal.postgres;

import concordat.internal.shared.Call;

import java.sql.Connection;
import java.sql.SQLException;

/** What a transaction needs of its database: the SQL functions, and what is known of the server. */
interface PostgresCalls {
    /** A statement and its values. */
    record Select(String sql, Object... values) {}

    /** Calls a function in its own schema, because the work may have changed search_path. */
    Object call(Connection connection, String function, Object... values) throws SQLException;

    String select(String function, int arguments);

    String qualified(String name);

    /** Returns true if no store has sent a statement before a claim, as far as is known. */
    boolean expectsChain();

    /** Call it before a claim. A commit must not end what the store has set or written. */
    boolean checkChain(Connection connection) throws SQLException;

    /** Returns the use of a prepare that concordat_record() and concordat_take() serve, or null. */
    String thinUse(Call call);

    /** Passes no null, because pgjdbc would ask for its type, and wait for each result. */
    Select recordOf(Call call);

    /** The work's own connection may have a role that cannot call the function. */
    Catalog catalog() throws SQLException;

    void dropCatalog();

    /**
     * Returns false if the work's transaction has failed or ended. The application's pool may be
     * full of work that waits for this one.
     */
    boolean keepResult(Call call, String result, String attempt) throws Exception;
}
