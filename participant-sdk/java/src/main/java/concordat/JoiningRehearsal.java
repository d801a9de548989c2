package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.internal.client.Coordination;
import concordat.internal.shared.Ids;
import concordat.internal.shared.Json;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

/**
 * Plays the coordinators of joined transactions in a test. Until it is closed, the service's
 * callers and endpoints send them no request. The work runs in the service's own database, and each
 * decision returns after the hooks have run. Thread-safe.
 */
public final class JoiningRehearsal implements AutoCloseable {
    private final Joining joining;
    private final Rehearsal branches;
    private final Coordination original;

    /** The names of each open transaction's steps, in the order of their branches. */
    private final Map<String, List<String>> steps = new HashMap<>();

    private final Map<String, Rehearsal.Branch> voted = new HashMap<>();

    /** Takes the place of the service's coordinators. */
    public JoiningRehearsal(Joining joining) {
        this.joining = joining;
        this.branches = new Rehearsal(joining.participants());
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
     * Commits what the endpoints have prepared.
     *
     * @throws IllegalStateException the transaction is not open, or the database has failed
     */
    public void commit(String xid) {
        end(xid).orElseThrow(() -> new IllegalStateException(xid + " is not open"))
                .forEach(Rehearsal.Branch::commit);
    }

    /** Aborts the transaction if it is open. */
    public void abort(String xid) {
        end(xid).orElse(List.of()).forEach(Rehearsal.Branch::abort);
    }

    /** Aborts what is still prepared, and gives the service its coordinators back. */
    @Override
    public void close() {
        joining.coordinateBy(original);
        if (joining.participants() != null) {
            branches.close();
        }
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
        public JsonNode addStep(Part part, ObjectNode step) {
            return Json.object().put("branch", numberOf(part, step));
        }

        @Override
        public void awaitVote(Part part, ObjectNode step, String vote) {
            Rehearsal.Branch branch =
                    branches.vote(
                            part.xid(), numberOf(part, step), step.path("participant").asText());
            synchronized (JoiningRehearsal.this) {
                voted.put(step.path("name").asText(), branch);
            }
        }

        @Override
        public void commit(String xid, List<String> receipts) {
            JoiningRehearsal.this.commit(xid);
        }

        @Override
        public void abort(String xid) {
            JoiningRehearsal.this.abort(xid);
        }
    }
}
