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

    /** Returns true if a new session would belong to another tenant. */
    default boolean hasOtherTenant() {
        return false;
    }
}
