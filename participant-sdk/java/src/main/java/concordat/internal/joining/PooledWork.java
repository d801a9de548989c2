package concordat.internal.joining;

import concordat.Events;
import concordat.internal.adapters.Pools;
import concordat.internal.adapters.Routers;
import concordat.internal.adapters.SpringTransaction;
import concordat.internal.inner.Routing;
import concordat.internal.joining.JoinedWork.Role;
import concordat.internal.participant.Database;
import concordat.internal.participant.OtherConnection;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Lending;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;
import concordat.internal.shared.Reflection;
import concordat.internal.shared.Scopes;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;

import javax.sql.DataSource;

/**
 * Work whose databases join at their pools. No transaction of a framework encloses it, so routers
 * choose and sessions begin as they do alone. The first connection from a database begins or
 * continues its part. Thread-safe.
 */
final class PooledWork implements Lending.Lender, Part.Pooled {
    private static final boolean HAS_SPRING =
            Reflection.isPresent("org.springframework.jdbc.datasource.ConnectionHolder");

    private record Share(JoinedWork work, Connection guarded) {}

    private record Lent(Member member, DataSource pool, LentConnection connection) {}

    private final Member main;
    private final List<Member> members;
    private final Part part;
    private final Role roleOfSeconds;
    private final Map<Member, Share> shares = new LinkedHashMap<>();
    private final List<Lent> lent = new CopyOnWriteArrayList<>();
    private boolean hasEnded;

    private PooledWork(Member main, List<Member> seconds, Part part, Role role) {
        this.main = main;
        this.members = Stream.concat(Stream.of(main), seconds.stream()).toList();
        this.part = part;
        this.roleOfSeconds = role == Role.CALLER ? Role.SECOND_OF_CALLER : Role.SECOND_OF_CALLEE;
    }

    static void run(Member main, List<Member> seconds, Part part, Role role, Events.Effect effect)
            throws Exception {
        if (HAS_SPRING && SpringTransaction.hasBoundConnection()) {
            throw new PartFailure(
                    PartFailure.Code.PART_FAILED,
                    "work with several databases cannot begin in a local transaction or an open session, "
                            + "which would commit separately: end it first, and set spring.jpa.open-in-view=false");
        }
        PooledWork pooled = new PooledWork(main, seconds, part, role);
        Database store = new Database(main.store().physicalPool());
        JoinedWork work = new JoinedWork(main, part, role, true);
        work.run(store, guarded -> pooled.enclose(new Share(work, guarded), effect));
    }

    private void enclose(Share own, Events.Effect effect) throws Exception {
        shares.put(main, own);
        part.setPooled(this);
        Lending.Lender outer = Lending.enter(this);
        Throwable failure = null;
        try {
            effect.run(own.guarded);
            part.end();
            part.checkCalls();
        } catch (Throwable thrown) {
            failure = thrown;
        }
        Lending.enter(outer);
        for (JoinedWork second : end()) {
            try {
                own.work.attempt().shareEvictionsWith(second.attempt());
                second.finish(failure == null);
            } catch (Throwable thrown) {
                failure = failure == null ? thrown : failure;
            }
        }
        if (failure != null) {
            throw Failure.<Exception>rethrow(failure);
        }
    }

    /** Returns the work in the other databases. */
    private synchronized List<JoinedWork> end() {
        hasEnded = true;
        return shares.values().stream().skip(1).map(Share::work).toList();
    }

    private synchronized Share shareOf(Member member) {
        if (hasEnded) {
            throw new IllegalStateException("the work of " + part.xid() + " has ended");
        } else if (!shares.containsKey(member)) {
            try {
                JoinedWork work = new JoinedWork(member, part, roleOfSeconds, true);
                shares.put(member, new Share(work, work.begin()));
            } catch (PartFailure failure) { // the application may catch it
                throw part.doubts().fail(failure);
            }
        }
        return shares.get(member);
    }

    private Optional<Member> memberBehind(DataSource pool, Routing.Router router) {
        return (router == null ? pool : router.choose()) instanceof DataSource chosen
                ? members.stream()
                        .filter(one -> Pools.areSame(chosen, one.store().physicalPool()))
                        .findFirst()
                : Optional.empty();
    }

    /** Returns the connection of the innermost transaction that is open, or null. */
    private Lent innermost() {
        lent.removeIf(one -> one.connection.isClosed());
        return lent.stream()
                .filter(one -> one.connection.isInTransaction())
                .reduce((a, b) -> b)
                .orElse(null);
    }

    @Override
    public Connection lend(DataSource pool, Lending.Source source) throws SQLException {
        if (Pools.wrapsWatched(pool)) {
            return source.get();
        } else if (OtherConnection.generatesIds()) {
            return null;
        }
        Routing.Router router = Routers.below(pool, false, false);
        boolean requiresNew = Lending.requiresNew();
        Lending.Source choice = () -> choose(pool, router, requiresNew, source);
        return router != null && router.isLazy()
                ? new LazyConnection(choice, main.store().hasAutoCommit(), first -> null).proxy()
                : choice.get();
    }

    private Connection choose(
            DataSource pool, Routing.Router router, boolean requiresNew, Lending.Source source)
            throws SQLException {
        Member member = memberBehind(pool, router).orElse(null);
        if (member == null) {
            return OtherConnection.watch(source, router != null);
        }
        Lent suspended = innermost();
        boolean commitsByItself =
                (suspended == null ? requiresNew && member == main : suspended.member == member)
                        || (requiresNew && Scopes.current() instanceof Scopes.Outside);
        if (commitsByItself) {
            return OtherConnection.watch(source, false);
        } else if (router != null && Routers.hasOwnTransaction()) {
            throw part.doubts()
                    .fail(
                            new PartFailure(
                                    PartFailure.Code.PART_FAILED,
                                    "@DSTransactional cannot join: remove it, because joined work is one transaction in all its databases"));
        }
        Share share = shareOf(member);
        LentConnection connection =
                new LentConnection(
                        part, share.work.attempt(), share.guarded, member.store().hasAutoCommit());
        lent.add(new Lent(member, pool, connection));
        return connection.proxy();
    }

    @Override
    public Connection connectionOf(Object store) {
        if (members.stream().noneMatch(one -> one.store() == store)) {
            return null;
        }
        DataSource pool = ((JoinedStore) store).pool();
        Lent open = Lending.current() == this ? innermost() : null;
        Member member =
                open != null && Pools.areSame(open.pool, pool)
                        ? open.member
                        : memberBehind(pool, Routers.below(pool, false, false))
                                .orElseThrow(() -> part.doubts().fail(Routing.refusal()));
        return shareOf(member).guarded;
    }
}
