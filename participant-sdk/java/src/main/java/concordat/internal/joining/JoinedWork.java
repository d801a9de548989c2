package concordat.internal.joining;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Events;
import concordat.OutcomeUnknown;
import concordat.TransactionException;
import concordat.Transactions;
import concordat.Transactions.Outcome;
import concordat.internal.client.Coordination;
import concordat.internal.inner.InnerTransactions;
import concordat.internal.inner.Routing;
import concordat.internal.participant.Attempt;
import concordat.internal.participant.WorkTransaction;
import concordat.internal.participant.Worker;
import concordat.internal.shared.Doubts.Kind;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;
import concordat.internal.shared.PartFailure.Code;
import concordat.internal.shared.Scopes;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;

/**
 * The database transaction of one part: it joins, works, adds the step and prepares.
 * docs/internals/joining.md has the order.
 */
final class JoinedWork implements Attempt.Steps {
    private final Worker worker;
    private final Coordination coordinators;
    private final Voter voter;
    private final Part part;
    private final boolean isCaller;
    private final Events.Effect work;
    private final WorkTransaction transaction;
    private final Attempt attempt;
    private Scopes.Scope outer;
    private Throwable thrownByWork;
    private ObjectNode step; // null if the work needs none
    private JsonNode added; // the answer to the step
    private boolean isPrepared;
    private Runnable commitInSession; // or null
    private boolean isCommitted;

    JoinedWork(
            Worker worker,
            WorkTransaction transaction,
            Coordination coordinators,
            Voter voter,
            Part part,
            Events.Effect work,
            boolean isCaller) {
        this.voter = voter;
        this.isCaller = isCaller;
        this.worker = worker;
        this.coordinators = coordinators;
        this.part = part;
        this.work = work;
        this.transaction = transaction;
        this.attempt = worker.newAttempt(part.asCall(), transaction, part.doubts());
    }

    /**
     * Runs and prepares the work, and gives the connection back. It throws the work's own
     * exception, or {@link PartFailure}.
     */
    void prepare() throws Exception {
        attempt.run(worker.store(), true, this);
        settle(attempt.hasSucceeded());
    }

    /**
     * Runs a caller's work in a session that outlives it. Such a session keeps its connection
     * anyway. So the framework's transaction, which is empty after the prepare, stays open during
     * `commit`, and then ends with the same outcome.
     */
    void commitIn(Transactions session, Runnable commit) throws Exception {
        commitInSession = commit;
        attempt.run(session, false, this);
        settle(isCommitted);
    }

    /** Waits until the coordinators have the vote, and adds the receipt. */
    void awaitVote() {
        if (step != null) {
            String vote = voter.vote(part.xid(), attempt.call().branch(), added.path("prepare"));
            coordinators.awaitVote(part, step, vote);
            part.addReceipts(List.of(step.path("name").asText()));
        }
    }

    @Override
    public boolean claim(Connection connection) throws SQLException {
        JsonNode opened = transaction.join(connection, attempt.call(), part.access());
        if (opened != null && opened.path("misses_write").asBoolean()) {
            part.doubts()
                    .note(
                            Kind.UNSEEN_WRITE,
                            "an independent request of this transaction has written, and this request cannot see its rows: read before that request, or in it");
            part.doubts().check();
        }
        return opened != null;
    }

    @Override
    public void start(InnerTransactions inners) throws SQLException {
        inners.start(
                isCaller ? InnerTransactions.Owner.CALLER : InnerTransactions.Owner.ENDPOINT,
                part.level());
    }

    @Override
    public void work(Connection guarded) throws Exception {
        part.setConnection(guarded);
        outer = Scopes.enter(part);
        try {
            work.run(guarded);
        } catch (Throwable thrown) {
            thrownByWork = thrown;
            throw thrown;
        }
    }

    @Override
    public void afterWork() {
        part.end();
        Scopes.enter(outer);
    }

    @Override
    public void end(Connection connection) throws SQLException {
        part.checkCalls();
        if (transaction.leaveJoined(connection, part, attempt.inners(), attempt.hasHooks())) {
            prepareStep(connection);
        } else {
            transaction.abandon(connection);
        }
        if (commitInSession != null) {
            connection.rollback(); // a part without a step still has its guard and its lock
            awaitVote();
            commitInSession.run();
            isCommitted = true;
        }
    }

    private void prepareStep(Connection connection) throws SQLException {
        if (attempt.routing().hidesWork()) {
            throw Routing.refusal();
        }
        step = part.newStep();
        added = coordinators.addStep(part, step);
        attempt.setNumber(added.path("branch").asInt());
        if (!transaction.prepareJoined(connection, attempt.call())) {
            throw new PartFailure(Code.TRANSACTION_CLOSED, "the transaction is aborted");
        }
        isPrepared = true;
        part.noteStep();
        if (coordinators.hasNodes()) {
            worker.ownParts().add(attempt.call());
        }
    }

    /**
     * A part that fails gives no receipt. So it aborts, even if a lost connection has left it
     * prepared.
     */
    private void settle(boolean hasSucceeded) throws Exception {
        Throwable thrown = attempt.failure().map(Failure::thrown).orElse(null);
        if (isPrepared && (commitInSession == null || thrown instanceof OutcomeUnknown)) {
            worker.hooks().keep(attempt, true);
        } else {
            worker.hooks().complete(attempt, hasSucceeded ? Outcome.COMMITTED : Outcome.ABORTED);
        }
        if (hasSucceeded) {
            return;
        }
        if (thrown == null) {
            throw PartFailure.alreadyJoined(attempt.call().participant());
        } else if (thrown == thrownByWork
                || thrown instanceof PartFailure
                || thrown instanceof Declined
                || isVerdict(thrown)) {
            throw Failure.<Exception>rethrow(thrown);
        }
        boolean isUnavailable = attempt.later().isPresent() || attempt.hasUnknownEffect();
        throw new PartFailure(
                isUnavailable ? Code.UNAVAILABLE : Code.PART_FAILED,
                Failure.of(thrown).reason(),
                thrown);
    }

    private boolean isVerdict(Throwable thrown) {
        return thrown instanceof TransactionException verdict && verdict.xid().equals(part.xid());
    }
}
