package concordat.internal.participant;

import concordat.TransactionContext;
import concordat.Transactions.Outcome;
import concordat.internal.adapters.Pgjdbc;
import concordat.internal.inner.InnerTransactions;
import concordat.internal.inner.Routing;
import concordat.internal.inner.SqlText;
import concordat.internal.inner.StatementTexts;
import concordat.internal.shared.Beside;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Doubts.Kind;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Guards;
import concordat.internal.shared.Lending;
import concordat.internal.shared.Log;
import concordat.internal.shared.Part;
import concordat.internal.shared.Proxies;
import concordat.internal.shared.Scopes;

import java.lang.System.Logger.Level;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Set;

import javax.sql.DataSource;

/**
 * A connection that the application takes from a pool while it has a part or a function. During the
 * work it must not write, so the write of a background task waits for the outcome. After the
 * prepare it must not wait long for the part's own rows. One thread uses it at a time.
 */
public final class OtherConnection {
    private static final Set<String> ID_GENERATORS =
            Set.of("org.hibernate.id.", "org.springframework.jdbc.support.incrementer.");

    private static final String WRITES =
            "a write on another connection commits even if the transaction aborts: avoid REQUIRES_NEW, "
                    + "other threads and other pools, or call it in TransactionContext.runOutside()";

    private static final String MISSES_WRITE =
            "another connection cannot see what this request has written: avoid REQUIRES_NEW, other "
                    + "threads and other pools, read before the write, or call it in TransactionContext.runOutside()";

    private static final String WAITS_FOR_TASK =
            "SQL of a background task waits for the outcome, but the work has not ended within 5 s: "
                    + "run that SQL on the request's thread, start the task after the commit, or start it in TransactionContext.runOutside()";

    /** The SQL that restricts a transaction on PostgreSQL, or the session on MySQL. */
    private record Restriction(String postgres, String mysql, String mysqlUndo) {}

    private static final Restriction READ_ONLY =
            new Restriction(
                    "SET TRANSACTION READ ONLY",
                    "SET SESSION TRANSACTION READ ONLY",
                    "SET SESSION TRANSACTION READ WRITE");
    private static final Restriction SHORT_WAITS =
            new Restriction(
                    "SELECT set_config('lock_timeout', '5s', true) WHERE current_setting('lock_timeout')::interval NOT BETWEEN '1ms' AND '5s'",
                    "SET @concordat_waits = @@innodb_lock_wait_timeout, innodb_lock_wait_timeout = LEAST(@@innodb_lock_wait_timeout, 5)",
                    "SET innodb_lock_wait_timeout = @concordat_waits");

    private final Connection target;
    private final Connection proxy;
    private final Doubts doubts; // null after the prepare
    private final Part part; // or null
    private final Restriction restriction;
    private final boolean isMisrouted;
    private final boolean isMysql;
    private final boolean isPostgres;
    private final Beside task; // null except in a background task
    private boolean isSessionRestricted;
    private boolean isCommitted;

    private OtherConnection(
            Connection target, Doubts doubts, Part part, boolean isMisrouted, Beside task)
            throws SQLException {
        this.task = task;
        this.isMisrouted = isMisrouted;
        this.part = part;
        this.target = target;
        this.doubts = doubts;
        this.isMysql = Database.isMysql(target);
        this.isPostgres = "PostgreSQL".equals(target.getMetaData().getDatabaseProductName());
        this.restriction = doubts == null ? SHORT_WAITS : READ_ONLY;
        this.proxy = wrap(target, Connection.class, null);
    }

    /** Returns the doubts of the work for which this thread runs, or null. */
    public static Doubts currentDoubts() {
        Scopes.Scope scope = Scopes.current();
        Attempt attempt = Attempt.current();
        if (scope instanceof Scopes.Outside || (attempt != null && !attempt.isWorking())) {
            return null;
        } else if (scope instanceof Part part) {
            return part.doubts();
        } else if (scope instanceof Beside task) {
            return task.doubts();
        } else if (scope instanceof Scopes.Handler handler) {
            return handler.doubts();
        }
        return attempt == null ? null : attempt.doubts();
    }

    /** Returns the part for which this thread runs, or null. */
    public static Part currentPart() {
        if (Scopes.current() instanceof Beside task) {
            return task.part();
        }
        return Scopes.current() instanceof Part part ? part : null;
    }

    /** Returns the scope of a task that this thread's work starts. */
    public static Beside newTask(Doubts doubts) {
        Attempt work = Attempt.current();
        Part part = currentPart();
        return new Beside(
                doubts,
                part,
                work == null ? null : work.outcome(),
                work == null || part != null ? name -> false : work.guarded().writes());
    }

    /** Returns the connection as it is, unless this thread has a part or a function. */
    public static Connection take(DataSource pool, Lending.Source source) throws SQLException {
        Connection lent = Lending.borrow(pool, source);
        return lent == null ? watch(source, false) : lent;
    }

    /** `isMisrouted`: a router has chosen a database that does not join, so each write fails. */
    public static Connection watch(Lending.Source pool, boolean isMisrouted) throws SQLException {
        Lending.Source source = () -> Lending.bypass(pool);
        Doubts doubts = currentDoubts();
        boolean isLate =
                Scopes.current() instanceof Scopes.Request request
                        && request.hasPrepared().get()
                        && Attempt.current() == null;
        if (doubts == null ? !isLate : generatesIds()) {
            return source.get();
        }
        Part part = doubts == null ? null : currentPart();
        Beside task =
                doubts != null
                                && !isMisrouted
                                && Scopes.current() instanceof Beside beside
                                && beside.outcome() != null
                        ? beside
                        : null;
        return TransactionContext.callOutside(() -> { // the pool may have watched pools below it
            Connection connection = source.get();
            try {
                if (task != null
                        && task.outcome().isPending()
                        && mayReadOldRows(task, connection)) {
                    // Any statement would wait, and waiting tasks must not drain the pool.
                    connection.close();
                    task.outcome().awaitBranch(handler -> {});
                    connection = source.get();
                }
                return InnerTransactions.of(connection).isPresent()
                        ? connection
                        : new OtherConnection(
                                        connection,
                                        doubts,
                                        part,
                                        isMisrouted && doubts != null,
                                        task)
                                .proxy;
            } catch (SQLException | RuntimeException e) {
                connection.close();
                throw e;
            }
        });
    }

    /** A table of ids stands for a sequence, which no rollback resets either. */
    public static boolean generatesIds() {
        return StackWalker.getInstance()
                .walk(frames ->
                        frames.anyMatch(frame ->
                                ID_GENERATORS.stream().anyMatch(frame.getClassName()::startsWith)));
    }

    private <T> T wrap(Object object, Class<T> type, StatementTexts texts) {
        return Proxies.of(
                object,
                type,
                (self, method, arguments) -> {
                    Scopes.Scope outer =
                            Scopes.enter(new Scopes.Outside()); // a lazy proxy connects now
                    Lending.Lender lender = Lending.enter(null);
                    try {
                        return invoke(object, texts, method, arguments);
                    } finally {
                        Lending.enter(lender);
                        Scopes.enter(outer);
                    }
                });
    }

    private Object invoke(Object object, StatementTexts texts, Method method, Object[] arguments)
            throws Throwable {
        String name = method.getName();
        SqlText text = texts == null ? null : texts.sentBy(name, arguments);
        if (text != null) {
            return task == null
                    ? send(text, object, method, arguments)
                    : sendForTask(text, () -> Proxies.forward(object, method, arguments));
        } else if (name.equals("getConnection")) {
            return proxy;
        } else if (name.equals("isWrapperFor") && arguments[0] == Database.Watched.class) {
            return true;
        } else if (object == target && name.equals("close")) {
            liftRestriction();
        } else if (name.equals("setReadOnly") && isSessionRestricted && restriction == READ_ONLY) {
            return null;
        }
        Object result = Proxies.forward(object, method, arguments);
        return object == target && Statement.class.isAssignableFrom(method.getReturnType())
                ? wrap(result, method.getReturnType(), new StatementTexts(arguments, isMysql))
                : result;
    }

    private Object send(SqlText text, Object statement, Method method, Object[] arguments)
            throws Throwable {
        if (doubts != null && text.effect() == SqlText.Effect.WRITES) {
            doubtWrite();
        }
        boolean hasOwnTransaction = restrict();
        try {
            Object result = Proxies.forward(statement, method, arguments);
            if (hasOwnTransaction) {
                Database.execute(target, "COMMIT");
            }
            // Until now the statement could prove to be a write.
            if (text.effect() != SqlText.Effect.NONE
                    && text.effect() != SqlText.Effect.WRITES
                    && missesWrite(part, target)) {
                if (text.has(SqlText.Trait.UNLOCKS)) {
                    doubts.raise(Kind.EARLY_UNLOCK, InnerTransactions.ENDS_LOCK);
                }
                doubts.raise(Kind.UNSEEN_WRITE, MISSES_WRITE);
            }
            return result;
        } catch (SQLException e) {
            try {
                if (hasOwnTransaction) {
                    Database.execute(target, "ROLLBACK");
                }
            } catch (SQLException lost) {
                e.addSuppressed(lost);
            }
            throw explain(e);
        }
    }

    private Object sendForTask(SqlText text, Guards.Block<Object, Throwable> statement)
            throws Throwable {
        if (isCommitted || text.effect() == SqlText.Effect.NONE) {
            return statement.run();
        }
        if (text.effect() != SqlText.Effect.WRITES) {
            // A task that read the old row would later overwrite the transaction's change.
            if (mayReadOldRows(task, target)) {
                task.outcome()
                        .awaitBranch(handler -> handler.raise(Kind.UNSEEN_WRITE, WAITS_FOR_TASK));
            }
            try {
                return tryAsRead(statement);
            } catch (SQLException e) {
                if (!isRefusedWrite(e)) {
                    throw e;
                }
            }
        }
        Outcome decided =
                task.outcome().awaitDecision(handler -> handler.raise(Kind.BYPASS, WAITS_FOR_TASK));
        if (decided != Outcome.COMMITTED) {
            throw new SQLException(
                    "this task cannot write, because the transaction that has started it "
                            + (decided == Outcome.ABORTED
                                    ? "has aborted"
                                    : "has an unknown outcome"),
                    "25000");
        }
        isCommitted = true;
        if (isSessionRestricted) {
            Database.execute(target, "COMMIT"); // MySQL cannot make an open transaction writable
            liftRestriction();
        }
        return statement.run();
    }

    /** On PostgreSQL the restriction ends with its savepoint, so the task can write later. */
    private Object tryAsRead(Guards.Block<Object, Throwable> statement) throws Throwable {
        if (!isPostgres) {
            restrict();
            return statement.run();
        }
        boolean begins = target.getAutoCommit() && Pgjdbc.isOutsideTransaction(target);
        Database.execute(
                target, (begins ? "BEGIN; " : "SAVEPOINT concordat_task; ") + READ_ONLY.postgres);
        String end = begins ? "COMMIT" : "RELEASE concordat_task";
        try {
            return statement.run();
        } catch (SQLException e) {
            end = begins ? "ROLLBACK" : "ROLLBACK TO concordat_task; " + end;
            throw e;
        } finally {
            Database.execute(target, end);
        }
    }

    private static boolean isRefusedWrite(SQLException error) {
        Failure failure = Failure.of(error);
        return failure.state().equals("25006") || failure.number() == 1792;
    }

    private void doubtWrite() {
        if (isMisrouted) {
            throw doubts.fail(Routing.refusal());
        }
        doubts.raise(Kind.BYPASS, WRITES);
    }

    private static boolean mayReadOldRows(Beside task, Connection target) throws SQLException {
        String name = DatabaseNames.of(target);
        Part part = task.part();
        return task.hidesWriteIn().test(name)
                || missesWrite(part, target)
                || (part != null
                        && !part.isRunning()
                        && part.databases().stream()
                                .anyMatch(own -> DatabaseNames.mayBeSame(name, own)));
    }

    private static boolean missesWrite(Part part, Connection target) {
        return part != null
                && part.connections().values().stream()
                        .anyMatch(own -> missesWriteOf(part, own, target));
    }

    private static boolean missesWriteOf(Part part, Connection own, Connection target) {
        InnerTransactions inners = InnerTransactions.of(own).orElse(null);
        try {
            return inners != null
                    && part.isRunning()
                    && inners.mayHaveWritten()
                    && DatabaseNames.mayBeSame(DatabaseNames.of(target), DatabaseNames.of(own))
                    && inners.hidesWrite();
        } catch (SQLException cannotTell) {
            return part.isRunning();
        }
    }

    /** Returns true if it has begun a transaction. A pooler would pass a session's setting on. */
    private boolean restrict() throws SQLException {
        if (isPostgres) {
            boolean begins = target.getAutoCommit() && Pgjdbc.isOutsideTransaction(target);
            Database.execute(target, (begins ? "BEGIN; " : "") + restriction.postgres);
            return begins;
        } else if (isMysql
                && !isSessionRestricted
                && !(restriction == READ_ONLY && target.isReadOnly())) {
            Database.execute(target, restriction.mysql);
            isSessionRestricted = true;
        }
        return false;
    }

    private void liftRestriction() {
        try {
            if (isSessionRestricted) {
                isSessionRestricted = false;
                Database.execute(target, restriction.mysqlUndo);
            }
        } catch (SQLException e) {
            Database.destroy(target);
        }
    }

    private SQLException explain(SQLException error) {
        Failure failure = Failure.of(error);
        if (restriction == READ_ONLY && isRefusedWrite(error)) {
            doubtWrite();
        } else if (restriction == SHORT_WAITS
                && (failure.state().equals("55P03") || failure.number() == 1205)) {
            String cause =
                    "this request has prepared its part, and its later SQL waits for a row that stays "
                            + "locked until the caller decides: run that SQL inside the joining filter";
            Log.LOG.log(Level.WARNING, cause);
            return new SQLException(cause, error.getSQLState(), error.getErrorCode(), error);
        }
        return error;
    }
}
