package concordat;

import concordat.internal.adapters.Pgjdbc;
import concordat.internal.adapters.PoolWait;
import concordat.internal.adapters.Pools;
import concordat.internal.joining.JoinedStore;
import concordat.internal.participant.Attempt;
import concordat.internal.participant.Database;
import concordat.internal.participant.DecisionConnections;
import concordat.internal.participant.Dialect;
import concordat.internal.participant.Dialects;
import concordat.internal.participant.Functions;
import concordat.internal.participant.Metadata;
import concordat.internal.participant.Secrets;
import concordat.internal.postgres.Poolers;
import concordat.internal.postgres.Postgres;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Log;
import concordat.internal.shared.Reflection;
import concordat.internal.shared.Threads;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

import javax.sql.DataSource;

/** Finds what is wrong with the settings of a service, and says how to correct it. Thread-safe. */
final class Readiness {
    private static final Pattern RECONNECTS =
            Pattern.compile("(?i)\\b(autoReconnect|transactionReplay)=(true|yes)");
    private static final String REPLACES_SESSION =
            "with autoReconnect or transactionReplay the driver can continue a branch in a new session, outside its transaction: remove that option from the JDBC URL";

    private static final String NO_SETTINGS =
            "the option settings needs PostgreSQL: on MySQL, declare the keys as metadata";

    private static final Set<String> OWN_STORES =
            Set.of(Database.class.getName(), "concordat.spring.SpringTransactions");

    private final Secrets secrets;
    private final Dialects dialects;
    private final Transactions store;
    private final Functions functions;
    private final Metadata metadata;
    private volatile Boolean hasAutocommit; // null until the store has given a connection
    private volatile String missingHook;
    private volatile boolean sharesPooler;
    private volatile boolean reconnects;
    private volatile boolean keepsSnapshots;

    Readiness(
            Secrets secrets,
            Dialects dialects,
            Transactions store,
            Functions functions,
            Metadata metadata) {
        this.secrets = secrets;
        this.dialects = dialects;
        this.store = store;
        this.functions = functions;
        this.metadata = metadata;
    }

    Optional<String> problem() {
        return secrets.problem()
                .or(dialects::check)
                .or(this::storeProblem)
                .or(this::metadataProblem);
    }

    private Optional<String> metadataProblem() {
        Dialect database = dialects.installed().orElse(null);
        if (database == null || metadata.keys().isEmpty()) {
            return Optional.empty();
        } else if (!metadata.settings().isEmpty() && !(database instanceof Postgres)) {
            return Optional.of(NO_SETTINGS);
        }
        return database.hasMetadata() ? Optional.empty() : Optional.of(Dialect.NEEDS_MIGRATION);
    }

    boolean sharesPooler() {
        return sharesPooler;
    }

    /** Begins one empty transaction. Later checks do not need the application's pool. */
    private Optional<String> storeProblem() {
        if (hasAutocommit == null && missingHook == null) {
            PoolWait wait = PoolWait.begin();
            try {
                store.run(
                        false,
                        (connection, flush) -> {
                            Pgjdbc.requireHooks(connection);
                            if (Database.isMysql(connection)) {
                                inspectMysql(connection);
                            }
                            hasAutocommit = connection.getAutoCommit();
                        });
            } catch (Exception e) { // a full pool must not make the service unready
                Failure.of(e).missingHook().ifPresent(problem -> missingHook = problem);
                Log.LOG.log(Level.DEBUG, "the store could not run an empty transaction", e);
            } finally {
                wait.end();
            }
        }
        return Boolean.TRUE.equals(hasAutocommit)
                ? Optional.of(Attempt.AUTOCOMMIT)
                : Optional.ofNullable(reconnects ? REPLACES_SESSION : missingHook);
    }

    private void inspectMysql(Connection connection) throws SQLException {
        // Connector/J's URL lacks the options that a pool passes as properties.
        var properties = Reflection.get(connection.unwrap(Connection.class), "getProperties");
        reconnects =
                RECONNECTS.matcher(connection.getMetaData().getURL() + " " + properties).find();
        keepsSnapshots =
                connection.getTransactionIsolation() > Connection.TRANSACTION_READ_COMMITTED;
    }

    /** Throws for a setting that is unsafe, and logs those with which the service works badly. */
    void checkStart(DataSource pool, DecisionConnections decisions, int maxPrepares) {
        if (dialects.installed().isPresent()) {
            storeProblem(); // another problem may have preceded it
        }
        if (reconnects) {
            throw new IllegalStateException(REPLACES_SESSION);
        } else if (metadataProblem().filter(NO_SETTINGS::equals).isPresent()) {
            throw new IllegalStateException(NO_SETTINGS);
        } else if (!functions.names().isEmpty()
                && Reflection.isInstance(store, OWN_STORES)
                && !Pools.showsConnections(pool)) {
            throw new IllegalStateException(
                    "a handler's write through the bare pool would survive an abort: pass new JoiningDataSource(pool) to the library, and use only that wrapper");
        }
        if (functions.joins() && keepsSnapshots) {
            Log.LOG.log(
                    Level.WARNING,
                    "above READ COMMITTED, a joined endpoint that reads in two transactions fails with old-snapshot: set the pool to READ COMMITTED, or declare the endpoint's isolation");
        }
        if (functions.joins()) {
            dialects.installed()
                    .map(Dialect::newTransaction)
                    .flatMap(JoinedStore::refusal)
                    .ifPresent(refusal -> Log.LOG.log(Level.WARNING, refusal));
        }
        if (decisions.sharesThePool()) {
            Log.LOG.log(
                    Level.WARNING,
                    "the pool has no connection to spare for commits, so waiting requests can block them: "
                            + "enlarge it, or set decisions() to a second pool");
        } else if (dialects.installed().map(Postgres.class::isInstance).orElse(true)) {
            Threads.named("concordat-pooler")
                    .newThread(() -> sharesPooler = Poolers.warnIfShared(pool, decisions))
                    .start();
        }
        Pools.size(pool)
                .filter(size -> size <= maxPrepares)
                .ifPresent(size ->
                        Log.LOG.log(
                                Level.WARNING,
                                "the pool has "
                                        + size
                                        + " connections, and the work of "
                                        + maxPrepares
                                        + " branches can take them all: enlarge it, or lower max-prepares"));
    }
}
