package concordat.internal.client;

import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Committed;
import concordat.TransactionState;
import concordat.internal.client.Exchange.Message;
import concordat.internal.shared.Requests.Response;

import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;

/**
 * Carries one submission to its result: it waits as long as the submission asks, and runs it again
 * after conflicts.
 */
public final class Submitter {
    /** A submission as JSON. `waitFor` is null for the default. */
    public record Encoded(
            String xid,
            ObjectNode members,
            String waitFor,
            int conflictRetries,
            Duration extraTime) {
        public Encoded waitingFor(String event) {
            return new Encoded(xid, members, event, conflictRetries, extraTime);
        }

        public String xidOfRun(int run) {
            return run == 1 ? xid : xid + "." + run;
        }
    }

    private static final String TAKEN =
            " belongs to another request: look at it. If it is an earlier attempt at this work, take its outcome. Otherwise submit the work under a new xid";

    private final Exchange exchange;
    private final Encoded submission;
    private boolean reservesRuns;

    public Submitter(Exchange exchange, Encoded submission) {
        this.exchange = exchange;
        this.submission = submission;
    }

    /** Returns when a node has accepted the first run. */
    public CompletableFuture<Response> begin() {
        return exchange.repeat(message(1, 2), response -> isAccepted(1, response));
    }

    public CompletableFuture<Committed> submit(boolean reservesXids) {
        reservesRuns = reservesXids;
        return reservesRuns
                ? run(1).exceptionallyCompose(e -> Runs.explain(exchange, submission.xid, e))
                : run(1);
    }

    /** A further run names the first xid, so it never equals an unrelated submission. */
    private Message message(int run, int waitSeconds) {
        ObjectNode body = submission.members.deepCopy();
        body.put("wait_for", Objects.requireNonNullElse(submission.waitFor, "completion"));
        if (run > 1) {
            ObjectNode metadata =
                    body.get("metadata") instanceof ObjectNode own
                            ? own
                            : body.putObject("metadata");
            metadata.put("concordat.first_xid", submission.xid);
        }
        return new Message("PUT", submission.xidOfRun(run), "", body.toString(), waitSeconds);
    }

    /** A taken xid that looks like that of a further run may belong to this very work. */
    private boolean isAccepted(int run, Response response) {
        String xid = submission.xidOfRun(run);
        if (response.code().equals("xid-reused") && Runs.isReserved(xid)) {
            // Runs.explain() asks whether an abort has it.
            throw exchange.exceptions()
                    .outcomeUnknown()
                    .apply(reservesRuns ? xid : submission.xid, xid + TAKEN);
        }
        return Exchange.isAccepted(response);
    }

    private boolean isDecided(int run, Response response) {
        return isAccepted(run, response)
                && ("begun".equals(submission.waitFor) || stateOf(run, response).decided());
    }

    private TransactionState stateOf(int run, Response response) {
        return new TransactionState(submission.xidOfRun(run), response.body());
    }

    private CompletableFuture<Committed> run(int run) {
        return exchange.repeat(message(run, 2), response -> isDecided(run, response))
                .thenCompose(response -> awaitCompletion(run, stateOf(run, response)))
                .thenCompose(state ->
                        state.aborted()
                                ? afterAbort(run, state)
                                : CompletableFuture.completedFuture(
                                        new Committed(
                                                state.xid(), state.results(), state.answer())));
    }

    /** No failure after the decision hides it. */
    private CompletableFuture<TransactionState> awaitCompletion(int run, TransactionState decided) {
        Predicate<Response> isComplete =
                response -> Exchange.isAccepted(response) && stateOf(run, response).completed();
        CompletableFuture<Response> later;
        if (!decided.completed() && "completion".equals(submission.waitFor)) {
            later = exchange.repeat(message(run, 2), isComplete);
        } else if (!decided.completed()
                && decided.committed()
                && submission.waitFor == null
                && exchange.hasTime()) {
            later = exchange.send(message(run, 1));
        } else {
            return CompletableFuture.completedFuture(decided);
        }
        return later.handle((response, thrown) ->
                thrown == null && isComplete.test(response) ? stateOf(run, response) : decided);
    }

    private CompletableFuture<Committed> afterAbort(int run, TransactionState state) {
        CompletableFuture<Committed> aborted =
                CompletableFuture.failedFuture(exchange.exceptions().aborted().apply(state));
        if (run > submission.conflictRetries) {
            return aborted;
        }
        exchange.mayHaveBegun(true); // another call with the same xid may do the next run
        if (state.conflict()) {
            return exchange.backoff(run + 1).thenCompose(none -> run(run + 1));
        } else if (!Runs.isReasonForgotten(state)) {
            return aborted;
        }
        // The group remembers only the abort. If that was a conflict, the next run has taken place.
        return States.status(exchange, submission.xidOfRun(run + 1))
                .thenCompose(next -> next.isPresent() ? run(run + 1) : aborted);
    }
}
