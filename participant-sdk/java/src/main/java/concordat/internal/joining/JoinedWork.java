package concordat.internal.joining;

import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Events;
import concordat.OutcomeUnknown;
import concordat.TransactionException;
import concordat.Transactions;
import concordat.Transactions.Outcome;
import concordat.internal.client.Coordination;
import concordat.internal.participant.Attempt;
import concordat.internal.participant.WorkTransaction;
import concordat.internal.participant.Worker;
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
    private final Part part;
    private final Events.Effect work;
    private final WorkTransaction transaction;
    private final Attempt attempt;
    private Scopes.Scope outer;
    private Throwable thrownByWork;
    private ObjectNode step; // null if the work needs none
    private boolean isPrepared;
    private Runnable commitInSession; // or null
    private boolean isCommitted;

    JoinedWork(
            Worker worker,
            WorkTransaction transaction,
            Coordination coordinators,
            Part part,
            Events.Effect work) {
        this.worker = worker;
        this.coordinators = coordinators;
        this.part = part;
        this.work = work;
        this.transaction = transaction;
        this.attempt = worker.newAttempt(part.asCall(), transaction);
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
            coordinators.awaitVote(part, step);
            part.addReceipts(List.of(step.path("name").asText()));
        }
    }

    @Override
    public boolean claim(Connection connection) throws SQLException {
        return transaction.join(connection, attempt.call(), part.access());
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
        if (transaction.leaveJoined(connection, part, attempt.hasHooks())) {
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
        step = part.newStep();
        attempt.setNumber(coordinators.addStep(part, step));
        if (!transaction.prepareJoined(connection, attempt.call())) {
            throw new PartFailure(Code.TRANSACTION_CLOSED, "the transaction is aborted");
        }
        isPrepared = true;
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
            throw new PartFailure(
                    Code.ALREADY_JOINED,
                    attempt.call().participant()
                            + " already takes part in this transaction: "
                            + "write in one request, or declare the endpoint independent");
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
