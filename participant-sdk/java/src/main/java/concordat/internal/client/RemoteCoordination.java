package concordat.internal.client;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.OutcomeUnknown;
import concordat.TransactionException;
import concordat.internal.client.Exchange.Message;
import concordat.internal.shared.Ids;
import concordat.internal.shared.Log;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;
import concordat.internal.shared.PartFailure.Code;
import concordat.internal.shared.Requests.Response;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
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

    public static Coordination of(Exchange.Group group) {
        if (group.nodes().isEmpty()) {
            throw new IllegalStateException(
                    "joined transactions need the URLs of the coordinators: set coordinators");
        }
        return new RemoteCoordination(xid -> group, Ids::randomId);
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
            throw owners.apply(xid).exceptions().notBegun().apply(xid, e.reason());
        }
        if (response.status() != 201) {
            String hint =
                    response.status() == 400
                            ? " (joined transactions need coordinators of version 0.5.0)"
                            : "";
            throw owners.apply(xid).exceptions().notBegun().apply(xid, response.detail() + hint);
        }
    }

    @Override
    public boolean hasNodes() {
        return true;
    }

    @Override
    public JsonNode addStep(Part part, ObjectNode step) {
        return sendStep(part, step, 0, "carry-vote").body();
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
            response =
                    owners.apply(part.xid())
                            .within(LONGEST_SILENCE)
                            .exchange()
                            .tracing(part.trace())
                            .preferring(preference)
                            .request(
                                    new Message(
                                            "POST",
                                            part.xid(),
                                            "/steps",
                                            step.toString(),
                                            waitSeconds),
                                    answer -> answer.body().has("branch"));
        } catch (TransactionException e) {
            throw new PartFailure(
                    Code.UNAVAILABLE, "no coordinator has taken the step: " + e.reason());
        }
        if (response.isRejection()) {
            boolean isPaused = response.code().equals("participant-paused");
            boolean isClosed = response.status() == 404 || (response.status() == 409 && !isPaused);
            throw new PartFailure(
                    isClosed ? Code.TRANSACTION_CLOSED : Code.UNAVAILABLE, response.detail());
        }
        return response;
    }

    @Override
    public void commit(String xid, List<String> receipts) {
        Decisions.checkCommitted(
                owners.apply(xid), xid, Decisions.commit(owners.apply(xid), xid, receipts));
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
