package concordat.internal.participant;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Reply;
import concordat.Transactions.Outcome;
import concordat.TryLater;
import concordat.internal.shared.Call;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;
import concordat.internal.shared.Log;
import concordat.internal.shared.Replies;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;

/**
 * A participant's side of the protocol for reservations, whose three functions each commit at once.
 * Thread-safe.
 */
record Reservations(Worker worker, Metrics metrics) {
    private static final Duration AFTER_FAILURE = Duration.ofSeconds(1);

    Reply answer(Call call, Functions.Reserving functions) throws Exception {
        if (call.isDecision()) {
            return finish(call, functions);
        }
        Reply vote = reserve(call.as("prepare"), functions);
        if (call.isPrepare() || vote.status() != 200) {
            return vote;
        }
        try {
            if (!Replies.isAborted(vote)) {
                finish(call.as("commit"), functions);
            }
            return Replies.of(worker.database().answer(call.operation(), call));
        } catch (TryLater e) { // 503 would say that nothing was done
            return Replies.refusal(500, e.getMessage());
        }
    }

    private Reply reserve(Call call, Functions.Reserving functions) throws Exception {
        String known = worker.database().enterReservation(call, functions.releaseWhenBegun());
        Reply vote;
        if (known == null) {
            Attempt attempt = run(call, functions);
            vote =
                    attempt.failure().isPresent()
                            ? worker.answerFailure(attempt)
                            : worker.confirm(attempt);
        } else {
            vote = Replies.of(known);
        }
        if (Replies.isAborted(vote) && functions.releaseWhenBegun()) {
            finish(call.as("abort"), functions); // recovery repeats a release that fails
        }
        return vote;
    }

    /** Confirms or releases. The outcome is decided, so a failure can only put the function off. */
    private Reply finish(Call call, Functions.Reserving functions) throws Exception {
        Attempt attempt = run(call, functions);
        if (attempt.failure().isEmpty()) {
            if (attempt.hasSucceeded()) {
                metrics.countOutcome(call.operation().equals("commit"));
            }
            return worker.confirm(attempt);
        }
        Failure failure = attempt.failure().get();
        worker.hooks()
                .complete(attempt, attempt.hasUnknownEffect() ? Outcome.UNKNOWN : Outcome.ABORTED);
        Log.LOG.log(
                Level.WARNING,
                call.operation() + " of " + call.key() + " will be repeated: " + failure.reason(),
                attempt.later().isEmpty() ? failure.thrown() : null);
        return Replies.later(
                attempt.later().orElseGet(() -> new TryLater(AFTER_FAILURE, failure.reason())));
    }

    private Attempt run(Call call, Functions.Reserving functions) throws Exception {
        WorkTransaction transaction = worker.database().newTransaction();
        return worker.run(call, transaction, false, new Function(call, transaction, functions));
    }

    /** One of the three functions between its claim and its ending. */
    private final class Function implements Attempt.Steps {
        private final Call call;
        private final WorkTransaction transaction;
        private final Functions.Action action;
        private JsonNode claim;
        private String result; // JSON

        Function(Call call, WorkTransaction transaction, Functions.Reserving functions) {
            this.call = call;
            this.transaction = transaction;
            this.action = functions.actions().get(call.operation());
        }

        @Override
        public boolean claim(Connection connection) throws SQLException {
            claim = transaction.claimReservation(connection, call);
            if (claim == null) {
                return false;
            } else if (call.isDecision()) {
                worker.metadata().restore(call, claim);
            }
            worker.metadata().apply(connection, call);
            return true;
        }

        @Override
        public void work(Connection guarded) throws Exception {
            if (call.isPrepare()) {
                result = worker.resultOf(call, action.run(guarded, call.payload(), null));
            } else {
                action.run(guarded, Json.parse(claim.path("payload").asText()), null);
            }
        }

        @Override
        public void end(Connection connection) throws SQLException {
            transaction.leaveReservation(connection, call, result);
        }
    }
}
