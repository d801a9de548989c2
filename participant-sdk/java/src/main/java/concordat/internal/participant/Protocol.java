package concordat.internal.participant;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Refused;
import concordat.Reply;
import concordat.Transactions.Outcome;
import concordat.TryLater;
import concordat.internal.shared.Call;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Replies;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Optional;

/**
 * A participant's side of the protocol, for work that is prepared or commits in one phase.
 * Thread-safe.
 */
public final class Protocol {
    private static final int LONGEST_VOTE_PAUSE_MS = 64;

    private final Worker worker;
    private final Functions functions;
    private final Reservations reservations;
    private final Metrics metrics;
    private final Entries entries = new Entries();

    public Protocol(Worker worker, Functions functions, Metrics metrics) {
        this.worker = worker;
        this.functions = functions;
        this.reservations = new Reservations(worker, metrics);
        this.metrics = metrics;
    }

    /** Lets a prepare share the statement for its record. Returns null for other calls. */
    Entries.Entry announce(Call call) {
        boolean isShared = call.isPrepare() && functions.reservation(call).isEmpty();
        return isShared && worker.metadata().lack(call).isEmpty() ? entries.announce(call) : null;
    }

    public Reply answer(Call call) throws Exception {
        return answer(call, null);
    }

    /** `entry` is the result of {@link #announce}. */
    Reply answer(Call call, Entries.Entry entry) throws Exception {
        if (call.isVote()) {
            return vote(call);
        } else if (!call.isWork() && !call.isDecision()) {
            return Replies.of(worker.database().serve(call));
        }
        Optional<TryLater> lack = call.isWork() ? worker.metadata().lack(call) : Optional.empty();
        if (lack.isPresent()) {
            return Replies.later(lack.get());
        }
        Optional<String> rejection =
                call.operation().equals("abort")
                        ? worker.database().checkAbort(call)
                        : Optional.empty();
        if (rejection.isPresent()) {
            return Replies.of(rejection.get());
        }
        Optional<Functions.Reserving> reservation = functions.reservation(call);
        if (reservation.isPresent()) {
            return reservations.answer(call, reservation.get());
        } else if (call.isDecision()) {
            return finish(call);
        }
        return call.isPrepare() ? prepare(call, entry) : commitInOnePhase(call);
    }

    /**
     * The request may be preparing at another replica, so only the database can tell when it is
     * done.
     */
    private Reply vote(Call call) throws Exception {
        Reply reply = Replies.of(worker.database().vote(call));
        for (int pause = 1; reply.status() == 503 && pause <= LONGEST_VOTE_PAUSE_MS; pause *= 2) {
            Thread.sleep(pause);
            reply = Replies.of(worker.database().vote(call));
        }
        return reply;
    }

    private Reply prepare(Call call, Entries.Entry entry) throws Exception {
        Dialect database = worker.database();
        WorkTransaction transaction = database.newTransaction();
        Optional<Failure> refusal = transaction.refusal().map(Refused::new).map(Failure::of);
        if (refusal.isPresent()) {
            return Replies.of(database.refuse("prepare", call, refusal.get()));
        }
        boolean isEntered;
        try {
            isEntered = entry != null && entry.enter(database);
        } catch (TryLater unavailable) {
            return Replies.of(database.earlierVote(call).orElseThrow(() -> unavailable));
        }
        if (isEntered || transaction.entersWithClaim()) {
            return workAndPrepare(new Work(call, transaction, !isEntered));
        }
        return enterAndPrepare(call);
    }

    private Reply enterAndPrepare(Call call) throws Exception {
        String known = worker.database().enter(call);
        return known == null
                ? workAndPrepare(new Work(call, worker.database().newTransaction(), false))
                : Replies.of(known);
    }

    private Reply workAndPrepare(Work work) throws Exception {
        Call call = work.call;
        Attempt attempt = worker.run(call, work.transaction, true, work);
        // Only the record compares epochs and payloads, so no vote may come without it.
        if (work.needsRecord && attempt.stage() != Attempt.Stage.CONNECTING) {
            worker.hooks().complete(attempt, Outcome.ABORTED);
            return work.known == null ? enterAndPrepare(call) : Replies.of(work.known);
        }
        if (attempt.failure().isPresent()) {
            Reply reply = worker.answerFailure(attempt);
            return attempt.stage() == Attempt.Stage.CONNECTING
                    ? worker.database().earlierVote(call).map(Replies::of).orElse(reply)
                    : reply;
        } else if (!attempt.hasSucceeded()) {
            return worker.confirm(attempt);
        }
        worker.hooks().keep(attempt, true);
        return worker.database().needsConfirmation()
                ? Replies.of(worker.database().answer("prepare", call))
                : work.withUse(Replies.yes(work.result), "prepared");
    }

    private Reply commitInOnePhase(Call call) throws Exception {
        Work work = new Work(call, worker.database().newTransaction(), false);
        Attempt attempt = worker.run(call, work.transaction, false, work);
        Reply reply;
        if (attempt.failure().isPresent()) {
            reply = worker.answerFailure(attempt);
        } else if (attempt.hasSucceeded()
                && worker.store().reportsFailedCommits()
                && !work.transaction.needsConfirmation()
                && !worker.database().needsConfirmation()) {
            worker.hooks().complete(attempt, Outcome.COMMITTED);
            reply = work.withUse(Replies.committed(work.result), "committed");
        } else {
            reply = worker.confirm(attempt);
        }
        if (reply.status() == 200 && attempt.branch() != null) {
            metrics.countOutcome(attempt.hasSucceeded());
        }
        return reply;
    }

    /** Commits or aborts a prepared transaction, whatever its state. */
    public Reply finish(Call call) throws Exception {
        boolean isPart = worker.ownParts().has(call.key());
        return Replies.of(worker.database().finish(call, isPart, () -> noteEnd(call)));
    }

    private void noteEnd(Call decision) {
        boolean commits = decision.operation().equals("commit");
        metrics.countOutcome(commits);
        worker.ownParts().remove(decision.key());
        worker.hooks().decided(decision, commits);
    }

    /**
     * One failure repeats all commits of a round trip, so only this process's branches share one.
     */
    boolean sharesCommit(Call call) {
        return call.operation().equals("commit")
                && worker.hooks().isPrepared(call)
                && worker.dialects().installed().filter(Dialect::pipelinesCommits).isPresent();
    }

    /** Call {@link #answerSharedCommit} with the result, for each call. */
    boolean commitAll(List<Call> calls) {
        return worker.dialects().installed().orElseThrow().commitAll(calls);
    }

    Reply answerSharedCommit(Call call, boolean areAllCommitted) throws Exception {
        Reply reply = areAllCommitted ? Replies.committed(null) : finish(call);
        if (reply.status() == 200 && worker.hooks().isPrepared(call)) {
            noteEnd(call);
        }
        return reply;
    }

    /** The work of a branch between its claim and its ending. */
    private final class Work implements Attempt.Steps {
        private final Call call;
        private final WorkTransaction transaction;
        private String result; // JSON
        private JsonNode claimed;
        private boolean needsRecord; // until a record lets the work begin
        private String known; // the answer of that record, or null

        Work(Call call, WorkTransaction transaction, boolean needsRecord) {
            this.needsRecord = needsRecord;
            this.call = call;
            this.transaction = transaction;
        }

        @Override
        public boolean claim(Connection connection) throws SQLException {
            claimed = needsRecord ? enterAndClaim(connection) : transaction.claim(connection, call);
            if (claimed != null && claimed.has("refusal")) {
                throw new Refused(claimed.get("refusal").asText());
            } else if (claimed != null) {
                worker.metadata().apply(connection, call);
            }
            return claimed != null;
        }

        private JsonNode enterAndClaim(Connection connection) throws SQLException {
            Optional<WorkTransaction.Entered> entered = transaction.enterAndClaim(connection, call);
            known = entered.map(WorkTransaction.Entered::answer).orElse(null);
            needsRecord = entered.isEmpty() || known != null;
            return needsRecord ? null : entered.get().claim();
        }

        /** Adds the use that is stored with the work. */
        Reply withUse(Reply reply, String state) {
            if (!claimed.hasNonNull("use")) {
                return reply;
            }
            String members = reply.body().substring(0, reply.body().length() - 1);
            String more = ", \"use\": " + claimed.get("use") + ", \"state\": \"" + state + "\"}";
            return new Reply(reply.status(), members + more);
        }

        @Override
        public void work(Connection guarded) throws Exception {
            result = worker.resultOf(call, functions.run(guarded, call));
        }

        @Override
        public void beforeEnd(Connection connection) throws Exception {
            if (call.isPrepare() && result != null) {
                transaction.keepResult(connection, call, result);
            }
        }

        @Override
        public void end(Connection connection) throws SQLException {
            if (call.isPrepare()) {
                transaction.prepare(connection);
            } else {
                transaction.leave(
                        connection,
                        call,
                        call.isUndo() ? call.payload().path("branch").asInt() : null,
                        result);
            }
        }
    }
}
