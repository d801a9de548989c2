package concordat.internal.participant;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Reply;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;
import concordat.internal.shared.Requests;
import concordat.internal.shared.Threads;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/**
 * Answers GET /v1/branches/facts, from which `concordat check` judges a service and its database.
 * Requests share the read that is under way, so a silent database costs one connection for
 * decisions. Thread-safe.
 */
public final class Facts {
    /** The status is 0 if no node has answered. */
    public record FailedRegistration(int status, String error) {}

    private static final Duration FOR_A_PROBE = Duration.ofSeconds(2);
    private static final String LATE =
            "the database has not answered within 3 s: check the server and its connections";
    private static final String MISSING =
            "concordat_facts() is missing or not granted: "
                    + "run `concordat schema apply --database URL --grant service=ROLE`";

    private final Dialects database;
    private final Requests requests;
    private final boolean registers;
    private final Supplier<List<FailedRegistration>> failedRegistrations;
    private final BooleanSupplier sharesPooler;
    private final CleanUp cleanUp;
    private final ObjectNode service = Json.object().put("library", "java");
    private CompletableFuture<ObjectNode> read = CompletableFuture.completedFuture(null);

    public Facts(
            Dialects database,
            int groups,
            Requests requests,
            boolean registers,
            Supplier<List<FailedRegistration>> failedRegistrations,
            BooleanSupplier sharesPooler,
            CleanUp cleanUp) {
        this.database = database;
        this.requests = requests;
        this.registers = registers;
        this.failedRegistrations = failedRegistrations;
        this.sharesPooler = sharesPooler;
        this.cleanUp = cleanUp;
        service.put("strict", true).put("has_secret", true).put("groups", groups);
    }

    /** `probes` is the header Concordat-Probe, or null: URLs that spaces separate. */
    Reply answer(String probes) {
        ObjectNode late = Json.object().put("problem", LATE);
        ObjectNode body = Json.object().put("status", 200).set("service", service);
        CompletableFuture<ObjectNode> found =
                share().copy().completeOnTimeout(late, 3, TimeUnit.SECONDS);
        body.set("unreachable", probe(probes));
        body.put("shares_pooler", sharesPooler.getAsBoolean());
        body.put("registers", registers);
        ArrayNode failures = body.putArray("failed_registrations");
        for (FailedRegistration one : failedRegistrations.get()) {
            failures.addObject().put("status", one.status()).put("error", one.error());
        }
        body.setAll(found.join());
        body.putObject("clean_up")
                .put("behind_seconds", cleanUp.behindSeconds())
                .put("error", cleanUp.error());
        return new Reply(200, body.toString());
    }

    /** Requests the URLs of nodes and peers at once, and returns the errors by URL. */
    private ObjectNode probe(String urls) {
        ObjectNode errors = Json.object();
        if (urls == null || urls.isBlank()) {
            return errors;
        }
        Map<String, CompletableFuture<Requests.Response>> probes = new HashMap<>();
        for (String url : urls.split(" +")) {
            probes.put(url, requests.probe(url, FOR_A_PROBE));
        }
        probes.forEach((url, probe) -> {
            Requests.Response response = probe.join();
            if (response.status() == 0 || response.status() >= 500) {
                errors.put(url, response.why());
            }
        });
        return errors;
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
            String problem =
                    failure.lacksRoutine()
                            ? MISSING
                            : "the facts cannot be read: " + failure.reason();
            return Json.object().put("problem", problem);
        }
    }
}
