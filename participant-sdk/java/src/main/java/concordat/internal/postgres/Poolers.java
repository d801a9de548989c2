package concordat.internal.postgres;

import concordat.internal.participant.Database;
import concordat.internal.participant.DecisionConnections;
import concordat.internal.shared.Log;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.util.HashSet;
import java.util.Set;

import javax.sql.DataSource;

/** Finds out whether decisions queue behind requests in a pooler such as PgBouncer. */
public final class Poolers {
    private static final String SESSION = "SELECT pg_backend_pid()";
    private static final int ROUNDS = 8; // a busy pooler does not always reuse the last session

    private Poolers() {}

    /** Returns true if it has warned. It may wait for the application's pool. */
    public static boolean warnIfShared(DataSource pool, DecisionConnections decisions) {
        try {
            if (new Database(pool).unwrapped().use(request -> isShared(request, decisions))) {
                Log.LOG.log(
                        Level.WARNING,
                        "decisions share the sessions of a pooler with requests, "
                                + "so requests that wait for a prepared row can block its commit: "
                                + "give decisions() a direct connection");
                return true;
            }
        } catch (Exception e) {
            Log.LOG.log(Level.DEBUG, "the check for a pooler has failed", e);
        }
        return false;
    }

    /** Two connections reach the same server process only through one pool of a pooler. */
    private static boolean isShared(Connection request, DecisionConnections decisions)
            throws Exception {
        Set<Object> ofRequests = new HashSet<>();
        for (int round = 0; round < ROUNDS && !Database.isMysql(request); round++) {
            ofRequests.add(Database.query(request, SESSION));
            if (ofRequests.contains(decisions.use(own -> Database.query(own, SESSION)))) {
                return true;
            }
        }
        return false;
    }
}
