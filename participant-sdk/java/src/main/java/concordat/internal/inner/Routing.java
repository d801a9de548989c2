package concordat.internal.inner;

import concordat.internal.shared.PartFailure;
import concordat.internal.shared.Reflection;

import java.util.concurrent.CompletableFuture;

import javax.sql.DataSource;

/**
 * Notices when a routing DataSource leads to another database than at the start of the work.
 * Thread-safe.
 */
public final class Routing {
    /** A DataSource that chooses another one for each connection. */
    public interface Router {
        /**
         * Returns the choice for this thread, or null if the router has none. It is a DataSource,
         * or has the same getters.
         */
        Object choose();

        /** Returns true if a transaction chooses only at its first statement. */
        boolean isLazy();

        /** Returns true if decisions take their connections from it too. */
        boolean routesDecisions();
    }

    private final Router router; // or null
    private volatile Object chosen; // or null

    /** Call it on the thread that takes the work's connection. */
    public Routing(Router router) {
        this.router = router;
        this.chosen = router == null ? null : router.choose();
    }

    public static PartFailure refusal() {
        return new PartFailure(
                PartFailure.Code.PART_FAILED,
                "a router has chosen a second database or tenant, which does not join: declare it in concordat.joining.databases, or write there through another service");
    }

    /** A lazy proxy has chosen at the claim, when the router could see the transaction. */
    void connected() {
        if (router != null && router.isLazy()) {
            chosen = router.choose();
        }
    }

    boolean exists() {
        return chosen != null;
    }

    /** Returns true if each question takes a connection. */
    boolean probes() {
        return !(chosen instanceof DataSource);
    }

    boolean isLazy() {
        return exists() && router.isLazy();
    }

    public boolean leadsElsewhere() {
        if (!exists()) {
            return false;
        }
        Object now = router.choose();
        return now != null
                && now != chosen
                && (urlOf(now).isEmpty()
                        || !urlOf(now).equals(urlOf(chosen))
                        || !Reflection.get(now, "getUsername")
                                .equals(Reflection.get(chosen, "getUsername"))
                        || !Reflection.get(now, "getSchema")
                                .equals(Reflection.get(chosen, "getSchema")));
    }

    /**
     * Returns true if decisions, which run on threads without a routing key, cannot find the work.
     */
    public boolean hidesWork() {
        if (!exists() || !router.routesDecisions()) {
            return false;
        }
        Object usual = usualChoice(router);
        return usual != null && usual != chosen && !addressOf(usual).equals(addressOf(chosen));
    }

    /** Returns the choice for a thread without a routing key. */
    public static Object usualChoice(Router router) {
        return CompletableFuture.supplyAsync(
                        router::choose,
                        task -> new Thread(null, task, "concordat-router", 0, false).start())
                .join();
    }

    private static String addressOf(Object pool) {
        return urlOf(pool).split("\\?", 2)[0];
    }

    private static String urlOf(Object pool) {
        return Reflection.get(pool, "getJdbcUrl")
                .or(() -> Reflection.get(pool, "getUrl"))
                .map(Object::toString)
                .orElse("");
    }
}
