package concordat.internal.participant;

import concordat.internal.shared.Threads;

/** The attempt of each thread, for the public types that `Attempt` itself depends on. */
public abstract class RunningWork {
    private static final ThreadLocal<RunningWork> CURRENT = new ThreadLocal<>();

    RunningWork() {}

    /** Returns null outside an attempt. */
    public static RunningWork current() {
        return CURRENT.get();
    }

    /** Returns the work that it replaces. */
    static RunningWork enter(RunningWork work) {
        return Threads.swap(CURRENT, work);
    }

    /** Returns the `Branch`, or null if the function has not run. */
    public abstract Object branch();
}
