package concordat.internal.joining;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Transactions.Outcome;
import concordat.internal.adapters.Pools;
import concordat.internal.adapters.Routers;
import concordat.internal.client.Coordination;
import concordat.internal.inner.InnerTransactions;
import concordat.internal.inner.Routing;
import concordat.internal.participant.Attempt;
import concordat.internal.participant.Database;
import concordat.internal.participant.Hooks;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;
import concordat.internal.shared.Log;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;
import concordat.internal.shared.PartFailure.Code;
import concordat.internal.shared.Requests;
import concordat.internal.shared.Ticket;

import java.lang.System.Logger.Level;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;

import javax.sql.DataSource;

/**
 * A part between its first request and its prepare, by the rules of docs/internals/open-parts.md.
 * Thread-safe: the connection belongs to the request that has the turn, and otherwise to the thread
 * that ends the part.
 */
final class OpenPart {
    /** The poll notices after this time that the part has ended, even if no node answers. */
    private static final Duration LONGEST_POLL = Duration.ofSeconds(15);

    private static final String FILTER_MISSES_WRITE =
            "a filter would read on its own connection, and miss this transaction's writes: use READ COMMITTED and read before any write, lock or setting, or read in TransactionContext.runOutside()";

    private enum State {
        RUNNING,
        /** The request that is running rolls the part back when it ends. */
        DOOMED,
        IDLE,
        ENDED
    }

    /** Keeps the open parts of a service. */
    interface Registry {
        void add(OpenPart part);

        void remove(OpenPart part);

        Ticket sign(String xid, String id, int count);
    }

    /** The service that has the part. */
    record Owner(String name, JoinedStore store, Registry openParts, Coordination coordinators) {}

    private final Owner member;
    private final Part origin;
    private final ObjectNode step;
    private final Seat seat;
    private final Attempt first; // it collects the hooks of all requests
    private volatile long deadline;
    private InnerTransactions latest;
    private State state = State.RUNNING;
    private int count = 1;

    /** The first request has the turn. `added` is the answer to its step. */
    OpenPart(Owner member, Part origin, ObjectNode step, JsonNode added, Seat seat, Attempt first) {
        this.member = member;
        this.origin = origin;
        this.step = step;
        this.seat = seat;
        this.first = first;
        noteDeadline(added.path("part"));
        seat.keep();
        member.openParts().add(this);
    }

    static PartFailure lost(String service) {
        return new PartFailure(
                Code.PART_LOST,
                "the earlier work of this transaction at "
                        + service
                        + " has ended, or is not in this process");
    }

    String id() {
        return step.path("name").asText();
    }

    String xid() {
        return origin.xid();
    }

    Seat seat() {
        return seat;
    }

    Routing routing() {
        return first.routing();
    }

    InnerTransactions latest() {
        return latest;
    }

    boolean isRehearsed() {
        return !member.coordinators().hasNodes();
    }

    synchronized int count() {
        return count;
    }

    Duration remaining() {
        return Duration.ofNanos(Math.max(0, deadline - System.nanoTime()));
    }

    private void noteDeadline(JsonNode part) {
        deadline =
                System.nanoTime() + Duration.ofMillis(part.path("remaining_ms").asLong()).toNanos();
    }

    synchronized void takeTurn(int shown) {
        if (state == State.ENDED || state == State.DOOMED) {
            throw lost(member.name());
        } else if (state == State.RUNNING || shown != count) {
            throw new PartFailure(
                    Code.OUT_OF_TURN,
                    "another request of this transaction is running at "
                            + member.name()
                            + ", or has run since the ticket was issued: call a service in turn, and without retries");
        }
        state = State.RUNNING;
        count++;
    }

    /** Returns true if the pool would now give this thread a connection of the part's database. */
    boolean isBehind(DataSource pool) {
        DataSource own = seat.loan().pool();
        if (Pools.areSame(pool, own)) {
            return !routing().leadsElsewhere();
        }
        Routing.Router router = Routers.below(pool, false, false);
        return router != null
                && router.choose() instanceof DataSource chosen
                && Pools.areSame(chosen, own);
    }

    boolean hasAutoCommit() {
        return member.store().hasAutoCommit();
    }

    /**
     * Gives a filter the turn for one use of the connection. The count stays, because the filter
     * may still reject its request. Returns nothing if that request is not the next one, or above
     * READ COMMITTED, where a query would take or share the handlers' snapshot.
     */
    <T> Optional<T> useBeforeRequest(int shown, Database.Use<T> use) throws Exception {
        synchronized (this) {
            if (state != State.IDLE || shown != count) {
                return Optional.empty();
            }
            state = State.RUNNING;
        }
        try {
            if (latest.isAboveReadCommitted()) {
                return Optional.empty();
            }
            seat.loan().restoreNames();
            return Optional.ofNullable(use.of(seat.loan().kept()));
        } finally {
            becomeIdle();
        }
    }

    /** Gives the part up, because the filter may catch the exception. */
    void refuseUnseenWrite(int shown) {
        if (shown == count()) {
            String message = origin.doubts().note(Doubts.Kind.UNSEEN_WRITE, FILTER_MISSES_WRITE);
            giveUp(message);
            throw new IllegalStateException(message);
        }
    }

    Ticket nextTicket() {
        return member.openParts().sign(xid(), id(), count());
    }

    /** A further request may wait for the background tasks of earlier ones. */
    void admit(Attempt request) {
        first.outcome().shareWith(request.outcome());
    }

    /** The hooks of a further request follow the outcome of the part. */
    void absorb(Attempt request) {
        if (request != first) {
            first.absorb(request);
        }
    }

    /** Ends a request that has succeeded. It throws if the part was given up meanwhile. */
    void endTurn(Attempt request) {
        latest = request.inners();
        if (!becomeIdle()) {
            throw lost(member.name());
        } else if (request == first && !isRehearsed()) {
            Requests.THREADS.execute(this::poll);
        }
    }

    /** Rolls the part back and returns false if it was given up during the turn. */
    private boolean becomeIdle() {
        boolean isDoomed;
        synchronized (this) {
            isDoomed = state == State.DOOMED;
            state = isDoomed ? State.ENDED : State.IDLE;
        }
        if (isDoomed) {
            rollBack();
        }
        return !isDoomed;
    }

    /** Ends a request that has failed, and the part with it. */
    void failTurn() {
        boolean isNews;
        synchronized (this) {
            isNews = state == State.RUNNING;
            state = State.ENDED;
        }
        rollBack();
        if (isNews) {
            report("one of its requests has failed");
        }
    }

    /**
     * Rolls the part back, now or after its request. `why` is null if the leader needs no report.
     */
    void giveUp(String why) {
        State before;
        synchronized (this) {
            before = state;
            if (before == State.ENDED || before == State.DOOMED) {
                return;
            }
            state = before == State.IDLE ? State.ENDED : State.DOOMED;
        }
        if (before == State.IDLE) {
            rollBack();
        }
        if (why != null) {
            report(why);
        }
    }

    private synchronized boolean isAlive() {
        return state == State.IDLE || state == State.RUNNING;
    }

    private void poll() {
        try {
            while (isAlive() && !remaining().isZero()) {
                Duration limit =
                        remaining().compareTo(LONGEST_POLL) < 0 ? remaining() : LONGEST_POLL;
                Optional<JsonNode> answer = member.coordinators().pollStep(origin, step, limit);
                if (answer.isEmpty()) {
                    continue;
                }
                JsonNode part = answer.get().path("part");
                if (!part.isObject()) {
                    return;
                } else if (part.path("count").asInt() != 0) {
                    close(part.path("count").asInt(), answer.get().path("prepare"));
                    return;
                }
                noteDeadline(part);
            }
        } catch (RuntimeException e) {
            Log.LOG.log(Level.WARNING, xid() + ": an open part has failed", e);
        } finally {
            giveUp(null);
        }
    }

    /** Prepares the part if the caller has seen all its requests. `prepare` may be null. */
    void close(int seen, JsonNode prepare) {
        boolean fits;
        synchronized (this) {
            fits = state == State.IDLE && seen == count;
            state = fits ? State.ENDED : state;
        }
        if (!fits) {
            giveUp("the caller has not seen the answer to each of its requests");
        } else if (prepare()) {
            try {
                member.store()
                        .vote(
                                member.coordinators(),
                                origin,
                                step,
                                first,
                                prepare == null ? Json.object() : prepare);
            } catch (PartFailure e) { // only the decision ends the branch now
                Log.LOG.log(Level.DEBUG, xid() + ": " + e.getMessage());
            }
        }
    }

    private boolean prepare() {
        String why = "its branch was aborted";
        try {
            if (seat.transaction().prepareJoined(seat.loan().kept(), first.call())) {
                member.store().notePrepared(member.coordinators(), first);
                release(hooks -> hooks.keep(first, true));
                return true;
            }
        } catch (SQLException | RuntimeException e) {
            Failure failure = Failure.of(e);
            Log.LOG.log(Level.WARNING, xid() + ": the prepare has failed: " + failure.reason());
            why =
                    "the prepare has failed"
                            + (failure.state().matches("\\w{5}")
                                    ? " with SQLSTATE " + failure.state()
                                    : "");
            if (seat.transaction().mayBePrepared() && failure.hasUnknownEffect()) {
                // The receipt is out, so another replica's vote may still commit the branch.
                seat.transaction().abandon(seat.loan().kept());
                // It has had no other attempt, so its outcome is that of these hooks.
                release(hooks -> hooks.keep(first, true));
                report(why);
                return false;
            }
        }
        rollBack();
        report(why);
        return false;
    }

    private void rollBack() {
        seat.transaction().abandon(seat.loan().kept());
        release(hooks -> hooks.complete(first, Outcome.ABORTED));
    }

    private void release(Consumer<Hooks> settle) {
        member.openParts().remove(this);
        seat.leave(() -> settle.accept(member.store().worker().hooks()));
    }

    private void report(String why) {
        member.coordinators().reportFailure(origin, step, why);
    }
}
