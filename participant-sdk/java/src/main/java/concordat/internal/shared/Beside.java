package concordat.internal.shared;

import java.util.function.Predicate;

/**
 * A task that the work of a branch has given to an executor. For calls it has no context. A
 * function has no `part`. `outcome` is null if the thread that gave the task had no branch.
 * `hidesWriteIn` tells whether a function may have written to the database with a name.
 */
public record Beside(
        Doubts doubts, Part part, PendingOutcome outcome, Predicate<String> hidesWriteIn)
        implements Scopes.Scope {}
