package concordat.internal.participant;

import concordat.TryLater;
import concordat.internal.shared.Failure;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.Optional;

/** Chooses the dialect at the first connection to the service's database. Thread-safe. */
public final class Dialects {
    private final DecisionConnections decisions;
    private final Dialect postgres;
    private final Dialect mysql;
    private volatile Dialect chosen;

    public Dialects(DecisionConnections decisions, Dialect postgres, Dialect mysql) {
        this.decisions = decisions;
        this.postgres = postgres;
        this.mysql = mysql;
    }

    /** Returns the dialect of a connection. It sends nothing. */
    public Dialect of(Connection connection) throws SQLException {
        return Database.isMysql(connection) ? mysql : postgres;
    }

    private Dialect choose() throws Exception {
        if (chosen == null) {
            chosen = decisions.use(this::of);
        }
        return chosen;
    }

    /**
     * Returns the dialect. It reads the state of the installation unless that is known.
     *
     * @throws TryLater the tables or the privileges are outdated
     */
    public Dialect connect() throws Exception {
        if (!choose().isInstalled()) {
            Optional<String> problem = chosen.refresh();
            if (problem.isPresent() && !chosen.isInstalled()) {
                throw new TryLater(Failure.SOON, problem.get());
            }
        }
        return chosen;
    }

    /** Returns the dialect if the state of the installation is known. */
    public Optional<Dialect> installed() {
        return Optional.ofNullable(chosen).filter(Dialect::isInstalled);
    }

    /**
     * Reads the state of the installation. Returns what keeps the service from taking part, with
     * the remedy.
     */
    public Optional<String> check() {
        try {
            return choose().refresh();
        } catch (Failure.Explained e) {
            return Optional.of(e.getMessage());
        } catch (Exception e) {
            return Optional.of("the database does not answer: " + Failure.of(e).reason());
        }
    }
}
