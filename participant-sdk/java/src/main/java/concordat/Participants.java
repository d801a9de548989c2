package concordat;

import com.fasterxml.jackson.databind.ObjectMapper;

import concordat.internal.adapters.Pools;
import concordat.internal.adapters.Routers;
import concordat.internal.client.Coordination;
import concordat.internal.client.Exchange;
import concordat.internal.client.GroupList;
import concordat.internal.client.PreferredNode;
import concordat.internal.client.RemoteCoordination;
import concordat.internal.events.OutboxRules;
import concordat.internal.joining.Forwarder;
import concordat.internal.joining.JoinedStore;
import concordat.internal.joining.OpenParts;
import concordat.internal.joining.Voter;
import concordat.internal.mysql.Mysql;
import concordat.internal.participant.Batches;
import concordat.internal.participant.Blockers;
import concordat.internal.participant.CleanUp;
import concordat.internal.participant.Database;
import concordat.internal.participant.DecisionConnections;
import concordat.internal.participant.Dialect;
import concordat.internal.participant.Dialects;
import concordat.internal.participant.Dispatcher;
import concordat.internal.participant.Facts;
import concordat.internal.participant.Functions;
import concordat.internal.participant.Hooks;
import concordat.internal.participant.Identity;
import concordat.internal.participant.Metadata;
import concordat.internal.participant.Metrics;
import concordat.internal.participant.OwnParts;
import concordat.internal.participant.Places;
import concordat.internal.participant.Protocol;
import concordat.internal.participant.Routes;
import concordat.internal.participant.Secrets;
import concordat.internal.participant.Worker;
import concordat.internal.postgres.Postgres;
import concordat.internal.recovery.Recovery;
import concordat.internal.recovery.RecoverySettings;
import concordat.internal.shared.Call;
import concordat.internal.shared.DefaultCodec;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Log;
import concordat.internal.shared.Payloads;
import concordat.internal.shared.Requests;
import concordat.internal.shared.Token;
import concordat.internal.shared.Urls;

import java.io.InputStream;
import java.lang.System.Logger.Level;
import java.nio.file.Path;
import java.sql.Connection;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;

import javax.net.ssl.SSLContext;
import javax.sql.DataSource;

/**
 * The participants of a service: names, the work that is done under each, and the routes that
 * coordinators call.
 *
 * <pre>
 * Participants service = Participants.builder(new JoiningDataSource(pool)).coordinators(urls).url("http://orders:8080").build();
 * service.on("orders", PlaceOrder.class, (connection, order) -> { ... });
 * service.start();
 * </pre>
 *
 * Thread-safe. Each process that serves the routes calls start() once, after on() and undo().
 */
public final class Participants implements AutoCloseable {
    /** The work of a participant. It runs in a transaction that it cannot commit or roll back. */
    @FunctionalInterface
    public interface Work<P> {
        /**
         * Does the work, and returns its result or null. A step always passes the result on, and a
         * branch if the client asks. The connection stops working afterwards.
         *
         * @throws Conflict another transaction is in the way
         * @throws TryLater the coordinator shall call again
         * @throws Exception any other exception, such as {@link Refused}, aborts the transaction
         */
        Object run(Connection connection, P payload) throws Exception;
    }

    /** The undo of a step. It runs in a transaction too. */
    @FunctionalInterface
    public interface Undo<P, R> {
        /**
         * Undoes a step. It gets the step's result, and the payload of the compensation or else of
         * the step. Exceptions count as in {@link Work}.
         */
        void run(Connection connection, P payload, R result) throws Exception;
    }

    private final Functions functions = new Functions();
    private final Metrics metrics = new Metrics();
    private final Hooks hooks = new Hooks();
    private final Map<Object, Call> rehearsed = new ConcurrentHashMap<>();
    private final DataSource pool;
    private final PayloadCodec codec;
    private final DecisionConnections decisions;
    private final Dialects database;
    private final Events events;
    private final Protocol protocol;
    private final Dispatcher dispatcher;
    private final Recovery recovery;
    private final Readiness readiness;
    private final Routes routes;
    private final int maxPrepares;
    private final Duration stopTimeout;
    private final Places places;
    private final Exchange.Group group;
    private final GroupList groups; // null unless they take the place of `group`
    private final JoinedStore joinedStore;
    private final OpenParts openParts;
    private final Doubts doubts;
    private final Metadata metadata;
    private final Builder options;

    /** The participants of further databases, by the paths that their URLs add. */
    private final Map<String, Participants> seconds = new ConcurrentHashMap<>();

    private volatile boolean isStopped;
    private boolean isClosed;

    /** `path` is empty, unless this is the participant of a further database. */
    private Participants(Builder options, DataSource pool, String path) {
        this.options = options;
        this.pool = pool;
        DataSource ofDecisions = path.isEmpty() ? options.decisions : null;
        codec = options.codec;
        maxPrepares = options.placesIn(pool);
        stopTimeout = options.stopTimeout;
        Database plain = new Database(pool);
        Transactions store =
                path.isEmpty() && options.transactions != null ? options.transactions : plain;
        Secrets secrets = new Secrets(options.secretFile);
        decisions = new DecisionConnections(pool, ofDecisions);
        database =
                new Dialects(
                        decisions,
                        new Postgres(
                                plain, decisions, options.mayPrepare ? options.maxPrepares : 0),
                        new Mysql(
                                plain,
                                decisions,
                                options.mayPrepare,
                                options.ignoredTables,
                                System::nanoTime));
        doubts = new Doubts(metrics::countDoubt);
        events = new Events(database, store, codec, metrics, doubts, options.maxPayloadBytes);
        OwnParts ownParts = new OwnParts();
        Identity identity = new Identity(database);
        metadata = // a further database has only joined work
                path.isEmpty()
                        ? new Metadata(options.metadata, options.settings)
                        : new Metadata(List.of(), Map.of());
        Worker worker =
                new Worker(
                        database,
                        store,
                        hooks,
                        events,
                        codec,
                        doubts,
                        Routers.below(pool, ofDecisions == null, true),
                        ownParts,
                        metadata,
                        (call, owner, connection, state) ->
                                new Branch(
                                        call,
                                        connection,
                                        state,
                                        codec,
                                        events.outbox,
                                        owner::fence));
        protocol = new Protocol(worker, functions, metrics);
        Blockers blockers = new Blockers(this::blockers);
        places = new Places(maxPrepares, options.maxQueued, this::mayTakeSparePlace, blockers);
        dispatcher = new Dispatcher(protocol, places, hooks, metrics, () -> isStopped);
        joinedStore =
                new JoinedStore(
                        worker,
                        pool,
                        places,
                        () -> isStopped,
                        metrics,
                        new Voter(identity, dispatcher::answer));
        openParts = new OpenParts(options.instanceUrl, secrets);
        group =
                new Exchange.Group(
                        options.coordinators,
                        new Requests(new Token(options.token, options.tokenFile), options.tls),
                        options.deadline,
                        new PreferredNode(),
                        Client.EXCEPTIONS);
        groups = options.groups;
        RecoverySettings settings =
                new RecoverySettings(
                        group.requests(),
                        secrets,
                        options.coordinators,
                        groups == null ? List.of() : groups.all(),
                        options.url == null ? null : options.url + path,
                        options.grace,
                        metadata.keys());
        CleanUp cleanUp = new CleanUp(database);
        metrics.watch(cleanUp);
        recovery =
                new Recovery(
                        settings, protocol, database, identity, functions, hooks, ownParts, metrics,
                        cleanUp);
        readiness = new Readiness(secrets, database, store, functions, metadata);
        routes =
                new Routes(
                        secrets,
                        identity,
                        new Facts(
                                database,
                                groups == null ? 1 : groups.all().size(),
                                group.requests(),
                                recovery.registers(),
                                recovery::failedRegistrations,
                                readiness::sharesPooler,
                                cleanUp),
                        dispatcher,
                        options.takesBatches ? new Batches(dispatcher, blockers) : null);
    }

    /**
     * While decisions share the pool, no call passes the places: it would take their connection.
     */
    private boolean mayTakeSparePlace(String xid) {
        return hooks.hasBranchOf(xid) && !decisions.sharesThePool();
    }

    private Blockers.Answer blockers() throws Exception {
        return decisions.sharesThePool() ? Blockers.Answer.UNKNOWN : database().blockers();
    }

    /**
     * Returns a builder for a service whose work uses this PostgreSQL, MySQL or MariaDB database.
     */
    public static Builder builder(DataSource database) {
        return new Builder(database);
    }

    /**
     * Takes part under this name. The payload is read as the given type: a record, a class, Map or
     * JsonNode.
     *
     * @throws IllegalArgumentException the name is taken
     */
    public <P> Participants on(String name, Class<P> payload, Work<? super P> work) {
        functions.addWork(name, action(payload, work));
        return this;
    }

    /**
     * Undoes steps of sagas that were done under this name. Without it they cannot be undone.
     *
     * @throws IllegalArgumentException the name already has an undo
     */
    public <P, R> Participants undo(
            String name, Class<P> payload, Class<R> result, Undo<? super P, ? super R> undo) {
        functions.addUndo(
                name,
                (connection, json, done) -> {
                    undo.run(
                            connection,
                            Payloads.read(codec, json, payload, false),
                            Payloads.read(codec, done, result, false));
                    return null;
                });
        return this;
    }

    /**
     * Takes part under this name with a reservation, which holds no locks until the decision.
     *
     * @throws IllegalArgumentException the name is taken
     */
    public <P> Participants reservation(
            String name, Class<P> payload, Reservation<? super P> reservation) {
        Map<String, Functions.Action> actions =
                Map.of(
                        "prepare",
                        reservation instanceof Reservation.WithResult<? super P> returning
                                ? action(payload, returning::reserveWithResult)
                                : action(payload, true, reservation::reserve),
                        "commit",
                        action(payload, false, reservation::confirm),
                        "abort",
                        action(payload, false, reservation::release));
        functions.addReservation(
                name, new Functions.Reserving(actions, reservation.releaseWhenBegun()));
        return this;
    }

    private interface Procedure<P> {
        void run(Connection connection, P payload) throws Exception;
    }

    private <P> Functions.Action action(Class<P> payload, Work<? super P> work) {
        return (connection, json, none) ->
                Results.await(work.run(connection, Payloads.read(codec, json, payload, true)));
    }

    private <P> Functions.Action action(
            Class<P> payload, boolean isNewWork, Procedure<P> procedure) {
        return (connection, json, none) -> {
            procedure.run(connection, Payloads.read(codec, json, payload, isNewWork));
            return null;
        };
    }

    /**
     * Takes part in joined transactions under this name, as a caller or with endpoints. Call it
     * once, before start().
     *
     * <p>Joining is beta: see docs/reference/stability.md.
     *
     * @throws IllegalArgumentException the name does not match `[a-z0-9-]{1,63}`, or a reservation
     *     has it
     * @throws IllegalStateException no coordinators are set, or it was called before
     */
    public Joining joining(String name) {
        var host =
                new Joining.Host(this, joinedStore, openParts, this::forwarder, this::addDatabase);
        Joining joining = new Joining(name, coordination(), host, doubts);
        functions.addJoined(name);
        openParts().setName(name);
        return joining;
    }

    /** Its routes lie below those of this service, so servers and proxies need no further rule. */
    private Joining addDatabase(String name, DataSource second) {
        String path = "/v1/branches/of/" + name;
        Participants service = new Participants(options, second, path);
        Joining joining = service.joining(name);
        seconds.put(path, service);
        return joining;
    }

    OpenParts openParts() {
        return openParts;
    }

    private Forwarder forwarder() {
        return new Forwarder(options.tls, options.url);
    }

    private Coordination coordination() {
        if (groups == null) {
            return RemoteCoordination.of(group);
        }
        return groups.coordination(
                groups.all().stream()
                        .collect(
                                Collectors.toMap(
                                        one -> one, one -> group.withNodes(one.coordinators()))));
    }

    /** Returns the names under which the service takes part. */
    public Set<String> names() {
        return functions.names();
    }

    /** Returns the outbox and the inbox of the service's database. They need no start(). */
    public Events events() {
        return events;
    }

    /**
     * Does what {@link Branch#fence} does in the transaction of this thread, which may be a local
     * one of Spring.
     *
     * @throws IllegalStateException there is no such transaction
     */
    public void fence(String lock, long token) {
        if (!Events.unchecked(
                () -> events.join((connection, flush) -> fence(connection, lock, token)))) {
            throw new IllegalStateException(
                    "a fence needs a transaction: begin one, or pass its connection");
        }
    }

    /** Does what {@link Branch#fence} does in the transaction of the connection. */
    public void fence(Connection connection, String lock, long token) {
        joinedStore.worker().fence(connection, lock, token);
    }

    /** Returns the metrics in the Prometheus text format. */
    public String metrics() {
        return metrics.text();
    }

    /**
     * Passes each metric to a registry of the application: those that exist now, and later ones
     * when they appear.
     */
    public void registerMetrics(Consumer<Metric> registry) {
        metrics.subscribe(registry);
    }

    /**
     * Returns what keeps the service from taking part, with the remedy, for readiness. It asks the
     * database.
     */
    public Optional<String> problem() {
        return readiness
                .problem()
                .or(recovery::problem)
                .or(() ->
                        seconds.values().stream()
                                .flatMap(one ->
                                        one
                                                .problem()
                                                .map(text ->
                                                        String.join("", one.names()) + ": " + text)
                                                .stream())
                                .findFirst());
    }

    /**
     * Starts the thread that ends branches in doubt. Call it before the application's migrations,
     * which would wait for the locks of such branches.
     */
    public void startRecovery() {
        seconds.values().forEach(Participants::startRecovery);
        recovery.start();
    }

    /**
     * Logs the problem, if there is one. Then it starts recovery, unless that runs, and registers
     * the participants.
     *
     * @throws IllegalStateException the driver reconnects silently, a service on MySQL has
     *     `settings`, or a service with handlers or joining has a pool that is no {@link
     *     JoiningDataSource}
     */
    public void start() {
        problem()
                .or(recovery::missingSecretFile)
                .ifPresent(problem -> Log.LOG.log(Level.ERROR, problem));
        readiness.checkStart(pool, decisions, maxPrepares);
        seconds.values().forEach(Participants::start);
        recovery.register();
        recovery.start();
    }

    /**
     * Answers new work of coordinators and other services with 503. Then it waits up to
     * `stopTimeout` for the branches that are open or prepared in this process. The service's own
     * transactions still run, and so does recovery. For a graceful shutdown, call it before the
     * server stops, and {@link #stop} after the server has finished its requests.
     */
    public synchronized void drain() {
        if (isClosed) {
            return;
        }
        List<Participants> all = withSeconds();
        all.forEach(one -> one.isStopped = true);
        long deadline = System.nanoTime() + stopTimeout.toNanos();
        try {
            for (Participants one : all) {
                one.awaitWork(deadline);
            }
            for (Participants one : all) {
                one.awaitBranches(deadline);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            all.forEach(one -> one.openParts().close());
        }
    }

    /**
     * Calls {@link #drain}. Then it ends recovery and closes the library's own connections. Call
     * one of the two before the server stops: commits and aborts are served until then.
     */
    public synchronized void stop() {
        if (isClosed) {
            return;
        }
        try {
            drain();
        } finally {
            isClosed = true;
            for (Participants one : withSeconds()) {
                one.recovery.stop();
                one.decisions.close();
            }
        }
    }

    private List<Participants> withSeconds() {
        return Stream.concat(Stream.of(this), seconds.values().stream()).toList();
    }

    private void awaitWork(long deadline) throws InterruptedException {
        rehearsed.values().forEach(call -> dispatcher.answer(call.as("abort")));
        openParts().abortRehearsed();
        places.awaitIdle(deadline);
    }

    private void awaitBranches(long deadline) throws InterruptedException {
        places.awaitIdle(deadline); // work in another database may have come here meanwhile
        int left = hooks.awaitBranches(deadline);
        if (left > 0) {
            Log.LOG.log(
                    Level.WARNING,
                    left
                            + " branches stay prepared until another replica or the next start ends them");
        }
    }

    /** Calls {@link #stop}. Close the DataSource afterwards. */
    @Override
    public void close() {
        stop();
    }

    /**
     * Returns the service on which to call {@link #serve} for this path. It is this one, unless
     * {@link Joining#addDatabase} has added another.
     */
    public Participants serviceFor(String path) {
        return seconds.keySet().stream()
                .filter(own -> path.contains(own + "/v1/branches/"))
                .map(seconds::get)
                .findFirst()
                .orElse(this);
    }

    /**
     * Answers a request below /v1/branches/. Call it from any HTTP server, and send the answer as
     * application/json.
     *
     * @param path without the query; it may have a prefix
     * @param header gives the value of a header, whose name has any case, or null
     */
    public Reply serve(String method, String path, UnaryOperator<String> header, InputStream body) {
        return serviceFor(path).routes.serve(method, path, header, body);
    }

    /**
     * Returns the headers to send with each answer of {@link #serve}. Call it after that method.
     * They offer batches, and name the database.
     */
    public Map<String, String> replyHeaders() {
        Map<String, String> headers = new HashMap<>(routes.identity().replyHeaders());
        if (routes.batches() != null) {
            headers.put("Concordat-Batch", "requests");
            headers.put("Concordat-Batch-Prepares", "1");
        }
        return Map.copyOf(headers);
    }

    /** Answers a call of a test, and waits for the hooks. */
    Reply rehearse(Call call) throws Exception {
        Reply reply = protocol.answer(call);
        hooks.awaitHooks(System.nanoTime() + Duration.ofMinutes(1).toNanos());
        return reply;
    }

    /** Returns the prepare of each open branch of a rehearsal. */
    Map<Object, Call> rehearsed() {
        return rehearsed;
    }

    Dialect database() throws Exception {
        return database.connect();
    }

    Metadata metadata() {
        return metadata;
    }

    PayloadCodec codec() {
        return codec;
    }

    /** The options of a service. None is needed. */
    public static final class Builder {
        private final DataSource database;
        private DataSource decisions;
        private List<String> coordinators = List.of();
        private GroupList groups;
        private String url;
        private String instanceUrl;
        private Path secretFile;
        private String token;
        private Path tokenFile;
        private SSLContext tls;
        private int maxPrepares = 8;
        private boolean growsWithPool;
        private int maxQueued = 64;
        private boolean takesBatches;
        private int maxPayloadBytes = OutboxRules.DEFAULT_PAYLOAD_BYTES;
        private boolean mayPrepare = true;
        private List<String> ignoredTables = List.of();
        private List<String> metadata = List.of();
        private Map<String, String> settings = Map.of();
        private Duration grace = Duration.ofSeconds(5);
        private Duration stopTimeout = Duration.ofSeconds(10);
        private Duration deadline = Duration.ofSeconds(30);
        private Transactions transactions;
        private PayloadCodec codec = DefaultCodec.INSTANCE;

        private Builder(DataSource database) {
            this.database = database;
        }

        /**
         * Sets the base URLs of all coordinator nodes.
         *
         * @throws IllegalArgumentException one is no http:// or https:// URL
         */
        public Builder coordinators(String... urls) {
            coordinators = Urls.bases(urls);
            return this;
        }

        /**
         * Sets all groups, in place of the coordinators, for a service that takes part in several.
         *
         * <p>Sharding is beta: see docs/reference/stability.md.
         *
         * @throws IllegalArgumentException the list is invalid
         */
        public Builder groups(List<Group> all) {
            groups = all.isEmpty() ? null : new GroupList(all);
            return this;
        }

        /**
         * Sets where coordinators and other participants reach this service. Without it, or if it
         * is empty, register the participants with `concordat participant set`, and set {@link
         * #secretFile}.
         *
         * @throws IllegalArgumentException it is no http:// or https:// URL
         */
        public Builder url(String baseUrl) {
            url = baseUrl == null || baseUrl.isEmpty() ? null : Urls.base(baseUrl);
            return this;
        }

        /**
         * Sets where the other replicas reach this process, such as `http://10.0.3.7:8080`. A
         * joined transaction may then call the service several times. It needs {@link #secretFile}.
         *
         * @throws IllegalArgumentException it has a path or a wildcard address, or is no URL
         */
        public Builder instanceUrl(String baseUrl) {
            instanceUrl = Urls.instance(baseUrl);
            return this;
        }

        /**
         * Sets the file with the output of `concordat participant secret`, one secret on a line.
         * Without it the service gets a secret from its cluster when it registers, so a service
         * without {@link #url} needs the file.
         */
        public Builder secretFile(Path file) {
            secretFile = file;
            return this;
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

        /**
         * Sets the TLS context for coordinators and participants with https://; see {@link Tls}.
         */
        public Builder tls(SSLContext context) {
            tls = context;
            return this;
        }

        /**
         * Limits the branches whose work runs at the same time. The default is 8. The connection
         * pool and the server need at least two more connections and threads, because a transaction
         * may exceed the limit while others wait for its rows.
         */
        public Builder maxPrepares(int number) {
            maxPrepares = number;
            return this;
        }

        /**
         * Raises `maxPrepares` to two less than the size of the pool, if the library can see that.
         * The default is off. Spring Boot turns it on unless `max-prepares` is set.
         */
        public Builder maxPreparesByPool(boolean isOn) {
            growsWithPool = isOn;
            return this;
        }

        private int placesIn(DataSource pool) {
            return Math.max(maxPrepares, growsWithPool ? Pools.size(pool).orElse(0) - 2 : 0);
        }

        /**
         * Limits the calls that wait for one of these places. The default is 64. Each keeps a
         * thread of the server, which needs further threads for commits and aborts.
         */
        public Builder maxQueued(int number) {
            maxQueued = number;
            return this;
        }

        /**
         * Lets coordinators send several calls in one request, which saves processor time under
         * load. The default is off. Such a call runs on a thread of the library, without the state
         * that filters have set for the HTTP request.
         */
        public Builder batches(boolean areOn) {
            takesBatches = areOn;
            return this;
        }

        /** Has no effect, and rejects false. */
        public Builder strict(boolean isOn) {
            Doubts.requireOn("strict", isOn);
            return this;
        }

        /** Limits the payload of an event. The default is 900,000, which suits a default relay. */
        public Builder maxPayloadBytes(int bytes) {
            if (bytes < 1) {
                throw new IllegalArgumentException("maxPayloadBytes must be positive");
            }
            maxPayloadBytes = bytes;
            return this;
        }

        /**
         * Switches prepared transactions on or off. The default is on. Without them the service has
         * sagas and reservations, and needs neither max_prepared_transactions on PostgreSQL nor a
         * global right on MySQL.
         */
        public Builder preparedTransactions(boolean areOn) {
            mayPrepare = areOn;
            return this;
        }

        /**
         * Names tables of MySQL or MariaDB that are not InnoDB and that no branch writes. Readiness
         * accepts them.
         */
        public Builder ignoredTables(String... names) {
            ignoredTables = List.of(names);
            return this;
        }

        /** Declares the keys of a transaction's metadata that {@link Branch#metadata} gives. */
        public Builder metadata(String... keys) {
            metadata = List.of(keys);
            return this;
        }

        /**
         * Maps settings of PostgreSQL to keys of the metadata, and declares these keys. Each
         * function runs with their values, for row-level security. Work without a value is refused.
         */
        public Builder settings(Map<String, String> keysBySetting) {
            settings = Map.copyOf(keysBySetting);
            return this;
        }

        /**
         * Sets the age at which the service asks for the outcome of a prepared branch. The default
         * is 5 s.
         */
        public Builder grace(Duration age) {
            grace = age;
            return this;
        }

        /**
         * Limits how long {@link Participants#stop} waits for prepared branches. The default is 10
         * s.
         */
        public Builder stopTimeout(Duration time) {
            stopTimeout = time;
            return this;
        }

        /**
         * Sets a second pool with the same database and role, for commits, aborts and recovery.
         * Without it the library copies a HikariCP pool, and keeps one connection of any other.
         * With XA on MySQL it copies HikariCP and Druid, and any other pool needs this option.
         *
         * <p>A subclass of HikariCP's pool that overrides getConnection() counts as another pool.
         */
        public Builder decisions(DataSource secondPool) {
            decisions = secondPool;
            return this;
        }

        /**
         * Limits how long a joined transaction repeats a request to the coordinators. The default
         * is 30 s.
         */
        public Builder deadline(Duration time) {
            deadline = time;
            return this;
        }

        /** Runs the work in transactions of a framework. */
        public Builder transactions(Transactions framework) {
            transactions = framework;
            return this;
        }

        /** Reads payloads, and writes results and events, with a mapper of Jackson 2. */
        public Builder json(ObjectMapper mapper) {
            return codec(PayloadCodec.of(mapper));
        }

        /** Reads payloads, and writes results and events, with any JSON library. */
        public Builder codec(PayloadCodec value) {
            codec = value;
            return this;
        }

        /**
         * Creates the service. It opens no connection yet.
         *
         * @throws IllegalArgumentException the coordinators could not call the service's URL, or
         *     `instanceUrl` lacks a secret
         */
        public Participants build() {
            if (groups != null && !coordinators.isEmpty()) {
                throw new IllegalArgumentException("set either coordinators or groups, not both");
            } else if (instanceUrl != null
                    && (secretFile == null || secretFile.toString().isEmpty())) {
                throw new IllegalArgumentException(
                        "instance-url needs a secret, which signs the tickets: set secret-file");
            }
            return new Participants(this, database, "");
        }
    }
}
