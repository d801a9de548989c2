package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Transactions.Outcome;
import concordat.internal.client.Coordination;
import concordat.internal.shared.Ids;
import concordat.internal.shared.Json;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;
import concordat.internal.shared.Ticket;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Plays the coordinators of joined transactions in a test. Until it is closed, the service's
 * callers and endpoints send them no request. The work runs in the service's own database, and each
 * decision returns after the hooks have run. Thread-safe.
 */
public final class JoiningRehearsal implements AutoCloseable {
    /** How long an open part may stay idle, for example in a debugger. */
    private static final int LONGEST_PAUSE_MS = 600_000;

    private final Joining joining;
    private final Coordination original;

    /** The names of each open transaction's steps, in the order of their branches. */
    private final Map<String, List<String>> steps = new HashMap<>();

    private final Map<String, Rehearsal.Branch> voted = new HashMap<>();

    /** The services that have taken part, by their names. */
    private final Map<String, Participants> services = new ConcurrentHashMap<>();

    private final Map<Participants, Rehearsal> branches = new ConcurrentHashMap<>();

    /** Why an open part has failed, by its xid. */
    private final Map<String, String> failures = new ConcurrentHashMap<>();

    private final Map<String, Outcome> outcomes = new ConcurrentHashMap<>();

    /** Takes the place of the service's coordinators. */
    public JoiningRehearsal(Joining joining) {
        this.joining = joining;
        this.original = joining.coordinateBy(new InProcess());
    }

    /**
     * Opens a transaction. Send the result to an endpoint in the header `Concordat-Transaction`.
     */
    public String begin() {
        return begin("test-" + Ids.randomId());
    }

    private synchronized String begin(String xid) {
        steps.put(xid, new ArrayList<>());
        return xid;
    }

    /**
     * Commits what the endpoints have done.
     *
     * @throws Aborted a part that stayed open has failed
     * @throws IllegalStateException the transaction is not open, or the database has failed
     */
    public void commit(String xid) {
        commit(xid, List.of());
    }

    private void commit(String xid, List<Ticket> tickets) {
        services.values().forEach(one -> one.openParts().prepare(xid, tickets));
        String failure = failures.get(xid);
        if (failure != null) {
            abort(xid);
            throw new Aborted(xid, failure, false);
        }
        end(xid).orElseThrow(() -> new IllegalStateException(xid + " is not open"))
                .forEach(Rehearsal.Branch::commit);
        outcomes.put(xid, Outcome.COMMITTED);
    }

    /** Aborts the transaction if it is open. */
    public void abort(String xid) {
        services.values().forEach(one -> one.openParts().abort(xid));
        failures.remove(xid);
        end(xid).orElse(List.of()).forEach(Rehearsal.Branch::abort);
        outcomes.putIfAbsent(xid, Outcome.ABORTED);
    }

    /** Aborts what is still prepared, and gives the service its coordinators back. */
    @Override
    public void close() {
        joining.coordinateBy(original);
        openXids().forEach(xid -> services.values().forEach(one -> one.openParts().abort(xid)));
        branches.values().forEach(Rehearsal::close);
        openXids().forEach(xid -> outcomes.putIfAbsent(xid, Outcome.ABORTED));
    }

    private synchronized List<String> openXids() {
        return List.copyOf(steps.keySet());
    }

    private synchronized Optional<List<Rehearsal.Branch>> end(String xid) {
        return Optional.ofNullable(steps.remove(xid))
                .map(names -> names.stream().map(voted::remove).filter(Objects::nonNull).toList());
    }

    private synchronized int numberOf(Part part, ObjectNode step) {
        List<String> names = steps.get(part.xid());
        String name = step.path("name").asText();
        if (names == null) {
            throw new PartFailure(
                    PartFailure.Code.TRANSACTION_CLOSED, "the transaction is not open");
        } else if (!names.contains(name)) {
            names.add(name);
        }
        return names.indexOf(name);
    }

    private final class InProcess implements Coordination {
        @Override
        public void open(String xid, ObjectNode opening) {
            begin(xid);
        }

        @Override
        public JsonNode addStep(Part part, ObjectNode step, boolean staysOpen) {
            ObjectNode added = Json.object().put("branch", numberOf(part, step));
            if (staysOpen) {
                added.putObject("part").put("remaining_ms", LONGEST_PAUSE_MS);
            }
            return added;
        }

        @Override
        public void reportFailure(Part part, ObjectNode step, String why) {
            failures.put(
                    part.xid(),
                    "the work at " + step.path("participant").asText() + " cannot commit: " + why);
        }

        @Override
        public void expect(String name, Object service) {
            services.put(name, (Participants) service);
        }

        @Override
        public void awaitVote(Part part, ObjectNode step, String vote) {
            String name = step.path("participant").asText();
            Rehearsal.Branch branch =
                    branches.computeIfAbsent(services.get(name), Rehearsal::new)
                            .vote(part.xid(), numberOf(part, step), name);
            synchronized (JoiningRehearsal.this) {
                voted.put(step.path("name").asText(), branch);
            }
        }

        @Override
        public void commit(String xid, List<String> receipts, List<Ticket> tickets) {
            JoiningRehearsal.this.commit(xid, tickets);
        }

        @Override
        public Outcome outcomeOf(String xid) {
            return outcomes.getOrDefault(xid, Outcome.UNKNOWN);
        }

        @Override
        public void abort(String xid) {
            JoiningRehearsal.this.abort(xid);
        }
    }
}
