package concordat.internal.joining;

import concordat.internal.participant.Places;
import concordat.internal.participant.WorkTransaction;

/** What a part holds until its prepare: a place, a transaction and its connection. */
final class Seat {
    private final JoinedStore store;
    private final String xid;
    private final WorkTransaction transaction;
    private final Loan loan; // null if the store takes and closes the connection itself
    private final Places.Place entry;
    private volatile Places.Place place; // or null
    private boolean isKept;

    /** A stop waits until {@link #leave}. */
    Seat(JoinedStore store, String xid, WorkTransaction transaction, Loan loan) {
        this.store = store;
        this.xid = xid;
        this.transaction = transaction;
        this.loan = loan;
        this.entry = store.places().enter();
    }

    WorkTransaction transaction() {
        return transaction;
    }

    Loan loan() {
        return loan;
    }

    /** Waits for a place, unless the part has one. */
    void takePlace(boolean isCaller) {
        if (place == null) {
            place = store.takePlace(xid, isCaller);
        }
    }

    /** The part stays open. */
    void keep() {
        isKept = true;
        store.places().setKept(place, true);
    }

    /**
     * `settle` may run hooks, which need the part's rows. A stop must see the hooks that it keeps.
     */
    void leave(Runnable settle) {
        try {
            if (loan != null) {
                loan.end(transaction);
            }
            settle.run();
        } finally {
            if (isKept) {
                store.places().setKept(place, false);
            }
            if (place != null) {
                store.places().release(place);
            }
            store.places().release(entry);
        }
    }
}
