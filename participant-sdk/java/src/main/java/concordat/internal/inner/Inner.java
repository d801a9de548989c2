package concordat.internal.inner;

import concordat.Isolation;

/** A transaction of the application, or a bare statement. {@link InnerTransactions} changes it. */
public final class Inner {
    final Thread thread = Thread.currentThread();
    final boolean isBare;
    Isolation level;
    boolean isReadOnly;

    /** Alone it would have run in another database. */
    boolean isMisrouted;

    RealTransaction.Locals locals = RealTransaction.Locals.NONE;
    boolean isOpen = true;
    boolean isCommitted;
    boolean hasStarted;
    boolean hasRead;
    boolean hasWritten;
    boolean hidesSetting;

    /** It has locks or savepoints, or may have written. So it cannot step aside. */
    boolean keepsTurn;

    /** A statement may have written, and the database has not been asked since. */
    boolean isUnclear;

    /** The real transaction had not written when this one got its turn. */
    boolean isFirst;

    Long mark; // or null

    /** Its statements that are under way. */
    int running;

    Inner(boolean isBare, Isolation level, boolean isReadOnly) {
        this.isBare = isBare;
        this.level = level;
        this.isReadOnly = isReadOnly;
    }
}
