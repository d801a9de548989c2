package concordat.internal.participant;

import concordat.internal.shared.Threads;

import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Predicate;

/**
 * Limits the functions that run at the same time, and lets a transaction pass if they wait for its
 * rows. docs/internals/places.md has the rules. Thread-safe.
 */
public final class Places {
    private static final long FIRST_QUESTION = TimeUnit.MILLISECONDS.toNanos(10);
    private static final long LONGEST_QUESTION_PAUSE = TimeUnit.MILLISECONDS.toNanos(80);
    private static final long BRIEF_WAIT = TimeUnit.MILLISECONDS.toNanos(30);
    private static final long LONGEST_STANDSTILL = TimeUnit.MILLISECONDS.toNanos(500);
    private static final long LONGEST_WAIT = TimeUnit.SECONDS.toNanos(5);
    private static final long QUEUE_PAUSE = TimeUnit.SECONDS.toNanos(2);

    /** The right to run. Pass it to {@link #release}. */
    public enum Place {
        ORDINARY,
        /** An ordinary place that a caller has. */
        OF_CALLER,
        SPARE,
        NOT_NEEDED
    }

    private enum Work {
        CALL,
        CALLER,
        CALLEE
    }

    private final class Waiter {
        final String xid;
        final Work work;
        final Condition admitted = lock.newCondition();
        Place place; // null while it waits

        Waiter(String xid, Work work) {
            this.xid = xid;
            this.work = work;
        }
    }

    private final int maxQueued;
    private final boolean letsPass; // a service with one place may rely on one function at a time
    private final Predicate<String> isPreparedHere;
    private final Blockers blockers;

    private final Lock lock = new ReentrantLock(); // for the members below
    private final Condition idle = lock.newCondition();
    private final Set<Waiter> waiting = new LinkedHashSet<>();
    private final int count;
    private int free;
    private int open; // the ordinary places that open parts keep
    private int callers; // the ordinary places that callers have
    private int running;
    private int queued; // the waiters that count against maxQueued
    private boolean isSpareTaken;
    private boolean isWatched;
    private Blockers.Answer latest = Blockers.Answer.UNKNOWN;
    private long freedAt = System.nanoTime();
    private long keptAt = freedAt;
    private long pausedUntil = freedAt;
    private long questionAt = freedAt;
    private long questionPause = FIRST_QUESTION;

    /** `isPreparedHere` takes an xid, and must not wait. */
    public Places(int count, int maxQueued, Predicate<String> isPreparedHere, Blockers blockers) {
        this.count = count;
        this.free = count;
        this.letsPass = count > 1;
        this.maxQueued = maxQueued;
        this.isPreparedHere = isPreparedHere;
        this.blockers = blockers;
    }

    /**
     * Returns null if the coordinator's call is refused. After a wait in vain calls wait only
     * briefly, because they may keep the decision from arriving.
     */
    public Place takeForCall(String xid) {
        lock.lock();
        try {
            if (queued >= maxQueued || System.nanoTime() - pausedUntil < 0) {
                return take(xid, BRIEF_WAIT, BRIEF_WAIT, Work.CALL);
            }
            queued++;
            Place place = take(xid, LONGEST_STANDSTILL, LONGEST_WAIT, Work.CALL);
            queued--;
            if (place == null && System.nanoTime() - freedAt >= LONGEST_STANDSTILL) {
                pausedUntil = System.nanoTime() + QUEUE_PAUSE;
            }
            return place;
        } finally {
            lock.unlock();
        }
    }

    /** Returns null after the longest wait. Nothing repeats a joined request that is refused. */
    public Place takeForPart(String xid, boolean isCaller) {
        lock.lock();
        try {
            return take(xid, LONGEST_WAIT, LONGEST_WAIT, isCaller ? Work.CALLER : Work.CALLEE);
        } finally {
            lock.unlock();
        }
    }

    /** Makes {@link #awaitIdle} wait for work that has no place yet. */
    public Place enter() {
        lock.lock();
        try {
            running++;
            return Place.NOT_NEEDED;
        } finally {
            lock.unlock();
        }
    }

    /** Tells that an open part keeps the place, or is about to release it. */
    public void setKept(Place place, boolean isKept) {
        lock.lock();
        try {
            if (place == Place.ORDINARY) {
                open += isKept ? 1 : -1;
                keptAt = System.nanoTime();
            }
        } finally {
            lock.unlock();
        }
    }

    public boolean areAllKept() {
        lock.lock();
        try {
            return open == count;
        } finally {
            lock.unlock();
        }
    }

    /** Open parts wait for their callers, so a wait for their places is short. */
    private long patienceWithOpenParts() {
        return LONGEST_STANDSTILL - (open == count ? System.nanoTime() - keptAt : 0);
    }

    private Place take(String xid, long longestStandstill, long longestWait, Work work) {
        Place place = grant(xid, work);
        if (place != null) {
            return place;
        }
        if (!isWatched) {
            Threads.start("concordat-places", this::watch);
            isWatched = true;
        }
        Waiter waiter = new Waiter(xid, work);
        waiting.add(waiter);
        try {
            long arrivedAt = System.nanoTime();
            for (long left = longestStandstill; waiter.place == null && left > 0; ) {
                long pause = work == Work.CALL ? left : Math.min(left, patienceWithOpenParts());
                if (pause <= 0) {
                    break;
                }
                waiter.admitted.awaitNanos(pause);
                long waited = System.nanoTime() - arrivedAt;
                long stood = Math.min(waited, System.nanoTime() - freedAt);
                left = Math.min(longestWait - waited, longestStandstill - stood);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        waiting.remove(waiter);
        return waiter.place;
    }

    /** Returns null if the transaction must wait. */
    private Place grant(String xid, Work work) {
        Place place;
        if (free > 0) {
            free--;
            callers += work == Work.CALLER ? 1 : 0;
            place = work == Work.CALLER ? Place.OF_CALLER : Place.ORDINARY;
        } else if (!letsPass) {
            return null;
        } else if (latest.isExact() && latest.xids().contains(xid)) {
            place = Place.NOT_NEEDED;
        } else if (!isSpareTaken && mayTakeSpare(xid, work)) {
            isSpareTaken = true;
            place = Place.SPARE;
        } else {
            return null;
        }
        running++;
        putQuestionOff(FIRST_QUESTION);
        return place;
    }

    private boolean mayTakeSpare(String xid, Work work) {
        boolean isBehindCallers = work == Work.CALLEE && callers == count;
        return isBehindCallers || latest.xids().contains(xid) || isPreparedHere.test(xid);
    }

    private void putQuestionOff(long pause) {
        questionPause = pause;
        questionAt = System.nanoTime() + pause;
    }

    private void admitWaiters() {
        for (Iterator<Waiter> waiters = waiting.iterator(); waiters.hasNext(); ) {
            Waiter waiter = waiters.next();
            waiter.place = grant(waiter.xid, waiter.work);
            if (waiter.place != null) {
                waiters.remove();
                waiter.admitted.signal();
            }
        }
    }

    public void release(Place place) {
        lock.lock();
        try {
            if (place == Place.ORDINARY || place == Place.OF_CALLER) {
                free++;
                callers -= place == Place.OF_CALLER ? 1 : 0;
                freedAt = pausedUntil = System.nanoTime();
            } else if (place == Place.SPARE) {
                isSpareTaken = false;
            }
            running--;
            admitWaiters();
            if (running == 0) {
                idle.signalAll();
            }
        } finally {
            lock.unlock();
        }
    }

    /** Asks for blockers whenever that is due, until no call waits. */
    private void watch() {
        lock.lock();
        try {
            while (!waiting.isEmpty()) {
                long left = questionAt - System.nanoTime();
                if (left > 0) { // a call that passes brings the question forward
                    unlocked(() -> LockSupport.parkNanos(Math.min(left, FIRST_QUESTION)));
                } else {
                    putQuestionOff(Math.min(2 * questionPause, LONGEST_QUESTION_PAUSE));
                    unlocked(() -> hear(blockers.ask().join()));
                }
            }
        } finally {
            isWatched = false;
            lock.unlock();
        }
    }

    private void unlocked(Runnable task) {
        lock.unlock();
        try {
            task.run();
        } finally {
            lock.lock();
        }
    }

    private void hear(Blockers.Answer answer) {
        lock.lock();
        try {
            latest = answer;
            putQuestionOff(questionPause); // a slow answer does not shorten the pause
            admitWaiters();
        } finally {
            lock.unlock();
        }
    }

    /** Waits until nothing runs, or until the deadline of System.nanoTime(). */
    public void awaitIdle(long deadline) throws InterruptedException {
        lock.lock();
        try {
            for (long left = deadline - System.nanoTime(); running > 0 && left > 0; ) {
                left = idle.awaitNanos(left);
            }
        } finally {
            lock.unlock();
        }
    }
}
