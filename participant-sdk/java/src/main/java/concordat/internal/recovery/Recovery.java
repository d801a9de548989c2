package concordat.internal.recovery;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Group;
import concordat.Reply;
import concordat.internal.participant.CleanUp;
import concordat.internal.participant.Dialect;
import concordat.internal.participant.Dialects;
import concordat.internal.participant.Facts;
import concordat.internal.participant.Functions;
import concordat.internal.participant.Hooks;
import concordat.internal.participant.Identity;
import concordat.internal.participant.Metrics;
import concordat.internal.participant.OwnParts;
import concordat.internal.participant.Protocol;
import concordat.internal.shared.Call;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Log;
import concordat.internal.shared.Threads;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * The background thread of a service. Each second it ends branches in doubt, runs the hooks of
 * branches that other replicas have ended, and renews the registrations. It also starts clean-up.
 */
public final class Recovery {
    private static final Duration LONGEST_JOIN = Duration.ofSeconds(5);
    private static final int LONG_IN_DOUBT_MS = 60_000;
    private static final int MOST_RESERVATIONS = 100;
    private static final int MOST_TROUBLES = 100_000;
    private static final String TOO_LONG =
            "in_doubt_too_long: no coordinator or participant knows the outcome after a minute";

    private static final String NEEDS_SECRET_FILE =
            "the service does not register itself, so it needs secret-file: "
                    + "set participants.secret_file on the nodes, and derive the service's file from it with "
                    + "`concordat participant secret NAME --group-secret-file FILE`. "
                    + "Or set url and coordinators";

    /** Such a list may leave out branches that are still in doubt. */
    private static final int FULL_LIST = 100;

    private interface Task {
        void run() throws Exception;
    }

    private final RecoverySettings settings;
    private final Protocol protocol;
    private final Dialects dialects;
    private final Identity identity;
    private final Functions functions;
    private final Hooks hooks;
    private final OwnParts ownParts;
    private final Metrics metrics;
    private final CleanUp cleanUp;
    private final Thread thread = Threads.named("concordat").newThread(this::pollUntilStopped);
    private final AtomicBoolean isStarted = new AtomicBoolean();
    private final CountDownLatch stopped = new CountDownLatch(1);

    /** Reservations need the application's pool. Prepared branches must not wait behind them. */
    private final Executor reservations =
            Threads.pool("concordat-reservations", 1, MOST_RESERVATIONS);

    private final Set<String> endingReservations = ConcurrentHashMap.newKeySet();
    private final Map<String, Registration> registrations = new ConcurrentHashMap<>();
    private final Map<String, String> troubles =
            new ConcurrentHashMap<>(); // the last one of each task
    private volatile boolean isRegistering;

    public Recovery(
            RecoverySettings settings,
            Protocol protocol,
            Dialects dialects,
            Identity identity,
            Functions functions,
            Hooks hooks,
            OwnParts ownParts,
            Metrics metrics,
            CleanUp cleanUp) {
        Registration.checkUrl(settings.url(), settings.coordinators());
        settings.groups()
                .forEach(group -> Registration.checkUrl(settings.url(), group.coordinators()));
        this.settings = settings;
        this.protocol = protocol;
        this.dialects = dialects;
        this.identity = identity;
        this.functions = functions;
        this.hooks = hooks;
        this.ownParts = ownParts;
        this.metrics = metrics;
        this.cleanUp = cleanUp;
    }

    public void start() {
        if (!isStarted.getAndSet(true)) {
            thread.start();
        }
    }

    public void stop() {
        stopped.countDown();
        cleanUp.stop();
        thread.interrupt();
        try {
            thread.join(LONGEST_JOIN.toMillis());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /**
     * Registers the participants from now on. {@link #problem} names those that are not registered.
     */
    public void register() {
        isRegistering = true;
        for (String name : functions.names()) {
            register(name, name, settings.coordinators());
            for (Group group : settings.groups()) {
                register(name + " in the group " + group.name(), name, group.coordinators());
            }
        }
    }

    public boolean registers() {
        return settings.url() != null;
    }

    private void register(String subject, String name, List<String> nodes) {
        if (settings.url() != null && !nodes.isEmpty()) {
            registrations.computeIfAbsent(subject, key -> new Registration(name, nodes, settings));
        }
    }

    /** Says so if the service has participants, and no way to authenticate their coordinators. */
    public Optional<String> missingSecretFile() {
        boolean hasNodes = !settings.coordinators().isEmpty() || !settings.groups().isEmpty();
        return settings.secrets().hasFile()
                        || (registers() && hasNodes)
                        || functions.names().isEmpty()
                ? Optional.empty()
                : Optional.of(NEEDS_SECRET_FILE);
    }

    /** A service with branches in doubt stays ready, because their outcomes must reach it. */
    public Optional<String> problem() {
        if (isRegistering && missingSecretFile().isPresent()) {
            return missingSecretFile();
        }
        return metrics.hasBranchesInDoubt()
                ? Optional.empty()
                : registrations.values().stream()
                        .map(Registration::problem)
                        .filter(Objects::nonNull)
                        .findFirst();
    }

    public List<Facts.FailedRegistration> failedRegistrations() {
        return registrations.values().stream()
                .map(Registration::failure)
                .filter(Objects::nonNull)
                .toList();
    }

    private void pollUntilStopped() {
        try {
            long pause = OwnParts.PAUSE.toMillis();
            for (long waited = 0; stopped.getCount() > 0; waited += pause) {
                if (waited % 1000 == 0) {
                    poll();
                }
                attempt("decisions of joined work", this::fetchDecisions);
                stopped.await(pause, TimeUnit.MILLISECONDS);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void poll() {
        Inquiries inquiries = new Inquiries(settings, dialects, functions, metrics);
        if (isRegistering) {
            register();
            attempt("the database's id", identity::poll);
        }
        // A registration without the ids would clear them.
        boolean mayRegister = identity.isKnown();
        Map<String, String> ids = Identity.headerOf(identity.text());
        registrations.forEach((name, registration) -> {
            if (mayRegister && registration.isDue()) {
                attempt(name, () -> registration.attempt(inquiries::request, ids));
            }
        });
        if (dialects.installed().map(Dialect::awaitsRepair).orElse(true)) {
            dialects.check();
        }
        // Without an installation, start() and readiness say what is wrong.
        if (dialects.installed().isPresent()) {
            attempt("revisions of procedures", () -> dialects.connect().pollRevisions());
            attempt("hooks of branches", () -> hooks.poll(dialects.connect()));
            attempt("branches in doubt", () -> endAll(inquiries));
            cleanUp.poll();
        }
    }

    /** Logs what goes wrong, each trouble once. The next poll may succeed. */
    private void attempt(String what, Task task) {
        try {
            task.run();
            troubles.remove(what);
        } catch (Exception e) {
            String trouble = Failure.of(e).reason();
            boolean isAlarm = trouble.startsWith(TOO_LONG);
            // A branch raises one alarm, even if its silent peers change.
            String kind = isAlarm ? TOO_LONG : trouble;
            if (!kind.equals(troubles.put(what, kind)) && stopped.getCount() > 0) {
                if (isAlarm) {
                    metrics.countAlarm();
                }
                Log.LOG.log(isAlarm ? Level.ERROR : Level.WARNING, what + ": " + trouble);
            }
        }
    }

    /** Requests that wait for the rows of a part may leave no thread for its decision. */
    private void fetchDecisions() throws Exception {
        Set<String> due = ownParts.due();
        if (due.isEmpty()) {
            return;
        }
        Inquiries inquiries = new Inquiries(settings, dialects, functions, metrics);
        JsonNode prepared = dialects.connect().inDoubt(Duration.ZERO);
        for (JsonNode branch : prepared) {
            if (due.remove(Call.inDoubt(branch).key())) {
                Optional<Inquiries.Decision> decision = inquiries.decisionFor(branch);
                if (decision.isPresent()) {
                    Call call = callOf(branch, decision.get());
                    metrics.countAlarm(call, protocol.finish(call));
                }
            }
        }
        if (prepared.size() < FULL_LIST) { // the others have ended
            due.forEach(ownParts::remove);
        }
    }

    private static Call callOf(JsonNode branch, Inquiries.Decision decision) {
        Call call = Call.inDoubt(branch).as(decision.operation());
        call.body().remove("use"); // the outcome is that of the branch's own use
        return call;
    }

    private void endAll(Inquiries inquiries) throws Exception {
        Dialect database = dialects.connect();
        List<JsonNode> branches = new ArrayList<>();
        database.inDoubt(settings.grace()).forEach(branches::add);
        int prepared = branches.size();
        if (isRegistering && !functions.reservationNames().isEmpty()) {
            database.reservationsInDoubt(functions.reservationNames(), settings.grace())
                    .forEach(branches::add);
        }
        metrics.setInDoubt(branches);
        Set<String> keys = new HashSet<>();
        for (int i = 0; i < branches.size(); i++) {
            JsonNode branch = branches.get(i);
            boolean isReservation = i >= prepared;
            String key = Call.inDoubt(branch).key();
            keys.add(key);
            attempt(key, () -> end(branch, isReservation, inquiries));
        }
        if (keys.size() < FULL_LIST || troubles.size() > MOST_TROUBLES) {
            troubles.keySet().removeIf(what -> what.contains("/") && !keys.contains(what));
        }
    }

    private void end(JsonNode branch, boolean isReservation, Inquiries inquiries) throws Exception {
        Optional<Inquiries.Decision> decision = inquiries.decisionFor(branch);
        if (decision.isEmpty()) {
            if (branch.path("age_ms").asLong() > LONG_IN_DOUBT_MS) {
                String peers = String.join(", ", inquiries.silentPeers());
                String detail = peers.isEmpty() ? "" : "; these peers do not answer: " + peers;
                throw new Failure.Explained(TOO_LONG + detail);
            }
            return;
        }
        Call call = callOf(branch, decision.get());
        if (!isReservation) {
            count(call, protocol.finish(call), decision.get());
        } else if (endingReservations.size() < MOST_RESERVATIONS
                && endingReservations.add(call.key())) {
            reservations.execute(() -> endReservation(call, decision.get()));
        }
    }

    private void endReservation(Call call, Inquiries.Decision decision) {
        try {
            if (stopped.getCount() > 0) {
                attempt(
                        "reservations in doubt",
                        () -> count(call, protocol.answer(call), decision));
            }
        } finally {
            endingReservations.remove(call.key());
        }
    }

    private void count(Call call, Reply reply, Inquiries.Decision decision) {
        metrics.countAlarm(call, reply);
        if (reply.status() == 200) {
            metrics.countRecovery(decision.source());
        }
    }
}
