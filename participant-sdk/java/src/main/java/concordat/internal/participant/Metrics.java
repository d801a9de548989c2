package concordat.internal.participant;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Metric;
import concordat.Reply;
import concordat.internal.shared.Call;
import concordat.internal.shared.Replies;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Consumer;

/** The counters and gauges of a service. Thread-safe. */
public final class Metrics {
    private final List<Metric> all = new ArrayList<>();
    private final List<Consumer<Metric>> listeners = new ArrayList<>();
    private final Map<List<String>, LongAdder> records = new ConcurrentHashMap<>();
    private final Map<String, LongAdder> rewinds = new ConcurrentHashMap<>();
    private final Map<String, LongAdder> idConflicts = new ConcurrentHashMap<>();
    private final Map<String, JsonNode> inboxHealth = new ConcurrentHashMap<>();
    private final Map<String, LongAdder> doubts = new ConcurrentHashMap<>();
    private final Map<String, LongAdder> votes =
            counters(
                    "concordat_branch_votes_total",
                    "Votes on branches.",
                    "vote",
                    "yes",
                    "no",
                    "read_only");
    private final Map<String, LongAdder> outcomes =
            counters(
                    "concordat_branch_outcomes_total",
                    "Branches that have been committed or aborted.",
                    "outcome",
                    "committed",
                    "aborted");
    private final Map<String, LongAdder> notDone =
            counters(
                    "concordat_branch_calls_not_done_total",
                    "Calls of coordinators that were not carried out.",
                    "why",
                    "refused",
                    "later",
                    "unknown",
                    "overloaded");
    private final Map<String, LongAdder> recovered =
            counters(
                    "concordat_branch_recovered_total",
                    "Branches in doubt that recovery has ended.",
                    "by",
                    "coordinator",
                    "peers",
                    "ballot");
    public final LongAdder inquiries =
            counter(
                    "concordat_branch_inquiries_total",
                    "Requests for the outcome of a branch in doubt.",
                    Map.of());
    public final LongAdder ballots =
            counter(
                    "concordat_branch_ballots_total",
                    "Ballots that this participant has started.",
                    Map.of());
    private final LongAdder alarms =
            counter("concordat_branch_alarms_total", "Alarms that need an operator.", Map.of());
    private volatile int inDoubt;
    private volatile long oldestInDoubtMs;

    public Metrics() {
        add(
                new Metric(
                        "concordat_branches_in_doubt",
                        "Prepared branches that wait for their outcome.",
                        Map.of(),
                        () -> inDoubt));
        add(
                new Metric(
                        "concordat_branch_oldest_in_doubt_seconds",
                        "Age of the oldest branch in doubt.",
                        Map.of(),
                        () -> oldestInDoubtMs / 1000.0));
    }

    public void watch(CleanUp cleanUp) {
        add(
                new Metric(
                        "concordat_clean_up_behind_seconds",
                        "How long clean-up has been failing or working off a backlog.",
                        Map.of(),
                        cleanUp::behindSeconds));
    }

    private Map<String, LongAdder> counters(
            String name, String help, String label, String... values) {
        Map<String, LongAdder> counters = new HashMap<>();
        for (String value : values) {
            counters.put(value, counter(name, help, Map.of(label, value)));
        }
        return counters;
    }

    private LongAdder counter(String name, String help, Map<String, String> labels) {
        LongAdder counter = new LongAdder();
        add(new Metric(name, help, labels, counter::doubleValue));
        return counter;
    }

    private synchronized void add(Metric metric) {
        int last = all.stream().map(Metric::name).toList().lastIndexOf(metric.name());
        all.add(last < 0 ? all.size() : last + 1, metric);
        listeners.forEach(listener -> listener.accept(metric));
    }

    public synchronized void subscribe(Consumer<Metric> listener) {
        all.forEach(listener);
        listeners.add(listener);
    }

    public void countReply(Call call, Reply reply) {
        if (reply.status() == 200 && call.isPrepare()) {
            votes.get(Replies.member(reply, "vote")).increment();
        } else if (reply.status() == 409) {
            notDone.get("refused").increment();
            countAlarm(call, reply);
        } else if (reply.status() >= 500) {
            notDone.get(reply.status() == 503 ? "later" : "unknown").increment();
        }
    }

    public void countAlarm(Call call, Reply reply) {
        if (call.isDecision() && reply.status() == 409) {
            // The branch of another use contradicts no decision.
            String use = Replies.member(reply, "use");
            if (use.isEmpty() || use.equals(call.body().path("use").asText())) {
                alarms.increment();
            }
        }
    }

    public void countAlarm() {
        alarms.increment();
    }

    public void countOverload() {
        notDone.get("overloaded").increment();
    }

    void countOutcome(boolean isCommitted) {
        outcomes.get(isCommitted ? "committed" : "aborted").increment();
    }

    public void countRecovery(String source) {
        recovered.get(source).increment();
    }

    public void countRecord(String consumer, String result) {
        records.computeIfAbsent(
                        List.of(consumer, result),
                        key ->
                                counter(
                                        "concordat_inbox_records_total",
                                        "Kafka records.",
                                        Map.of("consumer", consumer, "result", result)))
                .increment();
    }

    public void countDoubt(String kind) {
        doubts.computeIfAbsent(
                        kind,
                        key ->
                                counter(
                                        "concordat_doubts_total",
                                        "Doubts that work does what it would do alone.",
                                        Map.of("kind", kind)))
                .increment();
    }

    public void countRewind(String consumer) {
        rewinds.computeIfAbsent(
                        consumer,
                        key ->
                                counter(
                                        "concordat_inbox_rewinds_total",
                                        "Rewinds after the database has lost commits.",
                                        Map.of("consumer", consumer)))
                .increment();
    }

    public void countIdConflict(String consumer) {
        idConflicts
                .computeIfAbsent(
                        consumer,
                        key ->
                                counter(
                                        "concordat_inbox_id_conflicts_total",
                                        "Skipped records that differ from an earlier one with their id.",
                                        Map.of("consumer", consumer)))
                .increment();
    }

    /** Takes the answer of concordat_inbox_health(). */
    public void setInboxHealth(String consumer, JsonNode health) {
        if (inboxHealth.put(consumer, health) == null) {
            addInboxGauge(
                    "concordat_inbox_parked_records",
                    "Parked records that wait for an operator.",
                    consumer,
                    "parked");
            addInboxGauge(
                    "concordat_inbox_blocked_seconds",
                    "For how long a partition has been failing.",
                    consumer,
                    "blocked_seconds");
            addInboxGauge(
                    "concordat_inbox_lost_offsets",
                    "Offsets that Kafka deleted before they were read.",
                    consumer,
                    "lost_offsets");
        }
    }

    private void addInboxGauge(String name, String help, String consumer, String member) {
        add(
                new Metric(
                        name,
                        help,
                        Map.of("consumer", consumer),
                        () -> inboxHealth.get(consumer).path(member).asDouble()));
    }

    public void setInDoubt(List<JsonNode> branches) {
        inDoubt = branches.size();
        oldestInDoubtMs =
                branches.stream().mapToLong(one -> one.path("age_ms").asLong()).max().orElse(0);
    }

    public boolean hasBranchesInDoubt() {
        return inDoubt > 0;
    }

    /** Returns the Prometheus text. The series of one name are next to each other in the list. */
    public synchronized String text() {
        StringBuilder text = new StringBuilder();
        String name = "";
        for (Metric metric : all) {
            if (!metric.name().equals(name)) {
                name = metric.name();
                text.append(
                        "# HELP %s %s\n# TYPE %1$s %3$s\n"
                                .formatted(
                                        name,
                                        metric.help(),
                                        metric.isCounter() ? "counter" : "gauge"));
            }
            text.append(name)
                    .append(labels(metric))
                    .append(' ')
                    .append(metric.value().getAsDouble())
                    .append('\n');
        }
        return text.toString();
    }

    private static String labels(Metric metric) {
        StringJoiner labels = new StringJoiner(",", "{", "}").setEmptyValue("");
        for (String label : metric.labels().keySet().stream().sorted().toList()) {
            String value =
                    metric.labels()
                            .get(label)
                            .replace("\\", "\\\\")
                            .replace("\"", "\\\"")
                            .replace("\n", "\\n");
            labels.add(label + "=\"" + value + "\"");
        }
        return labels.toString();
    }
}
