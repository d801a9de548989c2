package concordat.internal.participant;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Branch;
import concordat.Events;
import concordat.PayloadCodec;
import concordat.Refused;
import concordat.Reply;
import concordat.Transactions;
import concordat.Transactions.Outcome;
import concordat.TryLater;
import concordat.internal.inner.InnerTransactions;
import concordat.internal.inner.Routing;
import concordat.internal.shared.Call;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;
import concordat.internal.shared.Log;
import concordat.internal.shared.Part;
import concordat.internal.shared.Replies;
import concordat.internal.shared.Scopes;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.util.Optional;

/**
 * Runs functions of the application in transactions, and turns their failures into answers.
 * Thread-safe.
 */
public record Worker(
        Dialects dialects,
        Transactions store,
        Hooks hooks,
        Events events,
        PayloadCodec codec,
        Doubts doubts,
        Routing.Router router,
        OwnParts ownParts,
        Metadata metadata,
        NewBranch newBranch) {
    /** The constructor of {@link Branch}, which is not public. */
    public interface NewBranch {
        Branch create(Call call, Worker worker, Connection connection, BranchState state);
    }

    public Dialect database() throws Exception {
        return dialects.connect();
    }

    /** Does what {@link Branch#fence} says, in the transaction of the connection. */
    public void fence(Connection connection, String lock, long token) {
        try {
            if (connection.getAutoCommit()) {
                throw new Failure.Explained(
                        "a fence needs a transaction, but its connection has autocommit");
            }
            database().fence(connection, lock, token);
        } catch (Exception e) {
            Failure failure = Failure.of(e);
            throw failure.state().equals("LK409")
                    ? new Refused(failure.reason())
                    : new IllegalStateException(failure.reason(), e);
        }
        InnerTransactions.of(connection)
                .ifPresent(inners -> {
                    inners.noteLock();
                    if (Scopes.current() instanceof Part part) {
                        part.addFence(lock, token);
                    }
                });
    }

    public Attempt newAttempt(Call call, WorkTransaction transaction, Doubts ofWork) {
        return newAttempt(call, transaction, ofWork, new Routing(router));
    }

    public Attempt newAttempt(
            Call call, WorkTransaction transaction, Doubts ofWork, Routing routing) {
        return new Attempt(
                call,
                transaction,
                ofWork,
                routing,
                (connection, state) -> newBranch.create(call, this, connection, state));
    }

    Attempt run(Call call, WorkTransaction transaction, boolean isPrepared, Attempt.Steps steps) {
        Attempt attempt = newAttempt(call, transaction, doubts.ofNewWork());
        attempt.run(store, isPrepared || transaction.commitsItself(), steps);
        return attempt;
    }

    /** Returns the JSON of what a function has returned, or null if the call needs none. */
    String resultOf(Call call, Object value) {
        if (value == null) {
            return call.wantsResult() ? "null" : null;
        }
        return call.wantsResult() || !call.isPrepare() ? Json.write(codec, value) : null;
    }

    /** Returns a copy of the call with the code and the details, as the SQL takes them. */
    private Call withCode(Call call, Refused refusal) {
        ObjectNode body = call.body().deepCopy();
        if (!refusal.code().isEmpty()) {
            body.put("code", refusal.code().replace("\0", "")); // PostgreSQL cannot read that
        }
        try {
            JsonNode details = refusal.details(codec);
            if (!details.isMissingNode()) {
                body.put("details", details.toString());
            }
        } catch (RuntimeException e) { // its message may quote the details
            Log.LOG.log(
                    Level.WARNING,
                    call.key() + ": the refusal's details cannot be written as JSON");
        }
        return new Call(
                call.operation(), call.xid(), call.branch(), body, call.payload(), call.headers());
    }

    /** Answers a prepare or a commit in one phase whose attempt has failed, and runs the hooks. */
    Reply answerFailure(Attempt attempt) throws Exception {
        Call call = attempt.call();
        Failure failure = attempt.failure().orElseThrow();
        if (attempt.hasUnknownEffect()) {
            // A cancelled wait for the standby proves that this very attempt has ended the work.
            hooks.keep(attempt, failure.state().equals(Failure.UNKNOWN_COMPLETION));
            Log.LOG.log(
                    Level.ERROR,
                    call.key() + ": the effect of the work is unknown: " + failure.reason());
            return Replies.refusal(500, failure.reason());
        }
        Outcome outcome =
                attempt.stage() == Attempt.Stage.ENDED ? Outcome.UNKNOWN : Outcome.ABORTED;
        try {
            Optional<TryLater> later = attempt.later();
            log(attempt, failure, later.isEmpty());
            if (later.isPresent()) {
                return Replies.later(later.get());
            }
            Call told = failure.find(Refused.class).map(one -> withCode(call, one)).orElse(call);
            Reply reply = Replies.of(database().refuse(call.operation(), told, failure));
            outcome = Replies.isAborted(reply) ? Outcome.ABORTED : outcome;
            return reply;
        } finally {
            hooks.complete(attempt, outcome);
        }
    }

    private static void log(Attempt attempt, Failure failure, boolean isRefused) {
        if (!failure.isDeliberate() && !attempt.doubts().hasNoted()) {
            Log.LOG.log(
                    Level.WARNING,
                    attempt.call().key() + ": " + failure.reason(),
                    isRefused && !failure.isConflict() ? failure.thrown() : null);
        }
    }

    /** Answers an attempt that has not failed from what the database knows, and runs the hooks. */
    Reply confirm(Attempt attempt) throws Exception {
        Outcome outcome = attempt.hasSucceeded() ? Outcome.UNKNOWN : Outcome.ABORTED;
        try {
            Reply reply = Replies.of(database().answer(attempt.call().operation(), attempt.call()));
            boolean isDone =
                    reply.status() == 200
                            && Replies.isAborted(reply)
                                    == attempt.call().operation().equals("abort");
            if (attempt.hasSucceeded() && isDone) {
                outcome = Outcome.COMMITTED;
            }
            return reply;
        } finally {
            hooks.complete(
                    attempt,
                    attempt.hasSucceeded()
                                    && (attempt.hasCommitted() || store.reportsFailedCommits())
                            ? Outcome.COMMITTED
                            : outcome);
        }
    }
}
