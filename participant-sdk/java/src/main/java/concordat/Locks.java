package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.internal.client.Exchange;
import concordat.internal.locks.Lease;
import concordat.internal.locks.LockCalls;
import concordat.internal.shared.Json;
import concordat.internal.shared.Log;

import java.lang.System.Logger.Level;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;

/**
 * Locks between services. {@link Client#locks} builds it. One object keeps one session, and renews
 * it in the background. If that fails, all its locks are lost, and the next call opens a new
 * session. Locks are not reentrant.
 *
 * <p>Each method that asks the coordinators can throw {@link LockException}. Thread-safe.
 */
public final class Locks implements AutoCloseable {
    /** The failures after which a candidate or a follower goes on, unless the object is closed. */
    private static final Set<String> PASSING =
            Set.of(
                    LockException.TAKEN,
                    LockException.LOST,
                    LockException.UNAVAILABLE,
                    LockException.CLOSED,
                    LockSession.ENDED,
                    "claim-ended");

    private final LockCalls calls;
    private final ObjectNode settings;
    private final Duration ttl;
    private final ReentrantLock opening = new ReentrantLock();
    private volatile LockSession session; // null before the first claim

    private Locks(Builder options) {
        calls = new LockCalls(options.group);
        settings = options.settings.deepCopy();
        ttl = options.ttl;
    }

    /** Does the same as {@link #acquire(List, Duration)} for one exclusive lock. */
    public HeldLock acquire(String name, Duration wait) throws InterruptedException {
        return acquire(List.of(LockRequest.exclusive(name)), wait);
    }

    /**
     * Waits until the locks are granted together. The wait is rounded up to whole seconds.
     *
     * @throws LockException with the code TAKEN after the wait, or with DEADLOCK
     */
    public HeldLock acquire(List<LockRequest> locks, Duration wait) throws InterruptedException {
        LockSession.Wait waiting = new LockSession.Wait(wait, Lease.Stopwatch.start());
        for (int attempt = 1; ; attempt++) {
            LockSession current = session(waiting);
            try {
                return current.claim(locks, waiting);
            } catch (LockException e) {
                if (!e.code().equals(LockSession.ENDED)) {
                    throw e;
                }
                current.end();
                if (attempt > 1 && waiting.isOver()) {
                    throw e;
                }
            }
        }
    }

    /** Does the same as {@link #tryAcquire(List)} for one exclusive lock. */
    public Optional<HeldLock> tryAcquire(String name) throws InterruptedException {
        return tryAcquire(List.of(LockRequest.exclusive(name)));
    }

    /** Returns the locks, or nothing if another claim holds one of them or waits for it. */
    public Optional<HeldLock> tryAcquire(List<LockRequest> locks) throws InterruptedException {
        try {
            return Optional.of(acquire(locks, Duration.ZERO));
        } catch (LockException e) {
            if (e.code().equals(LockException.TAKEN)) {
                return Optional.empty();
            }
            throw e;
        }
    }

    /**
     * Stands for election until {@link #close}, and runs the work on this thread in each term. The
     * work is interrupted when the lock is lost. If it returns, another candidate may lead. If it
     * throws while it leads, this method throws too.
     */
    public <E extends Exception> void lead(String name, HeldLock.Work<E> work)
            throws E, InterruptedException {
        while (!calls.isClosed()) {
            try (HeldLock term = acquire(name, Duration.ofDays(1))) {
                term.run(work);
            } catch (LockException e) {
                tolerate(name, e);
            }
        }
    }

    /**
     * Runs the work under the lock, unless it was done under this key before. Returns true if it
     * has run now. If the work throws or the lock is lost, the key stays open for the next call.
     */
    public <E extends Exception> boolean once(
            String name, String key, Duration wait, HeldLock.Work<E> work)
            throws E, InterruptedException {
        String path = pathOf(name) + "/done";
        try (HeldLock lock = acquire(name, wait)) {
            if (get(path + "?name=" + encode(key), "done", 0).path("done").asBoolean()) {
                return false;
            }
            lock.run(work);
            lock.beforeRecording(key);
            calls.request(
                    LockCalls.message("POST", path, Json.object().put("name", key), 0),
                    "done",
                    calls.deadline());
            return true;
        }
    }

    /** Returns the holders of a lock, at most 100. A free lock has none. */
    public List<LockHolder> holders(String name) throws InterruptedException {
        return LockHolder.allOf(get(pathOf(name), "token", 0));
    }

    /**
     * Passes the holders to the listener on this thread, at once and after each change, until
     * {@link #close}. Changes in quick succession may count as one.
     */
    public void follow(String name, Consumer<List<LockHolder>> listener)
            throws InterruptedException {
        List<LockHolder> known = null;
        String query = "";
        while (!calls.isClosed()) {
            try {
                JsonNode lock =
                        get(
                                pathOf(name) + query,
                                "token",
                                query.isEmpty() ? 0 : LockCalls.LONGEST_HOLD_SECONDS);
                query = "?unless_version=" + encode(lock.path("version").asText());
                List<LockHolder> holders = LockHolder.allOf(lock);
                if (!holders.equals(known)) {
                    known = holders;
                    listener.accept(holders);
                }
            } catch (LockException e) {
                tolerate(name, e);
                query = "";
            }
        }
    }

    /**
     * Cancels all holders, frees their locks, and ends all calls. It waits up to 3 s for the
     * coordinators.
     */
    @Override
    public void close() {
        calls.close();
        if (session != null) {
            session.close();
        }
    }

    private LockSession session(LockSession.Wait wait) throws InterruptedException {
        if (!opening.tryLock(wait.patience(calls.deadline()).toMillis(), TimeUnit.MILLISECONDS)) {
            throw new LockException(
                    LockException.UNAVAILABLE, "no coordinator has opened the session");
        }
        try {
            if (session == null || !session.isAlive()) {
                session = LockSession.open(calls, settings, ttl, wait);
            }
            if (calls.isClosed()) { // close() may have missed the new session
                session.close();
            }
            return session;
        } finally {
            opening.unlock();
        }
    }

    private void tolerate(String name, LockException failure) {
        if (!PASSING.contains(failure.code())) {
            throw failure;
        } else if (!calls.isClosed()) {
            Log.LOG.log(Level.INFO, name + ": " + failure.getMessage());
        }
    }

    private JsonNode get(String path, String member, int waitSeconds) throws InterruptedException {
        return calls.request(
                LockCalls.message("GET", path, null, waitSeconds), member, calls.deadline());
    }

    private static String pathOf(String name) {
        return "/v1/locks/" + encode(name);
    }

    private static String encode(String text) {
        return URLEncoder.encode(text, StandardCharsets.UTF_8).replace("+", "%20");
    }

    /** The options of a session. None is needed. */
    public static final class Builder {
        private final Exchange.Group group;
        private final ObjectNode settings;
        private Duration ttl = Duration.ofSeconds(15);

        Builder(Exchange.Group group, String owner) {
            if (!owner.matches("[A-Za-z0-9._:/-]{1,128}")) {
                throw new IllegalArgumentException(
                        "the owner \"" + owner + "\" does not match [A-Za-z0-9._:/-]{1,128}");
            }
            this.group = group;
            this.settings = Json.object().put("owner", owner);
        }

        /**
         * Sets how long after the last renewal others may get the locks, from 1 to 60 s. The
         * default is 15 s.
         */
        public Builder ttl(Duration time) {
            ttl = checked("ttl", time, 1);
            return this;
        }

        /**
         * Makes others wait up to 60 s longer after a session has expired, for resources that
         * cannot compare tokens.
         */
        public Builder delay(Duration time) {
            settings.put("delay", checked("delay", time, 0).toMillis() + "ms");
            return this;
        }

        /** Sets texts that others see with the holder, such as its address. */
        public Builder metadata(Map<String, String> texts) {
            texts.forEach(settings.putObject("metadata")::put);
            return this;
        }

        /** Creates the object. Its first claim opens the session. */
        public Locks build() {
            return new Locks(this);
        }

        private static Duration checked(String name, Duration time, int leastSeconds) {
            if (time.toSeconds() < leastSeconds || time.compareTo(Duration.ofMinutes(1)) > 0) {
                throw new IllegalArgumentException(
                        name + " must be from " + leastSeconds + " to 60 s");
            }
            return time;
        }
    }
}
