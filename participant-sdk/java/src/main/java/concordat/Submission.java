package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.internal.client.Submitter;
import concordat.internal.shared.Json;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * What a transaction does: branches, which take effect together, or the steps of a saga, one after
 * the other. The client's codec writes the payloads. Further members of branches, steps and locks
 * are those of the API.
 */
public final class Submission {
    private final Map<String, Object> members = new LinkedHashMap<>();
    private Duration timeout = Duration.ZERO;
    private String waitFor;
    private int conflictRetries;

    /** Adds a branch at the participant. */
    public Submission branch(String participant, Object payload) {
        return branch(participant, payload, Map.of());
    }

    /** Adds a branch with further members of the API. */
    public Submission branch(String participant, Object payload, Map<String, ?> more) {
        return add("branches", Map.of("participant", participant, "payload", payload), more);
    }

    /** Adds a branch, and asks for its result, which {@link Client#result} reads. */
    public Submission branchWithResult(String participant, Object payload) {
        return branch(participant, payload, Map.of("result", true));
    }

    /** Adds a step whose undo is that of its participant. */
    public Submission step(String name, String participant, Object payload) {
        return step(name, participant, payload, Map.of("compensation", Map.of()));
    }

    /**
     * Adds a step. `more` must have `compensation`, `hold` or `pivot`, or the step comes after the
     * pivot.
     */
    public Submission step(String name, String participant, Object payload, Map<String, ?> more) {
        members.put("protocol", "saga");
        return add(
                "steps",
                Map.of("name", name, "participant", participant, "payload", payload),
                more);
    }

    /** Makes the transaction wait for the lock, and hold it until its participants are done. */
    public Submission lock(String name) {
        return lock(name, Map.of());
    }

    /** Adds a lock with further members of the API. */
    public Submission lock(String name, Map<String, ?> more) {
        return add("locks", Map.of("name", name), more);
    }

    /** Sets the protocol: 2pc, which is the default, 3pc or saga. */
    public Submission protocol(String name) {
        members.put("protocol", name);
        return this;
    }

    /** Sets the time within which the transaction must be decided. */
    public Submission timeout(Duration time) {
        timeout = time;
        members.put("timeout", time.toMillis() + "ms");
        return this;
    }

    /**
     * Sets what the client waits for: begun, decision or completion. By default it waits for
     * completion, but at most three seconds beyond the decision.
     */
    public Submission waitFor(String event) {
        waitFor = event;
        return this;
    }

    /**
     * Runs the work again after a conflict, up to this many times. The runs have the xids XID,
     * XID.2, XID.3 and so on.
     *
     * @throws IllegalArgumentException the number is negative
     */
    public Submission conflictRetries(int number) {
        if (number < 0) {
            throw new IllegalArgumentException("conflictRetries must not be negative");
        }
        conflictRetries = number;
        return this;
    }

    /**
     * Sets texts by which operators find the transaction, and which participants can get as
     * headers.
     */
    public Submission metadata(Map<String, String> texts) {
        members.put("metadata", texts);
        return this;
    }

    boolean hasLocks() {
        return members.containsKey("locks");
    }

    private Submission add(String list, Map<String, ?> some, Map<String, ?> more) {
        Map<String, Object> all = new LinkedHashMap<>(some);
        all.putAll(more);
        @SuppressWarnings("unchecked") // only this method adds lists
        List<Object> others =
                (List<Object>) members.computeIfAbsent(list, key -> new ArrayList<>());
        others.add(all);
        return this;
    }

    Submitter.Encoded encode(String xid, PayloadCodec codec) {
        Duration extraTime = "saga".equals(members.get("protocol")) ? timeout : Duration.ZERO;
        return new Submitter.Encoded(
                xid, (ObjectNode) tree(members, codec), waitFor, conflictRetries, extraTime);
    }

    /** The codec sees only the application's values. It might drop or rename members of the API. */
    private static JsonNode tree(Object value, PayloadCodec codec) {
        if (value instanceof Map<?, ?> map) {
            ObjectNode object = Json.object();
            map.forEach((name, member) ->
                    object.set(
                            name.toString(),
                            name.equals("payload")
                                    ? Json.parse(Json.write(codec, member))
                                    : tree(member, codec)));
            return object;
        } else if (value instanceof Collection<?> elements) {
            ArrayNode array = Json.array();
            elements.forEach(element -> array.add(tree(element, codec)));
            return array;
        }
        boolean isPlain =
                value instanceof String || value instanceof Number || value instanceof Boolean;
        return isPlain ? Json.MAPPER.valueToTree(value) : Json.parse(Json.write(codec, value));
    }
}
