package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;

import concordat.internal.client.Cuts;
import concordat.internal.client.Exceptions;
import concordat.internal.client.Exchange;
import concordat.internal.client.PreferredNode;
import concordat.internal.client.RemoteCoordination;
import concordat.internal.client.Runs;
import concordat.internal.client.States;
import concordat.internal.client.Submitter;
import concordat.internal.client.Submitter.Encoded;
import concordat.internal.shared.DefaultCodec;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Ids;
import concordat.internal.shared.Json;
import concordat.internal.shared.Requests;
import concordat.internal.shared.Token;
import concordat.internal.shared.Urls;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;

import javax.net.ssl.SSLContext;

/**
 * Starts transactions. An abort is an exception, so that it cannot be taken for a success.
 * Thread-safe.
 */
public final class Client {
    static final Exceptions EXCEPTIONS =
            new Exceptions(
                    NotBegun::new,
                    OutcomeUnknown::new,
                    Aborted::new,
                    CutException::new,
                    LockException::new);

    private static final String SILENT_RETRY = "jdk.httpclient.enableAllMethodRetry";

    private final Exchange.Group group;
    private final PayloadCodec codec;
    private final boolean reservesRuns;

    /**
     * Creates a client with the base URLs of all coordinator nodes.
     *
     * @throws IllegalArgumentException there is no URL, or one is no http:// or https:// URL
     */
    public Client(String... coordinators) {
        this(builder(coordinators));
    }

    private Client(Builder options) {
        if (System.getProperty(SILENT_RETRY, "false").matches("(?i)|true")) {
            throw new IllegalStateException(
                    "with "
                            + SILENT_RETRY
                            + " the JDK repeats submissions silently, so NotBegun could be wrong: remove that system property");
        }
        group =
                new Exchange.Group(
                        options.coordinators,
                        new Requests(new Token(options.token, options.tokenFile), options.tls),
                        options.deadline,
                        new PreferredNode(),
                        EXCEPTIONS);
        codec = options.codec;
        reservesRuns = options.reservesRuns || options.isStrict;
    }

    /**
     * Returns a builder for a client with the base URLs of all coordinator nodes.
     *
     * @throws IllegalArgumentException there is no URL, or one is no http:// or https:// URL
     */
    public static Builder builder(String... coordinators) {
        return new Builder(coordinators);
    }

    /**
     * Carries out a transaction or saga, and returns when it is committed. The xid is the caller's,
     * `[A-Za-z0-9._-]{1,64}`. The same submission under the same xid is carried out once, however
     * often it is repeated.
     *
     * @throws Aborted it had no effect, or was undone
     * @throws OutcomeUnknown it may have been committed: submit the same again
     * @throws NotBegun nothing was begun
     */
    public Committed submit(String xid, Submission what) {
        checkNotInterrupted(xid);
        return group.await(xid, submitAsync(xid, what));
    }

    /**
     * Does the same as {@link #submit} without blocking a thread. The future fails with the same
     * exceptions. Cancelling it ends the wait, but not the transaction.
     */
    public CompletableFuture<Committed> submitAsync(String xid, Submission what) {
        try {
            return carryOut(encode(xid, what), false);
        } catch (NotBegun e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    /**
     * Begins a transaction or saga, and returns when the coordinators have stored it.
     *
     * @throws OutcomeUnknown it may have begun: start the same again
     * @throws NotBegun nothing was begun
     */
    public Started start(String xid, Submission what) {
        checkNotInterrupted(xid);
        Encoded submission = encode(xid, what);
        Exchange exchange = new Exchange(group, Duration.ZERO);
        group.await(
                xid,
                cancelling(
                        exchange, new Submitter(exchange, submission.waitingFor("begun")).begin()));
        return new Started(
                "begun".equals(submission.waitFor()) ? submission.waitingFor(null) : submission);
    }

    /**
     * A transaction that has begun. It goes on whether or not the application asks for its result.
     */
    public final class Started {
        private final Encoded submission;

        private Started(Encoded submission) {
            this.submission = submission;
        }

        /** Returns the id of the transaction. */
        public String xid() {
            return submission.xid();
        }

        /**
         * Waits for the outcome as {@link Client#submit} does.
         *
         * @throws Aborted it had no effect, or was undone
         * @throws OutcomeUnknown the deadline has passed: ask again
         */
        public Committed result() {
            return group.await(xid(), resultAsync());
        }

        /** Does the same as {@link #result} without blocking a thread. */
        public CompletableFuture<Committed> resultAsync() {
            return carryOut(submission, true);
        }
    }

    /**
     * Returns the state of a transaction, or nothing if the coordinators do not know the xid.
     *
     * @throws OutcomeUnknown no coordinator has answered
     * @throws NotBegun the xid is not valid
     */
    public Optional<TransactionState> status(String xid) {
        checkXid(xid);
        Exchange exchange = new Exchange(group, Duration.ZERO);
        var state = reservesRuns ? Runs.status(exchange, xid) : States.status(exchange, xid);
        return group.await(xid, cancelling(exchange, state));
    }

    /**
     * Aborts a transaction unless it is decided, and returns its state: that may be committed.
     * Returns nothing if the coordinators do not know the xid.
     *
     * @throws OutcomeUnknown no coordinator has answered, or the abort was rejected
     * @throws NotBegun the xid is not valid
     */
    public Optional<TransactionState> abort(String xid) {
        checkXid(xid);
        Exchange exchange = new Exchange(group, Duration.ZERO);
        var state = reservesRuns ? Runs.abort(exchange, xid) : States.abort(exchange, xid);
        return group.await(xid, cancelling(exchange, state));
    }

    /**
     * Reads the result of a step with the client's codec.
     *
     * @throws IllegalArgumentException the step has no result, or it does not fit the type
     */
    public <R> R result(Committed saga, String step, Class<R> type) {
        return read(saga, "the step " + step, saga.results().get(step), type);
    }

    /**
     * Reads the result of a branch with the client's codec. It is null if the work returned none.
     *
     * @param branch its position in the submission, from 0
     * @throws IllegalArgumentException the result was not asked for, has expired, or does not fit
     *     the type
     */
    public <R> R result(Committed done, int branch, Class<R> type) {
        JsonNode result = done.answer().path("branches").path(branch).get("result");
        return read(done, "the branch " + branch, result, type);
    }

    private <R> R read(Committed done, String owner, JsonNode result, Class<R> type) {
        if (result == null) {
            String why =
                    done.answer().path("details_expired").booleanValue()
                            ? "the record of the transaction has expired"
                            : "it was not asked for, or none was returned";
            throw new IllegalArgumentException(owner + " has no result: " + why);
        }
        return Json.read(codec, result, type);
    }

    /**
     * Returns joined transactions for an application without a database. Its own writes are no part
     * of them.
     *
     * <p>Joining is beta: see docs/reference/stability.md.
     *
     * @param service the name that operators see among the callers, or null
     * @throws IllegalArgumentException the name does not match `[a-z0-9-]{1,63}`
     */
    public Joining joining(String service) {
        return new Joining(service, RemoteCoordination.of(group), null, new Doubts(kind -> {}));
    }

    /** Runs {@link #saga(String, TransactionOptions, Saga.Program)} with the default options. */
    public <T, E extends Exception> T saga(String xid, Saga.Program<T, E> program) throws E {
        return saga(xid, TransactionOptions.DEFAULT, program);
    }

    /**
     * Runs a function as a saga, and returns its value after the commit. An exception other than
     * {@link Refused} passes unchanged and decides nothing. A later call with the same xid and
     * options continues the saga.
     *
     * @throws Aborted a refusal has left the function, or the saga was aborted. Its steps are
     *     undone
     * @throws SagaStopped this run could not go on
     * @throws OutcomeUnknown the opening or the decision got no answer: run it again
     * @throws NotBegun the function has not run
     */
    public <T, E extends Exception> T saga(
            String xid, TransactionOptions options, Saga.Program<T, E> program) throws E {
        checkNew(xid);
        checkNotInterrupted(xid);
        return Saga.open(group, codec, xid, options).run(program);
    }

    /**
     * Runs a function during a cut, and returns its value once the cut is confirmed. The function
     * starts one snapshot in each database. Commits wait meanwhile, so read the snapshots
     * afterwards. After a broken cut the function runs again. Its exceptions release the hold and
     * pass unchanged.
     *
     * @throws CutException no attempt was confirmed
     */
    public <T, E extends Exception> T cut(CutOptions options, Cut.Work<T, E> work) throws E {
        return Cuts.run(group, options.opening(), options.attempts(), work);
    }

    /**
     * Returns a builder for locks at this client's coordinators. Others see the owner as their
     * holder.
     *
     * @throws IllegalArgumentException the owner does not match `[A-Za-z0-9._:/-]{1,128}`
     */
    public Locks.Builder locks(String owner) {
        return new Locks.Builder(group, owner);
    }

    Exchange.Group nodes() {
        return group;
    }

    private void checkNew(String xid) {
        checkXid(xid);
        Joining.checkNotNested(xid);
        if (reservesRuns && Runs.isReserved(xid)) {
            throw new NotBegun(
                    xid,
                    "an xid that ends like .2 is reserved for retries by reserveRetryXids or strict: "
                            + "choose another xid");
        }
    }

    private Encoded encode(String xid, Submission what) {
        Encoded submission = what.encode(xid, codec);
        checkNew(xid);
        if (!Ids.XID.matcher(submission.xidOfRun(submission.conflictRetries() + 1)).matches()) {
            throw new NotBegun(xid, "the xid leaves no room for those of its repetitions");
        }
        return submission;
    }

    static void checkXid(String xid) {
        if (!Ids.XID.matcher(xid).matches()) {
            throw new NotBegun(xid, "the xid \"" + xid + "\" does not match " + Ids.XID);
        }
    }

    private static void checkNotInterrupted(String xid) {
        if (Thread.currentThread().isInterrupted()) {
            throw new NotBegun(xid, "the thread was interrupted");
        }
    }

    private CompletableFuture<Committed> carryOut(Encoded submission, boolean hasBegun) {
        Exchange exchange = new Exchange(group, submission.extraTime()).mayHaveBegun(hasBegun);
        return cancelling(exchange, new Submitter(exchange, submission).submit(reservesRuns));
    }

    /**
     * Returns a future whose cancellation ends the exchange, and whose callbacks get the library's
     * exceptions without a wrapper.
     */
    private static <T> CompletableFuture<T> cancelling(
            Exchange exchange, CompletableFuture<T> work) {
        CompletableFuture<T> result = new CompletableFuture<>();
        result.whenComplete((value, thrown) -> exchange.cancel());
        work.whenComplete((value, thrown) -> {
            if (thrown == null) {
                result.complete(value);
            } else {
                result.completeExceptionally(
                        thrown instanceof CompletionException ? thrown.getCause() : thrown);
            }
        });
        return result;
    }

    /** The options of a client. None is needed. */
    public static final class Builder {
        private final List<String> coordinators;
        private String token;
        private Path tokenFile;
        private boolean reservesRuns;
        private boolean isStrict;
        private SSLContext tls;
        private Duration deadline = Duration.ofSeconds(30);
        private PayloadCodec codec = DefaultCodec.INSTANCE;

        private Builder(String... urls) {
            coordinators = Urls.bases(urls);
            if (coordinators.isEmpty()) {
                throw new IllegalArgumentException("a client needs the URL of a coordinator");
            }
        }

        /** Sets the token for coordinators with an access file. */
        public Builder token(String value) {
            token = value;
            return this;
        }

        /** Sets a file whose token takes its place. A change counts within a second. */
        public Builder tokenFile(Path file) {
            tokenFile = file;
            return this;
        }

        /** Sets the TLS context for coordinators with https://; see {@link Tls}. */
        public Builder tls(SSLContext context) {
            tls = context;
            return this;
        }

        /** Limits how long a call may take, without the timeout of a saga. The default is 30 s. */
        public Builder deadline(Duration time) {
            deadline = time;
            return this;
        }

        /**
         * Makes `status` and `abort` follow the attempts after a conflict. No new xid may then end
         * like `.2`.
         */
        public Builder reserveRetryXids(boolean isOn) {
            reservesRuns = isOn;
            return this;
        }

        /** Has no effect, and rejects false. */
        public Builder requireOutside(boolean isOn) {
            Doubts.requireOn("requireOutside", isOn);
            return this;
        }

        /** Only implies {@link #reserveRetryXids}, and rejects false. */
        public Builder strict(boolean isOn) {
            Doubts.requireOn("strict", isOn);
            isStrict = true;
            return this;
        }

        /** Writes payloads and reads results with a mapper of Jackson 2. */
        public Builder json(ObjectMapper mapper) {
            return codec(PayloadCodec.of(mapper));
        }

        /** Writes payloads and reads results with any JSON library. */
        public Builder codec(PayloadCodec value) {
            codec = value;
            return this;
        }

        /** Creates the client. It opens no connection yet. */
        public Client build() {
            return new Client(this);
        }
    }
}
