package concordat.internal.participant;

import concordat.Branch;
import concordat.Isolation;
import concordat.Transactions;
import concordat.TryLater;
import concordat.internal.adapters.Pgjdbc;
import concordat.internal.adapters.PoolWait;
import concordat.internal.inner.InnerTransactions;
import concordat.internal.inner.Orm;
import concordat.internal.inner.Routing;
import concordat.internal.participant.WorkTransaction.Remains;
import concordat.internal.shared.Call;
import concordat.internal.shared.CallerHooks;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Lending;
import concordat.internal.shared.Part;
import concordat.internal.shared.PendingOutcome;
import concordat.internal.shared.Scopes;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.stream.Stream;

/**
 * One run of a function in a transaction of the store. It records how far the run came, so nothing
 * depends on what the store reports.
 */
public final class Attempt extends RunningWork implements Transactions.Context {
    public static final String AUTOCOMMIT =
            "the connection of the work is in autocommit mode: the store must begin a transaction, and a "
                    + "transaction manager must be that of the DataSource";

    enum Stage {
        CONNECTING,
        /** Another call has done the work, or is doing it. */
        NOT_CLAIMED,
        WORKING,
        ENDING,
        /** The transaction is prepared, or lacks only its commit. */
        ENDED
    }

    /** The statements of the transaction, in their order. */
    public interface Steps extends GuardedConnection.Opening {
        /** Returns what gives the store its connection in the place of the pool, or null. */
        default Lending.Lender lender() {
            return null;
        }

        /** Returns false if the function must not run. */
        boolean claim(Connection connection) throws Exception;

        /** Tells the inner transactions whose work begins. */
        default void start(InnerTransactions inners) throws SQLException {
            inners.start(InnerTransactions.Owner.WHOLE, Isolation.DEFAULT);
        }

        void work(Connection guarded) throws Exception;

        default void flush(Runnable store) throws SQLException {
            store.run();
        }

        /** Runs after the work and the flush, also if they have failed. */
        default void afterWork() {}

        /** Runs after work that has succeeded. Its failure still counts as that of the work. */
        default void beforeEnd(Connection connection) throws Exception {}

        void end(Connection connection) throws Exception;
    }

    private final WorkTransaction transaction;
    private final Doubts doubts;
    private final Routing routing;
    private final BiFunction<Connection, BranchState, Branch> newBranch;
    private final List<Transactions.Completion> completions = new ArrayList<>();
    private final List<Transactions.Completion> evictions = new ArrayList<>();
    private final List<BranchState> laterStates = new ArrayList<>();
    private final PendingOutcome outcome = new PendingOutcome();
    private CallerHooks caller; // or null
    private Attempt enclosing; // or null
    private Steps steps;
    private boolean isBegun;
    private Call call;
    private Stage stage = Stage.CONNECTING;
    private GuardedConnection guard;
    private Branch branch;
    private BranchState state;
    private Throwable thrown;
    private boolean isBroken;
    private boolean isUncertain;

    Attempt(
            Call call,
            WorkTransaction transaction,
            Doubts doubts,
            Routing routing,
            BiFunction<Connection, BranchState, Branch> newBranch) {
        this.transaction = transaction;
        this.call = call;
        this.doubts = doubts;
        this.routing = routing;
        this.newBranch = newBranch;
    }

    public static Attempt current() {
        return (Attempt) RunningWork.current();
    }

    /** Runs the steps. It throws nothing: see {@link #stage} and {@link #failure}. */
    public void run(Transactions store, boolean isPrepared, Steps steps) {
        this.steps = steps;
        Attempt outer = enter(this);
        enclosing = outer;
        Lending.Lender outerLender = Lending.enter(steps.lender());
        PoolWait wait = PoolWait.begin();
        try {
            store.run(
                    isPrepared,
                    (connection, flush) -> {
                        wait.end();
                        Pgjdbc.requireHooks(connection);
                        if (store instanceof Database) {
                            guard(connection);
                            guard.inners().attach(Orm.NONE, true);
                        }
                        runBody(connection, flush, steps);
                        if (isPrepared || stage != Stage.ENDED) {
                            throw new Database.Rollback(transaction.hasEnded());
                        }
                    });
        } catch (Throwable error) {
            boolean isExpected = stage == Stage.NOT_CLAIMED || (isPrepared && stage == Stage.ENDED);
            if (thrown == null && !isExpected) {
                thrown = error;
            }
        } finally {
            wait.end();
            Lending.enter(outerLender);
            enclosing = null;
            enter(outer);
        }
        if (stage == Stage.CONNECTING && thrown == null) {
            thrown = new Failure.Explained("the store did not run the work");
        }
    }

    /**
     * Begins work that no store encloses, and returns its guarded connection, or null if the claim
     * fails. {@link #run} ends it later, with a store that passes the same connection.
     */
    public Connection begin(Connection connection, Steps steps) throws Exception {
        this.steps = steps;
        Pgjdbc.requireHooks(connection);
        guard(connection);
        guard.inners().attach(Orm.NONE, true);
        if (!steps.claim(connection)) {
            return null;
        }
        startWork(connection);
        isBegun = true;
        return guard.handle();
    }

    private static Attempt enter(Attempt attempt) {
        return (Attempt) RunningWork.enter(attempt);
    }

    private void runBody(Connection connection, Runnable flush, Steps steps) throws Exception {
        Attempt outer = enter(this); // a store may use another thread
        stage = Stage.WORKING;
        thrown = null;
        isBroken = false;
        try {
            if (connection.getAutoCommit()) {
                throw new Failure.Explained(AUTOCOMMIT);
            } else if (!isBegun && !steps.claim(connection)) {
                stage = Stage.NOT_CLAIMED;
                transaction.abandon(connection);
                return;
            }
            work(connection, flush, steps);
            steps.beforeEnd(connection);
            stage = Stage.ENDING;
            steps.end(connection);
            stage = Stage.ENDED;
        } catch (Throwable error) {
            thrown = error;
            // HikariCP also closes a connection after some errors that the server has answered.
            isBroken = Failure.of(error).state().isEmpty() && isClosed(connection);
            abandon(connection);
            throw error;
        } finally {
            enter(outer);
        }
    }

    private void abandon(Connection connection) {
        Remains remains =
                steps.isUnused() ? Remains.LEFT_TO_STORE : transaction.abandon(connection);
        isUncertain = remains == Remains.UNKNOWN;
        if (remains == Remains.ROLLED_BACK || remains == Remains.DISCONNECTED) {
            stage = Stage.WORKING; // the ending has had no effect
            isBroken = remains == Remains.DISCONNECTED;
        }
    }

    private void startWork(Connection connection) throws SQLException {
        state = new BranchState();
        outcome.setRunning(doubts);
        branch = newBranch.apply(guard(connection), state);
        steps.start(guard.inners());
    }

    private void work(Connection connection, Runnable flush, Steps steps) throws Exception {
        if (!isBegun) {
            startWork(connection);
        }
        boolean isFunction = call.branch() != Call.UNNUMBERED;
        Scopes.Scope outer =
                Scopes.enter(isFunction ? new Scopes.Handler(doubts) : Scopes.current());
        try {
            steps.work(guard.handle());
            checkDoubts();
            guard.checkTransaction();
            guard.inners().endWork();
            steps.flush(flush);
        } catch (Exception thrown) {
            if (isFunction) { // the exception of a caller passes unchanged
                checkDoubts();
            }
            throw thrown;
        } finally {
            steps.afterWork();
            Scopes.enter(outer);
            guard.close();
            state.end();
            outcome.setRunning(null);
        }
        checkDoubts();
        guard.checkTransaction();
    }

    private void checkDoubts() {
        if (call.branch() != Call.UNNUMBERED && doubts.failure().isPresent()) {
            throw new Failure.Explained(doubts.failure().get().getMessage());
        }
        doubts.check();
    }

    /** Returns true while the function runs. */
    boolean isWorking() {
        return state != null && !state.hasEnded();
    }

    Doubts doubts() {
        return doubts;
    }

    public Routing routing() {
        return routing;
    }

    GuardedConnection guarded() {
        return guard;
    }

    public InnerTransactions inners() {
        return guard.inners();
    }

    /** Returns true if the work has written, or cannot tell any more. */
    public boolean hasWritten() {
        return inners().hasWrittenOrCannotTell();
    }

    /** Does the same for all databases of a part. */
    public static boolean hasWritten(Part part) {
        return part.connections().values().stream()
                .flatMap(one -> InnerTransactions.of(one).stream())
                .anyMatch(InnerTransactions::hasWrittenOrCannotTell);
    }

    private static boolean isClosed(Connection connection) {
        try {
            return connection.isClosed();
        } catch (SQLException e) {
            return true;
        }
    }

    @Override
    public Connection guard(Connection connection) {
        if (guard == null || !guard.isOpenFor(connection)) {
            guard = new GuardedConnection(connection, transaction, doubts, routing, steps);
        }
        return guard.handle();
    }

    @Override
    public void defer(Transactions.Completion completion) {
        completions.add(completion);
    }

    /** Defers what may run repeatedly, and must follow the commit in each database of the work. */
    public void deferEviction(Transactions.Completion eviction) {
        evictions.add(eviction);
        defer(eviction);
    }

    public boolean hasEvictions() {
        return !evictions.isEmpty();
    }

    public PendingOutcome outcome() {
        return outcome;
    }

    public void setCaller(CallerHooks hooks) {
        caller = hooks;
    }

    /** Returns true if a caller will run the callbacks on its own thread. */
    public boolean offerToCaller(Runnable callbacks) {
        return caller != null && caller.offer(callbacks);
    }

    public void shareEvictionsWith(Attempt second) {
        evictions.forEach(second::defer);
    }

    /** Takes over the hooks of a further request. */
    public void absorb(Attempt later) {
        completions.addAll(later.completions);
        later.outcome.follow(outcome);
        if (later.state != null) {
            laterStates.add(later.state);
        }
    }

    /** Returns the attempt in whose work this one runs, or null. */
    public Attempt enclosing() {
        return enclosing;
    }

    @Override
    public boolean hasCommitted() {
        return transaction.hasCommitted();
    }

    public Call call() {
        return call;
    }

    Stage stage() {
        return stage;
    }

    public Optional<Failure> failure() {
        return Optional.ofNullable(thrown).map(Failure::of);
    }

    public boolean hasSucceeded() {
        return stage == Stage.ENDED && thrown == null;
    }

    /** Returns true if the transaction may be prepared or committed although the run has failed. */
    public boolean hasUnknownEffect() {
        return thrown != null
                && stage.compareTo(Stage.ENDING) >= 0
                && (isBroken || isUncertain || Failure.of(thrown).hasUnknownEffect());
    }

    /**
     * Returns the request for a later call, if the run failed before its ending for a reason that
     * will pass.
     */
    public Optional<TryLater> later() {
        if (stage == Stage.CONNECTING || (stage == Stage.WORKING && isBroken)) {
            return failure().map(Failure::noConnection);
        }
        return stage == Stage.WORKING ? failure().flatMap(Failure::later) : Optional.empty();
    }

    @Override
    public Branch branch() {
        return branch;
    }

    List<Runnable> hooks(Transactions.Outcome outcome) {
        return Stream.concat(Stream.ofNullable(state), laterStates.stream())
                .flatMap(one -> one.hooks(outcome).stream())
                .toList();
    }

    List<Transactions.Completion> completions() {
        return completions;
    }

    /** Gives joined work the number of its step. */
    public void setNumber(int number) {
        call = call.at(call.xid(), number);
    }

    /** Returns true if the application waits for the outcome. Call it in the transaction. */
    public boolean hasHooks() {
        return state.hasHooks() || completions.stream().anyMatch(Transactions.Completion::hasHooks);
    }
}
