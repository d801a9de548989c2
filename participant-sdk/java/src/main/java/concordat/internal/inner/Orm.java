package concordat.internal.inner;

/** The sessions of a framework on the thread of the work. They outlive each inner transaction. */
public interface Orm {
    Orm NONE = new Orm() {};

    /** Sends what the framework has put off, and runs its callbacks for before a commit. */
    default void beforeCommit() {}

    /** Sends what the framework has put off. */
    default void flush() {}

    /** Forgets what earlier transactions have loaded, as a new session would. */
    default void renewSession(boolean isBeginning) {}

    /**
     * Forgets the changes to entities outside a transaction that would not be written alone, and
     * sends the rest. `isLast` says that no transaction follows.
     */
    default void dropBareChanges(boolean isLast) {}

    /** Forgets the entities that were loaded outside a transaction. */
    default void forgetBareReads() {}

    /** Ends the sessions that would last for one call outside a transaction, after that call. */
    default void limitSessionsToCall() {}

    /** Returns true while the framework writes changed entities. */
    default boolean isFlushing() {
        return false;
    }

    /** Returns true if a new session would belong to another tenant. */
    default boolean hasOtherTenant() {
        return false;
    }
}
