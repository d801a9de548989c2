package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.regex.Pattern;

import javax.net.ssl.SSLContext;

/**
 * Starts transactions. An abort is an exception, so that it cannot be taken for a success.
 * Thread-safe.
 */
public final class Client {
    private static final long LONGEST_PAUSE_MS = 2000;

    /** A request that has less time than this would only make the outcome unknown. */
    private static final Duration SHORTEST_ATTEMPT = Duration.ofSeconds(1);

    /** A node that is silent for longer is given up for the next one. */
    private static final Duration LONGEST_ATTEMPT = Duration.ofSeconds(7);

    /** A node that works answers 202 after this time. */
    private static final Map<String, String> PREFER = Map.of("Prefer", "wait=2");

    private static final Pattern XID = Pattern.compile("[A-Za-z0-9._-]{1,64}");

    private final List<String> coordinators;
    private final Requests requests;
    private final Duration deadline;
    private final ObjectMapper json;
    private volatile int answeredLast; // the node that is asked first

    /** With the base URLs of all coordinator nodes. */
    public Client(String... coordinators) {
        this(builder(coordinators));
    }

    private Client(Builder options) {
        coordinators = options.coordinators;
        requests = new Requests(options.token, options.tls);
        deadline = options.deadline;
        json = options.json;
    }

    public static Builder builder(String... coordinators) {
        return new Builder(coordinators);
    }

    /**
     * Carries out a transaction or saga, and returns when it is committed. The xid is the caller's,
     * `[A-Za-z0-9._-]{1,64}`: the same submission under the same xid is carried out once, however
     * often and by whichever client it is repeated.
     *
     * @throws Aborted it had no effect, or was undone
     * @throws OutcomeUnknown it may have been committed: submit the same again
     * @throws NotBegun nothing was begun
     */
    public Committed submit(String xid, Submission what) {
        if (!XID.matcher(xid).matches()) {
            throw new NotBegun(xid, "the xid \"" + xid + "\" does not match " + XID);
        }
        JsonNode body = json.valueToTree(what.members);
        long end =
                System.nanoTime()
                        + deadline.plus(what.isSaga() ? what.timeout : Duration.ZERO).toNanos();
        long lastStart = end - Math.min(SHORTEST_ATTEMPT.toNanos(), deadline.toNanos() / 4);
        boolean mayHaveBegun = false;
        String why = "there was no time";
        int first = answeredLast;
        int failures = 0;
        for (long now = System.nanoTime();
                now < lastStart && !Thread.currentThread().isInterrupted();
                now = System.nanoTime()) {
            int node = (first + failures) % coordinators.size();
            Duration left = Duration.ofNanos(Math.min(end - now, LONGEST_ATTEMPT.toNanos()));
            Requests.Heard heard =
                    requests.coordinator(
                            "PUT",
                            coordinators.get(node) + "/v1/transactions/" + xid,
                            PREFER,
                            body,
                            left);
            String outcome = heard.body().path("outcome").asText();
            boolean isTaken = heard.status() / 100 == 2;
            if (isTaken) {
                answeredLast = node;
            }
            if (outcome.equals("committed")
                    || (isTaken && "begun".equals(what.members.get("wait_for")))) {
                return new Committed(xid, resultsIn(heard.body()), heard.body());
            }
            why = heard.body().path("detail").asText(isTaken ? "undecided" : heard.why());
            if (outcome.equals("aborted")) {
                throw new Aborted(xid, why, isConflict(heard.body()));
            }
            mayHaveBegun |=
                    isTaken
                            || (heard.isSent()
                                    && !heard.body().path("effect").asText().equals("none"));
            if (heard.status() >= 400
                    && !heard.body().path("retryable").asBoolean(heard.status() >= 500)) {
                break;
            }
            if (!isTaken && ++failures % coordinators.size() == 0) {
                pause(failures / coordinators.size(), end);
            }
        }
        throw mayHaveBegun ? new OutcomeUnknown(xid, why) : new NotBegun(xid, why);
    }

    /** After each round over the coordinators, longer each time. */
    private static void pause(int round, long end) {
        long longest = Math.min(LONGEST_PAUSE_MS, 50L << Math.min(round, 10));
        long left = Math.max(0, (end - System.nanoTime()) / 1_000_000);
        try {
            Thread.sleep(Math.min(ThreadLocalRandom.current().nextLong(longest), left));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static boolean isConflict(JsonNode answer) {
        if (answer.path("conflict").isBoolean()) {
            return answer.path("conflict").booleanValue();
        }
        // Nodes before 0.5.0 say it only in the detail, directly after the participant's name.
        String[] nameAndRefusal = answer.path("detail").asText().split(": ", 2);
        return answer.path("reason").asText().equals("participant_refused")
                && nameAndRefusal.length == 2
                && nameAndRefusal[1].startsWith("retryable: ");
    }

    private static Map<String, JsonNode> resultsIn(JsonNode answer) {
        Map<String, JsonNode> results = new LinkedHashMap<>();
        for (JsonNode branch : answer.path("branches")) {
            if (branch.has("step") && branch.has("result")) {
                results.put(branch.path("step").asText(), branch.path("result"));
            }
        }
        return results;
    }

    /** The options of a client. None is needed. */
    public static final class Builder {
        private final List<String> coordinators;
        private String token;
        private SSLContext tls;
        private Duration deadline = Duration.ofSeconds(30);
        private ObjectMapper json = ExactJson.builder().findAndAddModules().build();

        private Builder(String... urls) {
            coordinators = Requests.bases(urls);
            if (coordinators.isEmpty()) {
                throw new IllegalArgumentException("a client needs the URL of a coordinator");
            }
        }

        /** For coordinators with an access file. */
        public Builder token(String value) {
            token = value;
            return this;
        }

        /** Towards coordinators with https://; see {@link Tls}. */
        public Builder tls(SSLContext context) {
            tls = context;
            return this;
        }

        /** How long submit() may take, without the timeout of a saga. */
        public Builder deadline(Duration time) {
            deadline = time;
            return this;
        }

        /** Writes the payloads. */
        public Builder json(ObjectMapper mapper) {
            json = mapper;
            return this;
        }

        public Client build() {
            return new Client(this);
        }
    }
}
