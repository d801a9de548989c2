package concordat.internal.participant;

import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Reply;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;
import concordat.internal.shared.Threads;

import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Answers GET /v1/branches/facts, from which `concordat check` judges a service and its database.
 * Requests share the read that is under way, so a silent database costs one connection for
 * decisions. Thread-safe.
 */
public final class Facts {
    private static final String LATE =
            "the database has not answered within 3 s: check the server and its connections";
    private static final String MISSING =
            "concordat_facts() is missing or not granted: run `concordat schema apply`, "
                    + "and GRANT EXECUTE to the service's user";

    private final Dialects database;
    private final ObjectNode service = Json.object().put("library", "java");
    private CompletableFuture<ObjectNode> read = CompletableFuture.completedFuture(null);

    public Facts(Dialects database, boolean isStrict, Secrets secrets, int groups) {
        this.database = database;
        service.put("strict", isStrict)
                .put("has_secret", secrets.file() != null)
                .put("groups", groups);
    }

    /** The application may have removed the prefix of the path. */
    static boolean areAskedFor(String method, String path) {
        return method.equals("GET") && (path.equals("/facts") || path.endsWith("/branches/facts"));
    }

    Reply answer() {
        ObjectNode late = Json.object().put("problem", LATE);
        ObjectNode body = Json.object().put("status", 200).set("service", service);
        body.setAll(share().copy().completeOnTimeout(late, 3, TimeUnit.SECONDS).join());
        return new Reply(200, body.toString());
    }

    private synchronized CompletableFuture<ObjectNode> share() {
        if (read.isDone()) {
            read =
                    CompletableFuture.supplyAsync(
                            this::query, task -> Threads.start("concordat-facts", task));
        }
        return read;
    }

    private ObjectNode query() {
        try {
            return Json.object().set("database", Json.parse(database.connect().facts()));
        } catch (Exception e) {
            Failure failure = Failure.of(e);
            boolean isMissing =
                    Set.of(1305, 1370).contains(failure.number())
                            || Set.of("42883", "42501").contains(failure.state());
            String problem = isMissing ? MISSING : "the facts cannot be read: " + failure.reason();
            return Json.object().put("problem", problem);
        }
    }
}
