package concordat.internal.joining;

import concordat.Events;
import concordat.Transactions;
import concordat.internal.joining.JoinedWork.Role;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;

import java.util.List;
import java.util.Optional;

/** Runs joined work in the databases of a service. */
public final class PartRunner {
    private PartRunner() {}

    /**
     * Runs a part until its vote or its ticket. A caller passes its `commit`, which runs after
     * that, and a callee null. With `seconds` all databases join at their pools.
     */
    public static void run(
            Member own, List<Member> seconds, Part part, Events.Effect effect, Runnable commit)
            throws Exception {
        try {
            own.store().enterThread(part);
            Role role = commit == null ? Role.CALLEE : Role.CALLER;
            if (!seconds.isEmpty()) {
                PooledWork.run(own, seconds, part, role, effect);
            } else {
                Optional<Transactions> session =
                        commit == null
                                ? Optional.empty()
                                : own.store().worker().store().inOpenSession();
                JoinedWork work = new JoinedWork(own, part, role, false);
                if (session.isPresent()) {
                    work.commitIn(session.get(), effect, commit);
                    return;
                }
                work.run(own.store().worker().store(), effect);
            }
            if (commit != null) {
                commit.run();
            }
        } finally {
            own.store().leaveThread();
        }
    }

    /** Runs a block in this database, for work that has begun in another one. */
    public static void runBlock(Member own, Part part, Events.Effect block) throws Exception {
        try {
            new JoinedWork(own, part, Role.BLOCK, false).run(own.store().worker().store(), block);
        } catch (PartFailure failure) { // a framework would hide its code
            throw part.doubts().fail(failure);
        }
    }
}
