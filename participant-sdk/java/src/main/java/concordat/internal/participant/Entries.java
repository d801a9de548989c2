package concordat.internal.participant;

import concordat.TryLater;
import concordat.internal.shared.Call;
import concordat.internal.shared.Log;

import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/**
 * Lets the prepares that wait for a place share one statement and one commit for their records.
 * Thread-safe.
 */
public final class Entries {
    /** A prepare that another one may record. Close it when the call is answered. */
    public final class Entry implements AutoCloseable {
        private final Call call;
        private Group group; // guarded by Entries.this

        /** Other threads must not read the request, which the server may have reused by then. */
        private Entry(Call call) {
            this.call = call.withOnlyWork();
        }

        /**
         * Records the call together with all that wait. Returns false if it needs a statement of
         * its own.
         *
         * @throws TryLater the database is not available
         */
        boolean enter(Dialect database) {
            return groupOf(this).enter(database, this);
        }

        @Override
        public void close() {
            synchronized (Entries.this) {
                waiting.remove(this);
            }
        }
    }

    /** One statement for several prepares. Its first member to get a place sends it. */
    private static final class Group {
        private final List<Entry> members;
        private Set<Integer> entered; // positions of members; null before the statement
        private TryLater outage; // or null

        Group(List<Entry> members) {
            this.members = members;
            this.entered = members.size() == 1 ? Set.of() : null;
        }

        synchronized boolean enter(Dialect database, Entry member) {
            if (entered == null) {
                enterAll(database);
            }
            if (outage != null) {
                throw outage;
            }
            return entered.contains(members.indexOf(member));
        }

        private void enterAll(Dialect database) {
            entered = Set.of();
            try {
                entered = database.enterAll(members.stream().map(one -> one.call).toList());
            } catch (TryLater unavailable) {
                outage = unavailable;
            } catch (Exception ofOneCall) {
                Log.LOG.log(Level.DEBUG, "prepares are recorded one by one", ofOneCall);
            }
        }
    }

    private final List<Entry> waiting = new ArrayList<>(); // announced, and in no group yet

    synchronized Entry announce(Call call) {
        Entry entry = new Entry(call);
        waiting.add(entry);
        return entry;
    }

    private synchronized Group groupOf(Entry entry) {
        if (entry.group == null) {
            Group group = new Group(List.copyOf(waiting));
            waiting.forEach(member -> member.group = group);
            waiting.clear();
        }
        return entry.group;
    }
}
