package concordat.internal.participant;

import concordat.Reply;
import concordat.TryLater;
import concordat.internal.shared.Call;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Log;
import concordat.internal.shared.Replies;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.function.BooleanSupplier;

/** Admits the calls of coordinators, answers them, and counts the answers. Thread-safe. */
public final class Dispatcher {
    private static final Duration AFTER_OVERLOAD = Duration.ofMillis(50);

    private final Protocol protocol;
    private final Places places;
    private final Hooks hooks;
    private final Metrics metrics;
    private final BooleanSupplier isStopped;
    private final Repetitions repetitions = new Repetitions();

    public Dispatcher(
            Protocol protocol,
            Places places,
            Hooks hooks,
            Metrics metrics,
            BooleanSupplier isStopped) {
        this.protocol = protocol;
        this.places = places;
        this.hooks = hooks;
        this.metrics = metrics;
        this.isStopped = isStopped;
    }

    public Reply answer(Call call) {
        return answer(call, announce(call));
    }

    /** Lets a prepare share the statement for its record. Returns null for other calls. */
    Entries.Entry announce(Call call) {
        return call.isWork() && !hooks.isPrepared(call) ? protocol.announce(call) : null;
    }

    /** `entry` is the result of {@link #announce}. This closes it. */
    Reply answer(Call call, Entries.Entry entry) {
        try (entry) {
            if (!call.isWork()) {
                return counted(call, () -> protocol.answer(call));
            }
            return call.isPrepare()
                    ? repetitions.answer(call, () -> work(call, entry))
                    : work(call, entry);
        }
    }

    private Reply work(Call call, Entries.Entry entry) {
        // A repeated prepare needs no place: the work in all places may wait for its branch.
        if (call.isPrepare() && hooks.isPrepared(call)) {
            return counted(call, () -> protocol.answer(call));
        }
        Places.Place place = isStopped.getAsBoolean() ? null : places.takeForCall(call.xid());
        if (place == null) {
            return putOff();
        }
        try {
            return isStopped.getAsBoolean()
                    ? putOff()
                    : counted(call, () -> protocol.answer(call, entry));
        } finally {
            places.release(place);
        }
    }

    /** Returns true if {@link #commitAll} takes the call. It does not wait. */
    boolean sharesCommit(Call call) {
        return protocol.sharesCommit(call);
    }

    List<Reply> commitAll(List<Call> calls) {
        boolean areCommitted = protocol.commitAll(calls);
        return calls.stream()
                .map(call -> counted(call, () -> protocol.answerSharedCommit(call, areCommitted)))
                .toList();
    }

    Reply putOff() {
        if (isStopped.getAsBoolean()) {
            return Replies.later(new TryLater(Failure.SOON, "the service is stopping"));
        }
        metrics.countOverload();
        return Replies.later(new TryLater(AFTER_OVERLOAD, "the service is busy"));
    }

    private Reply counted(Call call, Callable<Reply> answer) {
        Reply reply;
        try {
            reply = answer.call();
        } catch (TryLater e) {
            reply = Replies.later(e);
        } catch (Exception e) {
            Failure failure = Failure.of(e);
            Log.LOG.log(
                    Level.ERROR,
                    call.operation() + " of " + call.key() + ": " + failure.reason(),
                    failure.state().isEmpty() ? e : null);
            // A missing right or table stays missing, so a prepare votes no. In one phase 409 means
            // aborted, but an earlier call may have committed.
            boolean isFinal =
                    call.isPrepare() && !call.isVote() && failure.state().startsWith("42");
            reply = Replies.refusal(isFinal ? 409 : 500, failure.reason());
        }
        metrics.countReply(call, reply);
        return reply;
    }
}
