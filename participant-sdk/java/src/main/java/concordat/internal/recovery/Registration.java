package concordat.internal.recovery;

import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.internal.participant.Facts;
import concordat.internal.participant.Secrets;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;
import concordat.internal.shared.Requests;
import concordat.internal.shared.Urls;

import java.util.List;
import java.util.Map;
import java.util.function.BiFunction;
import java.util.function.Supplier;

/**
 * Registers a participant, and checks from then on that the group still knows it. The first
 * registration replaces what the group has. Renewals never undo what an operator has done. Any
 * thread calls problem() and failure(), and one thread the other methods.
 */
final class Registration {
    private static final int LONGEST_PAUSE = 5; // polls between two attempts
    private static final String UNSPECIFIED = "0\\.0\\.0\\.0|\\[[0:]+]";
    private static final String THIS_MACHINE = "localhost|127\\.[0-9.]+|\\[[0:]+:1]|" + UNSPECIFIED;

    private static final String NO_SECRET =
            " has no secret from its cluster yet: start and upgrade all nodes, or set secret-file";
    private static final String NO_KEYS =
            " has not declared its metadata keys yet: start and upgrade all nodes";

    private final String name;
    private final String body;
    private final List<String> coordinators;
    private final Requests requests;
    private final boolean wantsSecret;
    private final boolean hasKeys;
    private final Secrets.Drawn secrets;
    private volatile String problem;
    private volatile Facts.FailedRegistration failure;
    private boolean isRegistered;
    private int pause = 1;
    private int pollsLeft;

    Registration(String name, List<String> coordinators, RecoverySettings settings) {
        this.name = name;
        this.wantsSecret = !settings.secrets().hasFile();
        this.secrets = settings.secrets().addRegistration();
        ObjectNode fields = Json.object().put("base_url", settings.url());
        this.hasKeys = !settings.metadataKeys().isEmpty();
        if (hasKeys) {
            settings.metadataKeys().forEach(fields.putArray("metadata_keys")::add);
        }
        this.body = (wantsSecret ? fields.put("wants_secret", true) : fields).toString();
        this.coordinators = coordinators;
        this.requests = settings.requests();
        this.problem = name + " is not registered yet";
    }

    /**
     * A call to 0.0.0.0 or [::] reaches the caller's own machine, so only coordinators on this one
     * can use it.
     */
    static void checkUrl(String url, List<String> coordinators) {
        if (url != null
                && Urls.host(url).matches(UNSPECIFIED)
                && !coordinators.stream().allMatch(one -> Urls.host(one).matches(THIS_MACHINE))) {
            throw new IllegalArgumentException(
                    "coordinators on other machines cannot call "
                            + url
                            + ": set url to this service's host or load balancer");
        }
    }

    /**
     * Why the service is not ready. Null while the group is down, because ballots must still reach
     * the service.
     */
    String problem() {
        return problem;
    }

    /** Why the last attempt failed, or null. */
    Facts.FailedRegistration failure() {
        return failure;
    }

    /** Call it once in each poll. */
    boolean isDue() {
        pollsLeft = Math.max(0, pollsLeft - 1);
        if (pollsLeft > 0) {
            return false;
        }
        pollsLeft = pause;
        pause = Math.min(2 * pause, LONGEST_PAUSE);
        return true;
    }

    /** `send` sends a request to a coordinator, unless that one is known to be silent. */
    void attempt(
            BiFunction<String, Supplier<Requests.Response>, Requests.Response> send,
            Map<String, String> headers) {
        String why = "";
        String refusal = null;
        int reported = 0; // the status of the refusal, or else of any answer
        boolean isKnown = isRegistered;
        for (String coordinator : coordinators) {
            String url =
                    coordinator + "/v1/participants/" + name + (isRegistered ? "?renew=true" : "");
            Requests.Response response =
                    send.apply(coordinator, () -> requests.register(url, headers, body));
            int status = response.status();
            secrets.take(response);
            if (status / 100 == 2) {
                isRegistered = true;
                problem = lacksSecret() ? name + NO_SECRET : null;
                failure = null;
                if (problem != null) {
                    throw new Failure.Explained(problem);
                }
                return;
            }
            if (isRegistered && response.code().equals("participant-not-found")) {
                problem = null;
                failure = null;
                throw new Failure.Explained(
                        "an operator has removed " + name + ": restart the service to register it");
            }
            why = response.detail();
            if (status > 0 && status < 500 && status != 408 && status != 429) {
                refusal = coordinator + " answers " + status + ": " + why;
                reported = status;
            } else if (reported == 0) {
                reported = status;
            }
            if (response.code().equals("database-mismatch")) { // another database has the name
                isKnown = false;
            }
            // An operator may have registered the participant, but that gives the service no
            // secret.
            if (status == 403 && !isKnown && !wantsSecret) {
                isKnown = requests.coordinator("GET", url, Map.of(), null).status() == 200;
            }
        }
        failure = new Facts.FailedRegistration(reported, refusal == null ? why : refusal);
        problem = // after 403 an operator declares the keys
                hasKeys && !isRegistered && reported != 0 && reported != 403
                        ? name + NO_KEYS + " (" + failure.error() + ")"
                        : problemAfter(reported, refusal, isKnown);
        throw new Failure.Explained(
                "no coordinator "
                        + (isRegistered ? "renews" : "registers")
                        + " this participant: "
                        + (refusal == null ? why : refusal));
    }

    private boolean lacksSecret() {
        return wantsSecret && secrets.isEmpty();
    }

    /** Judges a failed attempt. `refusal` is null if the cluster is down. */
    private String problemAfter(int status, String refusal, boolean isKnown) {
        if (refusal == null || (isKnown && !lacksSecret())) {
            return null;
        } else if (lacksSecret() && (isKnown || status == 400)) { // older nodes reject wants_secret
            return name + NO_SECRET + " (" + refusal + ")";
        }
        String remedy =
                wantsSecret && status == 403
                        ? " (if an operator registers it, set secret-file)"
                        : "";
        return name + " is not registered: " + refusal + remedy;
    }
}
