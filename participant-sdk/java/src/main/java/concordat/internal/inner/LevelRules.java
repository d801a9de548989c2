package concordat.internal.inner;

import concordat.Isolation;
import concordat.internal.inner.SqlText.Effect;
import concordat.internal.inner.SqlText.Trait;
import concordat.internal.shared.Doubts.Kind;

import java.sql.SQLException;
import java.util.Objects;
import java.util.function.BiConsumer;

/**
 * Knows the level and the snapshot of the real transaction, and judges inner ones by them. {@link
 * InnerTransactions} uses it under its lock.
 */
final class LevelRules {
    private final RealTransaction real;
    private final BiConsumer<Kind, String> doubt;
    private final boolean isWhole;
    private Isolation level = Isolation.DEFAULT;
    private Inner firstReader; // has taken the snapshot
    private boolean hasEarlierReader; // of another request

    LevelRules(RealTransaction real, boolean isWhole, BiConsumer<Kind, String> doubt) {
        this.real = real;
        this.isWhole = isWhole;
        this.doubt = doubt;
    }

    void restarted(Isolation newLevel) {
        level = newLevel;
        firstReader = null;
    }

    void continueAfter(LevelRules earlier) {
        level = earlier.level;
        firstReader = earlier.firstReader;
        hasEarlierReader = firstReader != null;
    }

    Isolation realLevel() throws SQLException {
        return level == Isolation.DEFAULT ? real.defaultLevel() : level;
    }

    Isolation levelOf(Inner inner) throws SQLException {
        if (inner.level != Isolation.DEFAULT) {
            return inner.level;
        }
        return isWhole ? realLevel() : real.defaultLevel();
    }

    /** It asks the database only if the transaction may have another level. */
    boolean isStronger(Inner inner) throws SQLException {
        return (inner.level != Isolation.DEFAULT || !isWhole)
                && levelOf(inner).compareTo(realLevel()) > 0;
    }

    private boolean hasSnapshot(Inner inner) throws SQLException {
        return inner.hasRead && Levels.isAboveReadCommitted(levelOf(inner));
    }

    /** Judges a transaction that gets the turn. One statement of MySQL is alike at each level. */
    void checkTurn(Inner inner) throws SQLException {
        if (inner.hasStarted && !isWhole && !inner.hasWritten && hasSnapshot(inner)) {
            doubt.accept(
                    Kind.OVERLAP,
                    "a reader above READ COMMITTED goes on after another transaction: end it first");
        } else if (!inner.hasStarted && !(inner.isBare && real.isMysql()) && isStronger(inner)) {
            checkLevel(levelOf(inner));
        }
    }

    void checkLevel(Isolation wanted) throws SQLException {
        if (wanted.compareTo(realLevel()) > 0) {
            doubt.accept(
                    Kind.STRONGER_LEVEL,
                    "a transaction asks for %s, but the work is held at %s: declare the level for the endpoint, the caller or the pool"
                            .formatted(wanted, realLevel()));
        }
    }

    void checkSnapshot(Inner inner, SqlText text) throws SQLException {
        boolean reads =
                real.isMysql() ? text.effect() == Effect.UNKNOWN : text.effect() != Effect.NONE;
        if (!reads || inner.hasRead) {
            return;
        }
        inner.hasRead = true;
        firstReader = Objects.requireNonNullElse(firstReader, inner);
        if (isWhole ? !hasEarlierReader : firstReader == inner && !text.has(Trait.LOCKS_TABLE)) {
            return;
        }
        boolean isSerial =
                real.isMysql()
                        || (firstReader != inner
                                && levelOf(inner) == Isolation.SERIALIZABLE
                                && levelOf(firstReader) == Isolation.SERIALIZABLE);
        if (realLevel() == Isolation.REPEATABLE_READ
                || (realLevel() == Isolation.SERIALIZABLE && !isSerial)) {
            doubt.accept(
                    Kind.OLD_SNAPSHOT,
                    "a transaction reads the snapshot of an earlier one: use READ COMMITTED or one enclosing transaction, or declare the endpoint's isolation");
        }
    }
}
