package concordat.internal.client;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.OutcomeUnknown;
import concordat.TransactionException;
import concordat.TransactionState;
import concordat.Transactions.Outcome;
import concordat.internal.client.Exchange.Message;
import concordat.internal.events.Outages;
import concordat.internal.shared.Ids;
import concordat.internal.shared.Json;
import concordat.internal.shared.Log;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;
import concordat.internal.shared.PartFailure.Code;
import concordat.internal.shared.Requests.Response;
import concordat.internal.shared.Ticket;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * The requests of joined transactions to the coordinators. `owners` gives an xid's group.
 * Thread-safe.
 */
public record RemoteCoordination(Function<String, Exchange.Group> owners, Supplier<String> xids)
        implements Coordination {
    /**
     * A part holds a connection and row locks while it asks, and its caller waits. An election fits
     * into this time.
     */
    private static final Duration LONGEST_SILENCE = Duration.ofSeconds(15);

    private static final Duration LONGEST_ABORT = Duration.ofSeconds(3);

    /** A leader aborts when the owner of a closed part has been silent for 5 s. */
    private static final Duration LONGEST_POLL = Duration.ofSeconds(4);

    private static final String STAY_OPEN = "carry-vote, stay-open";

    public static Coordination of(Exchange.Group group) {
        if (group.nodes().isEmpty()) {
            throw new IllegalStateException(
                    "joined transactions need the URLs of the coordinators: set coordinators");
        }
        return new RemoteCoordination(xid -> group, Ids::orderedXid);
    }

    @Override
    public String newXid() {
        return xids.get();
    }

    @Override
    public void open(String xid, ObjectNode opening) {
        String body = opening.put("joined", true).toString();
        Response response;
        try {
            response =
                    owners.apply(xid)
                            .exchange()
                            .request(new Message("PUT", xid, "", body, 0), Exchange::isAccepted);
        } catch (TransactionException e) {
            throw Outages.mark(owners.apply(xid).exceptions().notBegun().apply(xid, e.reason()));
        }
        if (response.status() != 201) {
            throw Outages.markBy(
                    response,
                    owners.apply(xid).exceptions().notBegun().apply(xid, response.detail()));
        }
    }

    @Override
    public boolean hasNodes() {
        return true;
    }

    @Override
    public JsonNode addStep(Part part, ObjectNode step, boolean staysOpen) {
        return sendStep(part, step, 0, staysOpen ? STAY_OPEN : "carry-vote").body();
    }

    @Override
    public Optional<JsonNode> pollStep(Part part, ObjectNode step, Duration limit) {
        String path = "/v1/transactions/" + part.xid() + "/steps";
        Message poll = new Message("POST", part.xid(), path, step.toString(), 2, LONGEST_POLL);
        try {
            Response response = send(part, poll, STAY_OPEN, limit);
            return Optional.of(response.isRejection() ? Json.object() : response.body());
        } catch (TransactionException noAnswer) {
            return Optional.empty();
        }
    }

    @Override
    public void reportFailure(Part part, ObjectNode step, String why) {
        String body = step.deepCopy().put("failure", why).toString();
        try {
            send(
                    part,
                    new Message("POST", part.xid(), "/steps", body, 0),
                    STAY_OPEN,
                    LONGEST_ABORT);
        } catch (TransactionException e) { // the leader notices that the owner is silent
            Log.LOG.log(Level.DEBUG, part.xid() + ": no node has heard of the failure", e);
        }
    }

    private Response send(Part part, Message step, String preference, Duration limit) {
        return owners.apply(part.xid())
                .within(limit)
                .exchange()
                .tracing(part.trace())
                .preferring(preference)
                .request(step, answer -> answer.body().has("branch"));
    }

    @Override
    public void awaitVote(Part part, ObjectNode step, String vote) {
        Response response;
        do {
            response = sendStep(part, step, 2, vote);
        } while (response.status() == 202);
        String phase = response.body().path("phase").asText();
        if (!phase.equals("prepared")) {
            throw new PartFailure(
                    Code.TRANSACTION_CLOSED,
                    "the step was not prepared: "
                            + response.body().path("last_error").asText(phase));
        }
    }

    private Response sendStep(Part part, ObjectNode step, int waitSeconds, String preference) {
        Response response;
        try {
            Message message =
                    new Message("POST", part.xid(), "/steps", step.toString(), waitSeconds);
            response = send(part, message, preference, LONGEST_SILENCE);
        } catch (TransactionException e) {
            throw new PartFailure(
                    Code.UNAVAILABLE, "no coordinator has taken the step: " + e.reason());
        }
        if (response.isRejection()) {
            boolean isPaused = response.code().equals("participant-paused");
            boolean isClosed = response.status() == 404 || (response.status() == 409 && !isPaused);
            throw new PartFailure(
                    isClosed ? Code.TRANSACTION_CLOSED : Code.UNAVAILABLE,
                    response.detail(),
                    null,
                    Outages.showsOutage(response));
        }
        return response;
    }

    @Override
    public void commit(String xid, List<String> receipts, List<Ticket> tickets) {
        Exchange.Group group = owners.apply(xid);
        Decisions.checkCommitted(group, xid, Decisions.commit(group, xid, receipts, tickets));
    }

    @Override
    public Outcome outcomeOf(String xid) {
        Exchange.Group group = owners.apply(xid);
        Message inquiry = new Message("GET", xid, "/v1/inquiry/" + xid, null, 0, LONGEST_POLL);
        Response response = group.exchange().request(inquiry, answer -> true);
        if (response.isRejection()) {
            throw Decisions.unknown(group, xid, response.detail());
        }
        TransactionState state = new TransactionState(xid, response.body());
        return state.committed()
                ? Outcome.COMMITTED
                : state.aborted() ? Outcome.ABORTED : Outcome.UNKNOWN;
    }

    @Override
    public void abort(String xid) {
        boolean wasInterrupted = Thread.interrupted();
        try {
            Decisions.abort(owners.apply(xid).within(LONGEST_ABORT), xid);
        } catch (OutcomeUnknown e) {
            Log.LOG.log(
                    Level.WARNING,
                    xid + ": the abort got no answer, so rows may stay locked until the timeout");
        } finally {
            if (wasInterrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
