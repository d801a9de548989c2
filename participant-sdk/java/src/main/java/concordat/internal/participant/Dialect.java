package concordat.internal.participant;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;

import concordat.Refused;
import concordat.internal.events.InboxRecord;
import concordat.internal.events.OutboxRow;
import concordat.internal.shared.Call;
import concordat.internal.shared.Failure;

import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** The SQL for one kind of database. Answers are the JSON bodies of responses. Thread-safe. */
public interface Dialect {
    String NEEDS_MIGRATION =
            "results and metadata need newer tables and privileges. As the tables' owner, run: "
                    + "concordat schema apply --database URL --grant service=ROLE";

    /** Returns the error of concordat_keep_result(). It throws a refusal if the schema is old. */
    static SQLException explainKeeping(SQLException error) {
        if (Failure.of(error).lacksRoutine()) {
            throw new Refused(NEEDS_MIGRATION);
        }
        return error;
    }

    /** Returns the refusal of a service or consumer that needs a migration or a grant. */
    static String outdated(String role) {
        return "Concordat's tables or this role's privileges are older than version 0.9.0. As the tables' "
                + "owner, run: concordat schema apply --database URL --grant service="
                + role;
    }

    /** Reads the state of the installation. Returns its problem, with the remedy. */
    Optional<String> refresh() throws Exception;

    /** Looks for corrected procedures from time to time. Recovery calls it in each poll. */
    default void pollRevisions() throws Exception {}

    /**
     * Does the same for {@link #callInbox}, because a consumer may have no recovery. Returns true
     * if it has sent a query.
     */
    default boolean readRevisionsIfDue(Connection connection) throws SQLException {
        return false;
    }

    /**
     * Returns true once {@link #refresh} has succeeded, unless its last problem was {@link
     * #outdated}. Only events work without that.
     */
    boolean isInstalled();

    /** Returns true if the last {@link #refresh} has found SQL that knows metadata and codes. */
    boolean hasMetadata();

    /**
     * Returns the ids, joined by commas. An empty table gets the first earlier one, or a new one.
     */
    String identify(String earlier) throws Exception;

    /** Returns the result of concordat_facts(). */
    String facts() throws Exception;

    /** Returns true while a repair of the database would enable more features. */
    default boolean awaitsRepair() {
        return false;
    }

    /** Returns true if the server has a synchronous standby, for which {@link #answer} waits. */
    boolean needsConfirmation();

    WorkTransaction newTransaction();

    /** Records a prepare. Returns its answer, or null if the work must run. */
    String enter(Call call) throws Exception;

    /**
     * Records several prepares. Returns the positions of those whose work must run. The others
     * still need {@link #enter}.
     */
    default Set<Integer> enterAll(List<Call> calls) throws Exception {
        return Set.of();
    }

    /** Does the same as {@link #enter} for a reservation. */
    String enterReservation(Call call, boolean releaseWhenBegun) throws Exception;

    /**
     * Repeats a vote without the application's pool, which may be waiting for the rows of this very
     * branch.
     */
    Optional<String> earlierVote(Call call) throws Exception;

    /** Answers the prepare of a joined step. */
    String vote(Call call) throws Exception;

    /** Answers an operation from what the database knows. */
    String answer(String operation, Call call) throws Exception;

    /** Refuses the branch for good, unless it has an outcome, and answers the operation. */
    String refuse(String operation, Call call, Failure failure) throws Exception;

    /** Returns the answer if an abort must not go on. MySQL checks that as it aborts. */
    default Optional<String> checkAbort(Call call) throws Exception {
        return Optional.empty();
    }

    /**
     * Answers a commit or an abort. `isPart` is true if the branch is known to be joined work.
     * `onEnded` runs if this call has ended a prepared branch.
     */
    String finish(Call call, boolean isPart, Runnable onEnded) throws Exception;

    /** Returns true if {@link #commitAll} saves round trips, and its success needs no check. */
    default boolean pipelinesCommits() {
        return false;
    }

    /** Commits prepared branches in one round trip. After false each needs {@link #finish}. */
    default boolean commitAll(List<Call> calls) {
        return false;
    }

    /** Returns the transactions whose prepared branches hold a lock for which a session waits. */
    Blockers.Answer blockers() throws Exception;

    /** Answers a call that is neither work nor a decision. */
    String serve(Call call) throws Exception;

    JsonNode inDoubt(Duration age) throws Exception;

    JsonNode reservationsInDoubt(Set<String> participants, Duration age) throws Exception;

    /** Returns those of the prepared branches that have ended, each with its outcome. */
    JsonNode outcomes(ArrayNode branches) throws Exception;

    JsonNode propose(Call call, int overdueMs) throws Exception;

    JsonNode tally(Call call, String ballot, ArrayNode answers) throws Exception;

    /** Deletes some records of old branches. Returns true if there may be more. */
    boolean forget() throws Exception;

    /**
     * A new token is raised in a transaction of its own, so that a rollback does not admit older
     * ones again. That can wait for prepared branches, so it takes no connection for decisions.
     */
    void fence(Connection connection, String lock, long token) throws Exception;

    void publish(Connection connection, List<OutboxRow> rows) throws SQLException;

    /**
     * Calls a function of the inbox, and returns its text or null. The first call, and the first
     * after an error, checks the tables and the privileges. {@link #outdated} counts as an outage.
     */
    String callInbox(Connection connection, String function, Object... values) throws SQLException;

    /** Acts on the digit that concordat_receive() has returned for the record at an index. */
    interface Receiver {
        void accept(int at, char verdict) throws Exception;
    }

    /** Stores the ids of one partition's records, and passes each verdict on in their order. */
    default void receive(
            Connection connection, String consumer, List<InboxRecord> records, Receiver receiver)
            throws Exception {
        for (int at = 0; at < records.size(); at++) {
            Object[] values =
                    records.get(at).receiveArguments(consumer, Database.isMysql(connection));
            receiver.accept(at, callInbox(connection, "receive", values).charAt(0));
        }
    }

    /** Runs the effect, and throws if it has caught an error that cost it its transaction. */
    void runIntact(Connection connection, Database.Action effect) throws Exception;
}
