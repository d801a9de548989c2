package concordat.internal.participant;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Refused;
import concordat.internal.shared.Call;
import concordat.internal.shared.Json;

import java.sql.Connection;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The functions of a service, by the names of its participants. Thread-safe. */
public final class Functions {
    /** A function of the application on JSON. `result` is that of the step to undo, or null. */
    public interface Action {
        Object run(Connection connection, JsonNode payload, JsonNode result) throws Exception;
    }

    /** The functions of a reservation by operation: prepare, commit and abort. */
    public record Reserving(Map<String, Action> actions, boolean releaseWhenBegun) {}

    private final Map<String, Action> works = new ConcurrentHashMap<>();
    private final Map<String, Action> undos = new ConcurrentHashMap<>();
    private final Map<String, Reserving> reservations = new ConcurrentHashMap<>();

    private volatile String joined; // the name of joined work, or null

    /**
     * Joined work may share its name with a function, because both end as prepared transactions.
     */
    public synchronized void addJoined(String name) {
        if (joined != null) {
            throw new IllegalStateException(
                    "the service already joins as " + joined + ": use that object");
        }
        checkUnused(name, reservations.keySet());
        joined = name;
    }

    public boolean joins() {
        return joined != null;
    }

    public synchronized void addWork(String name, Action action) {
        checkUnused(name, functionNames());
        works.put(name, action);
    }

    public synchronized void addUndo(String name, Action action) {
        checkUnused(name, undos.keySet());
        undos.put(name, action);
    }

    public synchronized void addReservation(String name, Reserving reservation) {
        checkUnused(name, names());
        reservations.put(name, reservation);
    }

    private static void checkUnused(String name, Set<String> names) {
        if (names.contains(name)) {
            throw new IllegalArgumentException(name + " is there twice");
        }
    }

    public Set<String> names() {
        return Stream.concat(functionNames().stream(), Stream.ofNullable(joined))
                .collect(Collectors.toUnmodifiableSet());
    }

    private Set<String> functionNames() {
        Set<String> names = new HashSet<>(works.keySet());
        names.addAll(reservations.keySet());
        return Set.copyOf(names);
    }

    public Set<String> reservationNames() {
        return Set.copyOf(reservations.keySet());
    }

    /**
     * A service with one participant takes calls under any name, so that it can be registered under
     * another one.
     */
    private String nameOf(Call call) {
        return works.size() + reservations.size() == 1
                ? functionNames().iterator().next()
                : call.participant();
    }

    Optional<Reserving> reservation(Call call) {
        return call.isUndo() || call.participant().equals(joined)
                ? Optional.empty()
                : Optional.ofNullable(reservations.get(nameOf(call)));
    }

    /** Runs the work or the undo that the call asks for, and returns its result. */
    Object run(Connection connection, Call call) throws Exception {
        String name = nameOf(call);
        Action action = (call.isUndo() ? undos : works).get(name);
        if (action == null) {
            throw new Refused(
                    "this service has no " + (call.isUndo() ? "undo " : "participant ") + name);
        } else if (call.isUndo()) {
            return action.run(
                    connection,
                    Json.member(call.payload(), "payload"),
                    Json.member(call.payload(), "result"));
        }
        return action.run(connection, call.payload(), null);
    }
}
