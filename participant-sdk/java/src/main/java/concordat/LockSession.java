package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.internal.client.Exchange;
import concordat.internal.locks.Lease;
import concordat.internal.locks.LockCalls;
import concordat.internal.shared.Ids;
import concordat.internal.shared.Json;
import concordat.internal.shared.Log;
import concordat.internal.shared.Threads;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * A session at the coordinators, and its claims. One thread renews it. A second one ends it on
 * time, even while a renewal hangs. Thread-safe.
 */
final class LockSession {
    static final String ENDED = "session-ended";

    /** A timed wait does not count a machine's sleep, so the lease is read at least this often. */
    private static final long LONGEST_WATCH_MS = 250;

    /** Silent nodes get this long however short the wait is, so that an election fits in. */
    private static final Duration LEAST_PATIENCE = Duration.ofSeconds(5);

    /** How long a claim may queue. With a zero `time` it only tries. */
    record Wait(Duration time, Lease.Stopwatch since) {
        boolean queues() {
            return !time.isZero();
        }

        Duration left() {
            return time.minusMillis(since.elapsed());
        }

        boolean isOver() {
            return left().compareTo(Duration.ZERO) <= 0;
        }

        int secondsToHold() {
            Duration left = left();
            return left.toSeconds() >= LockCalls.LONGEST_HOLD_SECONDS
                    ? LockCalls.LONGEST_HOLD_SECONDS
                    : (int) Math.max(0, left.plusMillis(999).toSeconds());
        }

        Duration patience(Duration deadline) {
            return queues()
                    ? Collections.min(
                            List.of(deadline, Collections.max(List.of(left(), LEAST_PATIENCE))))
                    : deadline;
        }
    }

    private final LockCalls calls;
    private final String id;
    private final Lease lease;
    private final CountDownLatch ended = new CountDownLatch(1);
    private final Map<HeldLock, Thread> holders = new ConcurrentHashMap<>();
    private final Set<CompletableFuture<?>> releases = ConcurrentHashMap.newKeySet();

    private LockSession(LockCalls calls, String id, Duration ttl, Lease.Stopwatch sent) {
        this.calls = calls;
        this.id = id;
        this.lease = new Lease(ttl.toMillis(), sent, this::free);
    }

    static LockSession open(LockCalls calls, ObjectNode settings, Duration ttl, Wait wait)
            throws InterruptedException {
        ObjectNode body =
                settings.deepCopy().put("key", Ids.randomId()).put("ttl", ttl.toMillis() + "ms");
        Lease.Stopwatch sent = Lease.Stopwatch.start();
        JsonNode answer =
                calls.request(
                        LockCalls.message("POST", "/v1/sessions", body, 0),
                        "session",
                        wait.patience(calls.deadline()));
        LockSession session = new LockSession(calls, answer.path("session").asText(), ttl, sent);
        session.repeat("concordat-renewal", session.lease::pause, session::renew);
        session.repeat(
                "concordat-lease",
                () -> Math.min(session.lease.left(), LONGEST_WATCH_MS),
                () -> {});
        return session;
    }

    boolean isAlive() {
        return lease.left() > 0;
    }

    /** Starts a thread that runs the task after each pause, and ends the session with the lease. */
    private void repeat(
            String name, LongSupplier pause, TransactionContext.Action<InterruptedException> task) {
        Runnable loop =
                () -> {
                    try {
                        while (!ended.await(pause.getAsLong() + 1, TimeUnit.MILLISECONDS)
                                && isAlive()) {
                            task.run();
                        }
                    } catch (InterruptedException e) {
                        Thread.currentThread().interrupt();
                    } finally {
                        end();
                    }
                };
        Threads.named(name).newThread(loop).start();
    }

    private void renew() throws InterruptedException {
        Lease.Renewal renewal = lease.renew(Lease.Stopwatch.start());
        Exchange.Message message =
                new Exchange.Message(
                        "POST",
                        "",
                        "/v1/sessions/" + id + "/renew",
                        null,
                        0,
                        Duration.ofMillis(lease.attempt()));
        try {
            Set<String> claims = new HashSet<>();
            calls.request(message, "session", Duration.ofMillis(lease.left()))
                    .path("claims")
                    .forEach(one -> claims.add(one.path("claim").asText()));
            lease.renewed(renewal, claims);
        } catch (LockException e) {
            Log.LOG.log(Level.DEBUG, "the session of the locks was not renewed", e);
            if (e.code().equals(ENDED)) {
                end();
            }
        }
    }

    private void free(String claim) {
        CompletableFuture<?> release = calls.delete("/v1/claims/" + claim + "?session=" + id);
        releases.add(release);
        release.thenRun(() -> releases.remove(release));
    }

    HeldLock claim(List<LockRequest> locks, Wait wait) throws InterruptedException {
        ObjectNode body = Json.object().put("session", id).put("queue", wait.queues());
        body.putArray("locks").addAll(locks.stream().map(LockRequest::encode).toList());
        holders.keySet().removeIf(hold -> !hold.isHeld());
        if (!wait.queues()) { // a try must not overtake the release of the same lock
            releases.forEach(CompletableFuture::join);
        }
        Optional<HeldLock> outer = wait.queues() ? outerHold(locks) : Optional.empty();
        if (outer.isPresent()) {
            try {
                return claim(body.deepCopy().put("under", outer.get().claim()), wait);
            } catch (LockException e) {
                if (!e.code().equals("claim-ended")) {
                    throw e;
                }
                // The outer hold has ended in the meantime.
            }
        }
        return claim(body, wait);
    }

    /**
     * Returns this thread's newest hold, by which the coordinators find deadlocks. A claim under a
     * hold would enter its locks, so there is none if they overlap.
     */
    private Optional<HeldLock> outerHold(List<LockRequest> wanted) {
        List<HeldLock> own =
                holders.keySet().stream()
                        .filter(hold -> holders.get(hold) == Thread.currentThread())
                        .toList();
        boolean overlaps =
                own.stream()
                        .anyMatch(hold ->
                                wanted.stream().map(LockRequest::name).anyMatch(hold::includes));
        return overlaps
                ? Optional.empty()
                : own.stream().max(Comparator.comparingLong(HeldLock::token));
    }

    private HeldLock claim(ObjectNode body, Wait wait) throws InterruptedException {
        String claim = Ids.randomId();
        lease.request(claim);
        try {
            HeldLock hold =
                    new HeldLock(
                            lease,
                            claim,
                            body.at("/locks/0/name").asText(),
                            awaitGrant(body.put("claim", claim), wait));
            if (!lease.grant(claim, hold::cancel)) {
                throw new LockException(ENDED, "the session was not renewed in time");
            }
            holders.put(hold, Thread.currentThread());
            return hold;
        } catch (InterruptedException | RuntimeException e) {
            lease.release(claim);
            throw e;
        }
    }

    private JsonNode awaitGrant(ObjectNode body, Wait wait) throws InterruptedException {
        do {
            JsonNode answer =
                    calls.request(
                            LockCalls.message("POST", "/v1/locks", body, wait.secondsToHold()),
                            "state",
                            wait.patience(calls.deadline()));
            if (answer.path("state").asText().equals("held")) {
                return answer.path("locks");
            }
        } while (!wait.isOver());
        throw new LockException(LockException.TAKEN, "the lock was not granted in time");
    }

    /** Cancels the holders. The coordinators free the locks after the ttl. */
    void end() {
        lease.end();
        ended.countDown();
    }

    /** Cancels the holders, and frees the locks. */
    void close() {
        boolean wasAlive = isAlive();
        end();
        if (wasAlive) {
            calls.delete("/v1/sessions/" + id).join();
        }
    }
}
