package concordat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * What a transaction does: branches, which take effect together, or the steps of a saga, one after
 * the other. Payloads are what Jackson can write. Further members of branches, steps and locks are
 * those of the API.
 */
public final class Submission {
    final Map<String, Object> members = new LinkedHashMap<>();
    Duration timeout = Duration.ZERO;

    public Submission branch(String participant, Object payload) {
        return branch(participant, payload, Map.of());
    }

    public Submission branch(String participant, Object payload, Map<String, ?> more) {
        return add("branches", Map.of("participant", participant, "payload", payload), more);
    }

    /** A step whose undo is that of its participant. */
    public Submission step(String name, String participant, Object payload) {
        return step(name, participant, payload, Map.of("compensation", Map.of()));
    }

    /** `more` must have `compensation`, `hold` or `pivot`, or the step comes after the pivot. */
    public Submission step(String name, String participant, Object payload, Map<String, ?> more) {
        members.put("protocol", "saga");
        return add(
                "steps",
                Map.of("name", name, "participant", participant, "payload", payload),
                more);
    }

    /** The transaction waits for the lock, and holds it until its participants are done. */
    public Submission lock(String name) {
        return lock(name, Map.of());
    }

    public Submission lock(String name, Map<String, ?> more) {
        return add("locks", Map.of("name", name), more);
    }

    /** 2pc, which is the default, 3pc or saga. */
    public Submission protocol(String name) {
        members.put("protocol", name);
        return this;
    }

    /** The transaction must be decided within this time. */
    public Submission timeout(Duration time) {
        timeout = time;
        members.put("timeout", time.toMillis() + "ms");
        return this;
    }

    /** What the client waits for: begun, decision, which is the default, or completion. */
    public Submission waitFor(String event) {
        members.put("wait_for", event);
        return this;
    }

    public Submission metadata(Map<String, String> texts) {
        members.put("metadata", texts);
        return this;
    }

    boolean isSaga() {
        return "saga".equals(members.get("protocol"));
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
}
