package concordat.internal.client;

import concordat.Aborted;
import concordat.CutException;
import concordat.LockException;
import concordat.NotBegun;
import concordat.OutcomeUnknown;
import concordat.TransactionState;

import java.util.function.BiFunction;
import java.util.function.Function;

/** The constructors of the public exceptions, which only their own package can name. */
public record Exceptions(
        BiFunction<String, String, NotBegun> notBegun,
        BiFunction<String, String, OutcomeUnknown> outcomeUnknown,
        Function<TransactionState, Aborted> aborted,
        BiFunction<String, String, CutException> cut,
        BiFunction<String, String, LockException> lock) {}
