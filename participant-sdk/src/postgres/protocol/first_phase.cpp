// How a branch comes to its vote. The first prepare of a branch sends this:
//
//     BEGIN
//     INSERT INTO concordat_branch …   -- for recovery: epoch, peers, digest of the payload
//     INSERT INTO concordat_use …      -- if the order has a use, which tells reused xids apart
//     COMMIT AND CHAIN                 -- recovery must see those rows while the branch waits
//     INSERT INTO concordat_outcome …  -- the claim: the branch's lock, and its row 'committed'
//     …                                -- the service's work
//     SET CONSTRAINTS ALL IMMEDIATE    -- Connection::end() adds these four to renew the session
//     RESET ALL
//     DISCARD SEQUENCES
//     SELECT set_config(…              -- role and time limits; it also frees session locks
//     PREPARE TRANSACTION …            -- under the gid PREFIX:XID:BRANCH
//
// That is one round trip unless the work reads results. Then the connection also adds the guard of
// libpq_connection.cpp, which keeps the work from committing. Serializable work follows a
// savepoint, and a batch of orders shares the first commit. If the client asks for the result,
// another connection commits a copy of it before the PREPARE.
//
// The claim becomes visible only if the branch commits. So the database shows each state:
//
//   state       advisory lock   pg_prepared_xacts   concordat_outcome      a prepare then
//   new         free            -                   -                      runs the work
//   at work     held            -                   -                      answers "later"
//   prepared    held            its gid             -                      votes yes
//   committed   free            -                   'committed'            votes yes
//   aborted     free            -                   'aborted' (tombstone)  votes no
//   read-only   free            -                   'read_only'            votes read-only
//
// Nearly all branches are new, so a call assumes that. In any other state one of the inserts fails,
// and the call starts again by reading what is known.

#include "participant-sdk/src/postgres/protocol/first_phase.hpp"

#include "participant-sdk/base/failpoint/failpoint.hpp"
#include "participant-sdk/base/wire/json_value.hpp"
#include "participant-sdk/src/store/uses.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace concordat::postgres {

// ---------------------------------------------------------------------------------- the statements

namespace {

// The commit of this row waits for no disk, because the prepare flushes the WAL behind it.
Command insert_branch(const PrepareOrder& order) {
    return {"INSERT INTO concordat_branch (xid, branch, epoch, context, payload) "
            "VALUES ($1::text, $2::integer, $3::bigint, $4::text, $5::text) "
            "RETURNING set_config('synchronous_commit', 'off', true)",
            row_of_branch(order, wire::digest_of_value(order.payload))};
}

// It fails if the branch has a use or an outcome. Both outlive the row in concordat_branch.
Command insert_use(const PrepareOrder& order) {
    return {"INSERT INTO concordat_use (xid, branch, first_use) VALUES ($1::text, $2::integer, "
            "(SELECT $3::text WHERE NOT EXISTS (SELECT FROM concordat_outcome "
            "WHERE (xid, branch) = ($1::text, $2::integer))))",
            row_of_use(order)};
}

} // namespace

// If another session holds the lock, the outcome is NULL, which the column forbids.
Command claim(const BranchKey& key, const std::string& gid) {
    return {
        "INSERT INTO concordat_outcome (xid, branch, outcome) VALUES ($1::text, $2::integer, "
        "CASE WHEN pg_try_advisory_xact_lock(hashtextextended($3::text, 0)) THEN 'committed' END)",
        name_of_branch(key, {gid})};
}

Command prepare_transaction(const std::string& gid) {
    return {"PREPARE TRANSACTION '" + gid + "'"};
}

namespace {

// A claim that also fails if a crash has lost the row of announce(). An insert finds that out: a
// query could keep a plan that was made for an empty table, and would make serializable branches
// conflict.
Command claim_announced(const BranchKey& key, const std::string& gid) {
    return {"WITH missing AS (INSERT INTO concordat_branch (xid, branch) "
            "VALUES ($1::text, $2::integer) ON CONFLICT DO NOTHING RETURNING xid) "
            "INSERT INTO concordat_outcome (xid, branch, outcome) VALUES ($1::text, $2::integer, "
            "CASE WHEN NOT EXISTS (SELECT FROM missing) "
            "AND pg_try_advisory_xact_lock(hashtextextended($3::text, 0)) THEN 'committed' END)",
            name_of_branch(key, {gid})};
}

// A claim that inserts no row where claim() would fail.
Command try_claim(const BranchKey& key, const std::string& gid) {
    return {"INSERT INTO concordat_outcome (xid, branch, outcome) SELECT $1::text, $2::integer, "
            "'committed' WHERE pg_try_advisory_xact_lock(hashtextextended($3::text, 0)) "
            "ON CONFLICT DO NOTHING",
            name_of_branch(key, {gid})};
}

Command store_read_only(const BranchKey& key) {
    return {"UPDATE concordat_outcome SET outcome = 'read_only' "
            "WHERE (xid, branch) = ($1::text, $2::integer)",
            name_of_branch(key)};
}

// An insert finds the claim without a read, which would make serializable branches conflict.
Command store_result(const PrepareOrder& order, std::string_view result) {
    return {order.wants_result ? "INSERT INTO concordat_outcome (xid, branch, outcome, reason) "
                                 "VALUES ($1::text, $2::integer, 'committed', $3::text) ON "
                                 "CONFLICT (xid, branch) DO UPDATE SET reason = excluded.reason"
                               : "UPDATE concordat_outcome SET reason = $3::text WHERE (xid, "
                                 "branch) = ($1::text, $2::integer)",
            name_of_branch(order.key, {readable(result)})};
}

// An earlier row is that of a prepare whose work was never done.
Command store_use_of_step(const PrepareOrder& order) {
    return {"INSERT INTO concordat_use (xid, branch, first_use) VALUES ($1::text, $2::integer, "
            "$3::text) ON CONFLICT (xid, branch) DO UPDATE SET first_use = excluded.first_use",
            row_of_use(order)};
}

// ------------------------------------------------------------------------------------- the answers

constexpr const char* connection_broke = "the connection to the database broke";
constexpr const char* is_at_work = "the branch is being worked on";

bool leaves_protocol(const PrepareOrder& order, Vote vote) {
    return vote == Vote::read_only && !store::keeps_reader(order);
}

// An unknown effect makes serve() try again at once.
std::unexpected<NotDone> unknown(std::string reason) {
    return std::unexpected(NotDone{NotDone::Kind::unknown, std::move(reason), {}, soon});
}

// Nothing was done, but a second try is worth while if the connection was a stale one, or another
// delivery has just finished.
std::unexpected<NotDone> not_opened(const SqlError& error) {
    const bool repeat = error.connection_lost || error.sqlstate == sqlstate::serialization_failure;
    return std::unexpected(not_done(error, repeat ? NotDone::Kind::unknown : NotDone::Kind::later));
}

std::expected<OnePhaseResult, NotDone> as_outcome(const std::expected<VoteCast, NotDone>& voted) {
    if (!voted) {
        return std::unexpected(voted.error());
    }
    return voted->vote == Vote::no
               ? OnePhaseResult{Outcome::aborted, voted->reason}
               : OnePhaseResult{Outcome::committed, {}, voted->result, voted->first_use.use};
}

} // namespace

FirstPhase::FirstPhase(BranchStore& store, store::BranchHooks& hooks,
                       const PostgresOptions& options, AfterCommit after_commit)
    : store_(store),
      hooks_(hooks),
      is_serializable_(options.isolation == Isolation::serializable),
      errors_(options.on_error),
      after_commit_(std::move(after_commit)) {}

template <class Result>
Result FirstPhase::serve(const PrepareOrder& order, const BranchWork& work, Phases phases,
                         Result (FirstPhase::*attempt)(const Call&)) {
    return store::twice([&]() -> Result {
        const auto lease = store_.connect_for_work();
        if (!lease) {
            return std::unexpected(nothing_done(lease.error()));
        }
        return (*lease)->with_retry(
            [&] { return (this->*attempt)({**lease, order, work, phases, order.context.use}); });
    });
}

// --------------------------------------------------------------------------------- a first prepare

FirstPhase::Voted FirstPhase::prepare(const PrepareOrder& order, const BranchWork& work) {
    return serve(order, work, Phases::two, &FirstPhase::prepare_new);
}

FirstPhase::Voted FirstPhase::prepare_new(const Call& call) {
    const PrepareOrder& order = call.order;
    const std::string gid = store_.gid(order.key);
    const auto watch = waits_.watch(call.connection, order.key);

    Commands opening{store_.begin()};
    if (order.is_announced) { // announce() has committed the rows of a whole batch
        opening.push_back(claim_announced(order.key, gid));
    } else {
        opening.push_back(insert_branch(order));
        if (!order.context.use.empty()) {
            opening.push_back(insert_use(order));
        }
        opening.push_back({"COMMIT AND CHAIN"});
        opening.push_back(claim(order.key, gid));
    }
    call.connection.begin(before_work(std::move(opening)));

    if (auto voted = work_and_vote(call)) {
        return *std::move(voted);
    }
    return call.connection.reset() ? prepare_known(call) : unknown(connection_broke);
}

// Runs the work in the open transaction, and ends that as the work's vote says. Returns nothing if
// the opening has failed, for then the work had no branch.
std::optional<FirstPhase::Voted> FirstPhase::work_and_vote(const Call& call) {
    Worked worked = call.work(call.connection, call.order);
    VoteCast vote = worked.vote;
    if (vote.vote != Vote::no && !call.connection.is_in_transaction()) {
        vote = vote_no(work_had_failed);
    }
    vote.result = store::result_to_keep(call.order, vote);

    const bool agrees = vote.vote == Vote::yes || vote.vote == Vote::read_only;
    const SqlDone ended = !agrees                      ? call.connection.roll_back()
                          : call.phases == Phases::two ? end_with_prepare(call, vote)
                                                       : end_with_commit(call, vote);
    if (!ended && ended.error().source == SqlError::Source::opening) {
        return std::nullopt;
    }
    if (worked.later) {
        return std::unexpected(std::move(*worked.later));
    }

    Voted voted = VoteCast{.vote = Vote::yes, .first_use = {call.first_use, BranchState::prepared}};
    if (!agrees) {
        voted = refuse(call, std::move(vote));
    } else if (!ended) {
        voted = vote_after_error(call, ended.error());
    } else if (call.phases == Phases::one || call.order.wants_result) {
        voted->result = std::move(vote.result);
    } else if (leaves_protocol(call.order, vote.vote)) {
        voted = vote_read_only();
    }

    if (voted && !worked.hooks.empty() && worked.vote.vote != Vote::read_only) {
        hooks_.keep(call.order.key, std::move(worked.hooks));
        if (voted->vote == Vote::no) {
            hooks_.ended(call.order.key, Outcome::aborted);
        } else if (call.phases == Phases::one) {
            hooks_.ended(call.order.key, Outcome::committed);
        }
    }
    return voted;
}

SqlDone FirstPhase::end_with_prepare(const Call& call, const VoteCast& vote) {
    const BranchKey& key = call.order.key;
    if (SqlDone kept = call.order.wants_result ? keep_result(call, vote) : SqlDone(); !kept) {
        return kept;
    }
    const bool is_undone = call.order.wants_result && !is_serializable_;
    Ending ending{.undo = vote.vote == Vote::read_only && !is_undone ? undo_work(key) : Commands()};
    if (leaves_protocol(call.order, vote.vote)) {
        // The vote is committed, because a repeated prepare must not end as a no. Peers in doubt
        // would take that for the outcome.
        ending.records.push_back(store_read_only(key));
        return call.connection.end(std::move(ending));
    }
    ending.last = prepare_transaction(store_.gid(key));
    CONCORDAT_FAILPOINT("branch.prepare_transaction.before");
    SqlDone prepared = call.connection.end(std::move(ending));
    CONCORDAT_FAILPOINT("branch.prepare_transaction.after");
    return prepared;
}

// The copy names the transaction that has the claim. Without a savepoint, a reader gets a new one
// when its work is undone, so that happens here.
SqlDone FirstPhase::keep_result(const Call& call, const VoteCast& vote) {
    const BranchKey& key = call.order.key;
    Rows attempt;
    const Command read = into(attempt, {"SELECT pg_catalog.pg_current_xact_id()"});
    SqlDone done = call.connection.execute({read});
    if (done && vote.vote == Vote::read_only && !is_serializable_) {
        done = call.connection.roll_back().and_then([&] {
            return call.connection.begin_and_read(
                {store_.begin(), claim(key, store_.gid(key)), read});
        });
    }
    return done ? store_.keep_result(key, vote.result, attempt.text(0, 0)) : done;
}

// The work has agreed, but its last statements or the end of its transaction have failed.
FirstPhase::Voted FirstPhase::vote_after_error(const Call& call, const SqlError& error) {
    const BranchKey& key = call.order.key;
    if (error.connection_lost || error.source == SqlError::Source::session) {
        return std::unexpected(not_done(error, NotDone::Kind::unknown));
    }
    tell(errors_, key, error.message);
    if (sqlstate::is_unavailable(error.sqlstate)) {
        return std::unexpected(nothing_done(error));
    }
    if (error.source == SqlError::Source::refusal) {
        return refuse(call, store::vote_after(store::Refusal(error.message)));
    }
    std::string reason = reason_of(error);
    const bool is_of_prepare =
        error.source == SqlError::Source::ending && call.phases == Phases::two;
    if (is_of_prepare && error.sqlstate == sqlstate::duplicate_object) {
        // Names of prepared transactions count for the whole server, its other databases included.
        const auto database =
            call.connection.reset() ? store_.other_database_of(call.connection, key) : std::nullopt;
        if (!database) {
            return repeat_vote(call, true);
        }
        reason = fmt::format("resource: the database {} on the same server has a prepared "
                             "transaction {}: give each service its own gid_prefix",
                             *database, store_.gid(key));
    } else if (is_of_prepare && (error.sqlstate == sqlstate::not_in_prerequisite_state ||
                                 error.sqlstate == sqlstate::out_of_memory)) {
        reason = "resource: " + reason + " (max_prepared_transactions)";
    }
    return refuse(call, vote_no(std::move(reason)));
}

// The tombstone is written before the no leaves, so that the coordinator and peers can rely on it.
FirstPhase::Voted FirstPhase::refuse(const Call& call, VoteCast no) {
    const BranchKey& key = call.order.key;
    // Without a tombstone, another delivery may still commit in one phase.
    const auto unwritten = [&call](NotDone why) {
        return call.phases == Phases::one ? unknown(why.reason) : std::unexpected(std::move(why));
    };
    if (no.reason.contains(sqlstate::lock_not_available) ||
        no.reason.contains(sqlstate::query_canceled)) {
        if (std::string cause = waits_.cause(key); !cause.empty()) {
            no.reason = std::move(cause);
        }
    }
    if (const SqlDone undone = call.connection.roll_back(); !undone) {
        return unwritten(later(nothing_done(undone.error()).reason + ": " + no.reason));
    }
    CONCORDAT_FAILPOINT("branch.refusal_tombstone.before");
    const auto facts =
        store_.write_tombstone(call.connection, key, stored_reason(no), tombstone_wait);
    CONCORDAT_FAILPOINT("branch.refusal_tombstone.after");
    if (!facts || facts->outcome != Outcome::aborted) {
        return unwritten(facts ? later(is_at_work) : not_voted(facts.error()));
    }
    // Another delivery may have been faster. Every call gets the stored reason, because it may say
    // that the next run of a step can succeed.
    return vote_no(facts->reason);
}

// What a serializable transaction has read is checked when it commits, also if it has changed
// nothing. So its work is undone by a savepoint, which to the others would only be a cost.
Commands FirstPhase::before_work(Commands opening) const {
    if (is_serializable_) {
        opening.push_back({sql_begin_work});
    }
    return opening;
}

// A read-only vote says that nothing was changed, and this makes it so. The transaction goes on
// with its claim, or fails if another delivery has taken the branch meanwhile.
Commands FirstPhase::undo_work(const BranchKey& key) const {
    if (is_serializable_) {
        return {{sql_undo_work}};
    }
    return {{"ROLLBACK"}, {store_.begin().sql + " READ WRITE"}, claim(key, store_.gid(key))};
}

bool FirstPhase::announce(std::span<const PrepareOrder> orders) {
    const auto lease = store_.connect();
    return lease && (*lease)->execute(BranchStore::remember_new(orders)).has_value();
}

// ------------------------------------------------------------------------------ a repeated prepare

FirstPhase::Voted FirstPhase::prepare_known(Call call) {
    const PrepareOrder& order = call.order;
    const std::string digest = wire::digest_of_value(order.payload);
    StoredCall stored;
    Rows claimed;
    Commands opening = BranchStore::remember(order, digest, stored);
    append(opening, {store_.begin(), into(claimed, try_claim(order.key, store_.gid(order.key)))});
    if (const SqlDone opened = call.connection.begin_and_read(before_work(std::move(opening)));
        !opened) {
        NotDone why = not_voted(opened.error());
        return why.kind == NotDone::Kind::refused ? std::unexpected(std::move(why))
                                                  : not_opened(opened.error());
    }
    call.first_use = stored.first_use();
    if (stored.epoch() > order.epoch) {
        const auto facts = call.first_use.empty() ? BranchFacts{} : stored_facts(call);
        return std::unexpected(
            facts ? refused("a later epoch has been seen", std::nullopt, facts->first_use())
                  : facts.error());
    }
    const bool is_same_work =
        stored.work() == digest && !store::digests_differ(call.first_use, order.context.use);
    if (claimed.affected() == 0) {
        return repeat_vote(call, is_same_work);
    }
    return is_same_work ? work_and_vote(call).value_or(unknown(connection_broke))
                        : refuse(call, vote_no(other_work));
}

// A leader whose BEGIN was lost may have had other work done under the same xid. That is refused
// and left alone: a client may know of its transaction, and recovery asks for the outcome.
FirstPhase::Voted FirstPhase::repeat_vote(const Call& call, bool is_same_work) {
    const auto facts = stored_facts(call);
    if (!facts) {
        return std::unexpected(facts.error());
    }
    const bool has_voted_yes = facts->prepared || facts->outcome == Outcome::committed;
    if ((has_voted_yes || facts->is_read_only) && !is_same_work) {
        return std::unexpected(refused(other_work, facts->outcome, facts->first_use()));
    }
    if (has_voted_yes) {
        return VoteCast{.vote = Vote::yes, .first_use = facts->first_use()};
    }
    if (facts->is_read_only) {
        return vote_read_only();
    }
    if (facts->outcome == Outcome::aborted) {
        return vote_no(facts->reason);
    }
    return std::unexpected(later(is_at_work));
}

std::expected<BranchFacts, NotDone> FirstPhase::stored_facts(const Call& call) {
    if (!call.connection.reset()) {
        return std::unexpected(later(connection_broke));
    }
    auto facts = store_.facts(call.connection, call.order.key);
    if (!facts) {
        return std::unexpected(nothing_done(facts.error()));
    }
    return *std::move(facts);
}

// ------------------------------------------------------------ one phase: single branches and steps

FirstPhase::Finished FirstPhase::commit_one_phase(const PrepareOrder& order,
                                                  const BranchWork& work) {
    return serve(order, work, Phases::one, &FirstPhase::commit_new);
}

// The branch is never in doubt, so it needs no row in concordat_branch.
FirstPhase::Finished FirstPhase::commit_new(const Call& call) {
    const BranchKey& key = call.order.key;
    if (call.order.step_age) { // an undo looks for its step before the service's function runs
        return commit_known(call);
    }
    call.connection.begin(before_work({store_.begin(), claim(key, store_.gid(key))}));
    if (const auto voted = work_and_vote(call)) {
        return as_outcome(*voted);
    }
    return call.connection.reset() ? commit_known(call) : unknown(connection_broke);
}

SqlDone FirstPhase::end_with_commit(const Call& call, const VoteCast& vote) {
    const PrepareOrder& order = call.order;
    Ending ending{.undo = vote.vote == Vote::read_only ? undo_work(order.key) : Commands()};
    if (!vote.result.empty()) {
        ending.records.push_back(store_result(order, vote.result));
    }
    append(ending.records, mark_step_undone(order.key, order.payload));
    if (!order.context.use.empty()) {
        ending.records.push_back(store_use_of_step(order));
    }
    CONCORDAT_FAILPOINT("branch.one_phase_commit.before");
    SqlDone committed = call.connection.end(std::move(ending));
    CONCORDAT_FAILPOINT("branch.one_phase_commit.after");
    if (committed) {
        after_commit_(call.connection);
    }
    return committed;
}

FirstPhase::Finished FirstPhase::commit_known(const Call& call) {
    const BranchKey& key = call.order.key;
    Rows claimed;
    Rows step;
    Commands opening =
        before_work({store_.begin(), into(claimed, try_claim(key, store_.gid(key)))});
    const auto read_step = store_.look_for_step(call.order);
    if (read_step) {
        opening.push_back(into(step, *read_step));
    }
    if (const SqlDone opened = call.connection.begin_and_read(std::move(opening)); !opened) {
        return not_opened(opened.error());
    }
    if (claimed.affected() == 0) {
        return repeat_outcome(call);
    }
    return as_outcome(read_step && lacks_step(step)
                          ? refuse(call, vote_no(store::step_is_missing))
                          : work_and_vote(call).value_or(unknown(connection_broke)));
}

FirstPhase::Finished FirstPhase::repeat_outcome(const Call& call) {
    const auto facts = stored_facts(call);
    if (!facts) {
        return std::unexpected(facts.error());
    }
    // A prepare came before, so the xid had several branches then: a BEGIN that was lost. "Later"
    // would be repeated for ever, because nothing ends that branch while this one is undecided.
    if (facts->prepared || facts->is_read_only) {
        return std::unexpected(refused(other_work, std::nullopt, facts->first_use()));
    }
    const std::optional<Outcome> outcome = facts->outcome;
    if (!outcome) { // the other delivery may commit, and "later" would say that nothing is done
        return unknown(is_at_work);
    }
    return OnePhaseResult{*outcome, facts->reason, facts->result, facts->first_use().use};
}

} // namespace concordat::postgres
