#include "participant-sdk/src/postgres/protocol/prepared_branches.hpp"

#include "participant-sdk/base/failpoint/failpoint.hpp"
#include "participant-sdk/base/wire/json_value.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/src/postgres/joined_branches.hpp"
#include "participant-sdk/src/postgres/libpq/libpq_connection.hpp"
#include "participant-sdk/src/postgres/protocol/branch_entry.hpp"
#include "participant-sdk/src/postgres/protocol/lock_waits.hpp"
#include "participant-sdk/src/store/uses.hpp"

#include <concordat/postgres.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

namespace concordat {

namespace {

using postgres::BranchFacts;
using postgres::Connection;
using postgres::later;
using postgres::not_new;
using postgres::nothing_done;
using postgres::refused;
using postgres::SqlError;
using postgres::stale;
using postgres::tombstone_attempts;
using postgres::tombstone_wait;
namespace sqlstate = postgres::sqlstate;

constexpr int lookup_attempts = 5;
constexpr const char* work_had_failed = "a statement of the branch's work had failed";

std::string reason_of(const SqlError& error) {
    return error.refusal.empty() ? postgres::reason_of(error.sqlstate, error.message)
                                 : error.refusal;
}

// A lock was not free in time, or a statement has waited for one until its own limit.
bool ends_a_wait(std::string_view reason) {
    return reason.contains(sqlstate::lock_not_available) ||
           reason.contains(sqlstate::query_canceled);
}

class PreparedBranches final : public postgres::JoinableBranches {
public:
    PreparedBranches(const PostgresOptions& options, postgres::SessionFactory sessions,
                     postgres::BranchWork work, postgres::AfterCommit after_commit)
        : JoinableBranches(options, std::move(sessions)),
          work_(std::move(work)),
          errors_(options.on_error),
          after_commit_(std::move(after_commit)) {}

    [[nodiscard]] bool holds_locks() const override { return true; }
    Blockers blockers() override { return store_.blockers(); }

    bool announce(std::span<const PrepareOrder> orders) override {
        const auto has_use = [](const PrepareOrder& order) { return !order.context.use.empty(); };
        if (std::ranges::any_of(orders, has_use) && !store_.keeps_uses().value_or(false)) {
            return false;
        }
        auto lease = store_.connect();
        return lease && (*lease)->execute(postgres::BranchStore::remember_new(orders)).has_value();
    }

    std::expected<VoteCast, NotDone> prepare(const PrepareOrder& order) override {
        return store_.with_storable(order, [this](const PrepareOrder& one) {
            return store::twice([&] { return prepare_once(one); });
        });
    }

    std::expected<void, NotDone> commit(const BranchKey& key) override {
        auto lease = store_.connect();
        if (!lease) {
            return std::unexpected(nothing_done(lease.error()));
        }
        for (int attempt = 0; attempt < lookup_attempts; ++attempt) {
            CONCORDAT_FAILPOINT("branch.commit_prepared.before");
            const auto done = store_.end_prepared(**lease, key, "COMMIT");
            CONCORDAT_FAILPOINT("branch.commit_prepared.after");
            if (done) {
                hooks_.ended(key, Outcome::committed);
                after_commit_(**lease);
                return {};
            }
            const std::string& state = done.error().sqlstate;
            if (state != sqlstate::undefined_object &&
                state != sqlstate::not_in_prerequisite_state) {
                return std::unexpected(postgres::not_done(done.error(), NotDone::Kind::unknown));
            }
            const auto facts = store_.facts(**lease, key);
            if (!facts) {
                return std::unexpected(nothing_done(facts.error()));
            }
            if (facts->outcome == Outcome::committed || facts->is_read_only) {
                return {};
            }
            if (facts->outcome == Outcome::aborted) {
                store_.record_alarm(**lease, key, "heuristic_outcome",
                                    "commit was decided, the branch is aborted");
                return std::unexpected(refused("the branch is aborted", Outcome::aborted));
            }
            if (!facts->prepared && state == sqlstate::undefined_object) {
                store_.record_alarm(**lease, key, "prepared_branch_lost",
                                    "commit was decided, the prepared transaction is gone");
                return std::unexpected(refused("the prepared transaction is lost", std::nullopt));
            }
        }
        return std::unexpected(later("the prepared transaction is busy"));
    }

    // When one cannot be committed, what came before it is, and commit() finds that out.
    std::vector<std::expected<void, NotDone>> commit_all(std::span<const BranchKey> keys) override {
        return commit_together(keys) ? std::vector<std::expected<void, NotDone>>(keys.size())
                                     : PostgresResource::commit_all(keys);
    }

    std::expected<void, NotDone> abort(const BranchKey& key) override {
        auto lease = store_.connect();
        if (!lease) {
            return std::unexpected(nothing_done(lease.error()));
        }
        for (int attempt = 0; attempt < tombstone_attempts; ++attempt) {
            CONCORDAT_FAILPOINT("branch.rollback_prepared.before");
            const auto done = store_.end_prepared(**lease, key, "ROLLBACK");
            CONCORDAT_FAILPOINT("branch.rollback_prepared.after");
            if (!done && done.error().sqlstate != sqlstate::undefined_object &&
                done.error().sqlstate != sqlstate::not_in_prerequisite_state) {
                return std::unexpected(postgres::not_done(done.error(), NotDone::Kind::unknown));
            }
            const auto facts =
                store_.write_tombstone(**lease, key, "the transaction was aborted", tombstone_wait);
            if (!facts) {
                return std::unexpected(postgres::not_done(facts.error(), NotDone::Kind::unknown));
            }
            CONCORDAT_FAILPOINT("branch.abort_tombstone.after");
            if (facts->outcome == Outcome::aborted || facts->is_read_only) {
                hooks_.ended(key, Outcome::aborted);
                return {};
            }
            if (facts->outcome == Outcome::committed) {
                store_.record_alarm(**lease, key, "heuristic_outcome",
                                    "abort was decided, the branch is committed");
                return std::unexpected(
                    refused("the branch is committed", Outcome::committed, facts->first_use()));
            }
        }
        return std::unexpected(later("the branch is still being worked on"));
    }

    std::expected<void, NotDone> abort_use(const BranchKey& key, const std::string& use) override {
        const auto facts = store_.check_abort(key, use);
        if (facts && facts->outcome == Outcome::aborted) {
            hooks_.ended(key, Outcome::aborted);
            return {};
        }
        return facts ? abort(key) : std::unexpected(facts.error());
    }

    std::expected<OnePhaseResult, NotDone> commit_one_phase(const PrepareOrder& order) override {
        return store_.with_storable(order, [this](const PrepareOrder& one) {
            return store::twice([&] { return one_phase_once(one); });
        });
    }

private:
    bool commit_together(std::span<const BranchKey> keys) {
        auto lease = store_.connect();
        if (!lease) {
            return false;
        }
        CONCORDAT_FAILPOINT("branch.commit_prepared.before");
        const auto done = (*lease)->execute(store_.commit_prepared(keys));
        CONCORDAT_FAILPOINT("branch.commit_prepared.after");
        for (const BranchKey& key : keys.first(done ? keys.size() : 0)) {
            hooks_.ended(key, Outcome::committed);
            after_commit_(**lease);
        }
        return done.has_value();
    }

    // After a change of tables all sessions have statements that are out of date. So it is the same
    // one, which has forgotten them, that tries again.
    template <class Act>
    auto with_session(const Act& act) -> decltype(act(std::declval<Connection&>())) {
        auto lease = store_.connect_for_work();
        if (!lease) {
            return std::unexpected(nothing_done(lease.error()));
        }
        auto result = act(**lease);
        if (!result && (*lease)->has_stale_statements() && (*lease)->reset()) {
            result = act(**lease);
        }
        return result;
    }

    std::expected<VoteCast, NotDone> prepare_once(const PrepareOrder& order) {
        return with_session([&](Connection& connection) { return prepare_on(connection, order); });
    }

    std::expected<VoteCast, NotDone> prepare_on(Connection& connection, const PrepareOrder& order) {
        const auto watch = waits_.watch(connection, order.key);
        connection.lead(order.is_announced ? store_.enter_remembered(order.key)
                                           : store_.enter_new(order));
        auto cast = vote_of_work(connection, order, order.context.use);
        if (connection.has_led()) {
            return cast;
        }
        return connection.reset() ? prepare_known(connection, order) : std::unexpected(not_new());
    }

    // There is something that the database knows, or another delivery is at work.
    std::expected<VoteCast, NotDone> prepare_known(Connection& connection,
                                                   const PrepareOrder& order) {
        const std::string work = wire::digest_of_value(order.payload);
        postgres::Commands commands = store_.remember(order, work);
        const std::size_t upsert = commands.size() - 2;
        std::ranges::move(connection.guarded(store_.enter(order.key)),
                          std::back_inserter(commands));
        const auto entered = connection.execute(commands);
        if (!entered && postgres::not_voted(entered.error()).kind == NotDone::Kind::refused) {
            return std::unexpected(postgres::not_voted(entered.error()));
        }
        if (!entered) {
            return std::unexpected(not_entered(entered.error()));
        }
        const postgres::Rows& row = (*entered)[upsert];
        const std::string first_use = postgres::use_in(row);
        if (row.number(0, 0) > order.epoch) {
            connection.reset();
            const auto facts =
                first_use.empty() ? BranchFacts{} : store_.facts(connection, order.key);
            return std::unexpected(
                facts ? refused("a later epoch has been seen", std::nullopt, facts->first_use())
                      : nothing_done(facts.error()));
        }
        const bool is_same_work =
            row.text(0, 1) == work && !store::digests_differ(first_use, order.context.use);
        if (!has_claimed(*entered)) {
            return vote_of_known_branch(connection, order.key, is_same_work);
        }
        if (!is_same_work) {
            return end_with_no(connection, order.key, postgres::other_work);
        }
        return vote_of_work(connection, order, first_use);
    }

    std::expected<VoteCast, NotDone> vote_of_work(Connection& connection, const PrepareOrder& order,
                                                  const std::string& first_use) {
        postgres::Worked worked = work_(connection, order);
        if (auto failure = why_it_does_not_count(connection, worked)) {
            return std::unexpected(std::move(*failure));
        }
        auto cast = cast_vote(connection, order, worked.vote);
        if (cast && cast->vote == Vote::yes && cast->first_use.use.empty()) {
            cast->first_use = {first_use, BranchState::prepared};
        }
        if (cast && !worked.hooks.empty() && worked.vote.vote != Vote::read_only) {
            hooks_.keep(order.key, std::move(worked.hooks));
            if (cast->vote == Vote::no) {
                hooks_.ended(order.key, Outcome::aborted);
            }
        }
        return cast;
    }

    static std::optional<NotDone> why_it_does_not_count(Connection& connection,
                                                        const postgres::Worked& worked) {
        if (connection.has_stale_statements()) {
            return stale();
        }
        return worked.later && !connection.has_led() ? not_new() : worked.later;
    }

    std::expected<VoteCast, NotDone> cast_vote(Connection& connection, const PrepareOrder& order,
                                               const VoteCast& vote) {
        // In a transaction that had failed, PREPARE TRANSACTION succeeds by rolling back.
        if (vote.vote != Vote::no && !connection.is_in_transaction()) {
            return end_with_no(connection, order.key, work_had_failed);
        }
        switch (vote.vote) {
        case Vote::yes:
            return end_with_prepare(connection, order.key, {});
        case Vote::read_only:
            // It leaves the protocol; in quorum 3PC it is needed as an acceptor.
            return order.context.protocol == Protocol::three_phase
                       ? end_with_prepare(connection, order.key,
                                          store_.undo_work(connection, order.key))
                       : end_read_only(connection, order.key);
        case Vote::no:
            return end_with_no(connection, order.key, vote.reason);
        }
        return end_with_no(connection, order.key, "the work gave no valid vote");
    }

    // A repeated delivery: the answer is in the database. But a leader whose BEGIN was lost may
    // have had other work done under the same xid. That is refused and left alone: its own
    // transaction may be known to somebody, and recovery asks for the outcome.
    std::expected<VoteCast, NotDone> vote_of_known_branch(Connection& connection,
                                                          const BranchKey& key, bool is_same_work) {
        if (!connection.reset()) {
            return std::unexpected(later("the connection to the database broke"));
        }
        const auto facts = store_.facts(connection, key);
        if (!facts) {
            return std::unexpected(nothing_done(facts.error()));
        }
        const bool has_voted =
            facts->prepared || facts->is_read_only || facts->outcome == Outcome::committed;
        if (has_voted && !is_same_work) {
            return std::unexpected(
                refused(postgres::other_work, facts->outcome, facts->first_use()));
        }
        if (facts->prepared || facts->outcome == Outcome::committed) {
            return VoteCast{.vote = Vote::yes, .first_use = facts->first_use()};
        }
        if (facts->is_read_only) {
            return vote_read_only();
        }
        if (facts->outcome == Outcome::aborted) {
            return vote_no(facts->reason);
        }
        return std::unexpected(later("the branch is being worked on"));
    }

    std::expected<VoteCast, NotDone> end_with_prepare(Connection& connection, const BranchKey& key,
                                                      postgres::Commands first) {
        CONCORDAT_FAILPOINT("branch.prepare_transaction.before");
        const auto prepared = connection.prepare(std::move(first), store_.gid(key));
        CONCORDAT_FAILPOINT("branch.prepare_transaction.after");
        if (!prepared && !connection.has_led()) {
            return std::unexpected(not_new());
        }
        if (!prepared) {
            const SqlError& error = prepared.error();
            if (error.connection_lost || connection.has_stale_statements()) {
                return std::unexpected(postgres::not_done(error, NotDone::Kind::unknown));
            }
            postgres::tell(errors_, key, error.message);
            if (sqlstate::is_unavailable(error.sqlstate)) {
                return std::unexpected(nothing_done(error));
            }
            if (error.sqlstate == sqlstate::duplicate_object) {
                return vote_beside_namesake(connection, key);
            }
            const bool no_room = error.sqlstate == sqlstate::not_in_prerequisite_state ||
                                 error.sqlstate == sqlstate::out_of_memory;
            const std::string reason = reason_of(error);
            return end_with_no(connection, key,
                               no_room ? "resource: " + reason + " (max_prepared_transactions)"
                                       : reason);
        }
        const auto has_prepared = [](const postgres::Rows& answer) {
            return answer.tag() == "PREPARE TRANSACTION";
        };
        // Otherwise a statement that was put off has ended the transaction.
        return std::ranges::any_of(*prepared, has_prepared)
                   ? vote_yes()
                   : end_with_no(connection, key, work_had_failed);
    }

    // Names of prepared transactions count for the whole server, its other databases included.
    std::expected<VoteCast, NotDone> vote_beside_namesake(Connection& connection,
                                                          const BranchKey& key) {
        if (!connection.reset()) {
            return std::unexpected(later("the connection to the database broke"));
        }
        if (const auto database = store_.other_database_of(connection, key)) {
            return end_with_no(
                connection, key,
                fmt::format("resource: the database {} on the same server has a prepared "
                            "transaction {}: give each service its own gid_prefix",
                            *database, store_.gid(key)));
        }
        return vote_of_known_branch(connection, key, true);
    }

    // Nothing was changed, says the vote, and so it is: a second phase that could undo it will not
    // come. The vote stays behind: it has left with the answer, and a PREPARE that is delivered
    // once more must not end as a no, which peers in doubt would take for the outcome.
    std::expected<VoteCast, NotDone> end_read_only(Connection& connection, const BranchKey& key) {
        const auto ended = connection.finish(
            sql_of(store_.undo_work(connection, key)) + postgres::sql_after_work() +
            fmt::format("UPDATE concordat_outcome SET outcome = 'read_only' "
                        "WHERE (xid, branch) = {}; COMMIT",
                        postgres::sql_key(key)));
        if (connection.has_stale_statements()) {
            return std::unexpected(stale());
        }
        if (!ended && !connection.has_led()) {
            return std::unexpected(not_new());
        }
        if (!ended) {
            postgres::tell(errors_, key, ended.error().message);
            return sqlstate::is_unavailable(ended.error().sqlstate)
                       ? std::unexpected(nothing_done(ended.error()))
                       : end_with_no(connection, key, reason_of(ended.error()));
        }
        return vote_read_only();
    }

    // The tombstone is written before the no leaves: whoever learns of the no may rely on it.
    std::expected<VoteCast, NotDone> end_with_no(Connection& connection, const BranchKey& key,
                                                 std::string reason) {
        if (std::string cause = ends_a_wait(reason) ? waits_.cause(key) : ""; !cause.empty()) {
            reason = std::move(cause);
        }
        if (!connection.has_led()) {
            return std::unexpected(not_new());
        }
        if (!connection.reset()) {
            return std::unexpected(later("the connection to the database broke: " + reason));
        }
        if (connection.has_stale_statements()) {
            return std::unexpected(stale()); // a no that rests on them is none
        }
        reason = escaped_reason(std::move(reason));
        CONCORDAT_FAILPOINT("branch.refusal_tombstone.before");
        const auto facts = store_.write_tombstone(connection, key, reason, tombstone_wait);
        CONCORDAT_FAILPOINT("branch.refusal_tombstone.after");
        if (!facts) {
            return std::unexpected(postgres::not_voted(facts.error()));
        }
        if (facts->outcome != Outcome::aborted) {
            return std::unexpected(later("the branch is being worked on"));
        }
        // Another delivery may have been faster. Whoever asks hears the same reason, for ever: it
        // may say that the next run of a step can succeed.
        return vote_no(facts->reason);
    }

    std::expected<OnePhaseResult, NotDone> one_phase_once(const PrepareOrder& order) {
        return with_session(
            [&](Connection& connection) { return one_phase_on(connection, order); });
    }

    std::expected<OnePhaseResult, NotDone> one_phase_on(Connection& connection,
                                                        const PrepareOrder& order) {
        if (order.step_age) { // an undo looks for its step before the service's function runs
            connection.lead({});
            return one_phase_known(connection, order);
        }
        connection.lead(store_.enter_new(order.key));
        auto result = result_of_work(connection, order);
        if (connection.has_led()) {
            return result;
        }
        return connection.reset() ? one_phase_known(connection, order) : std::unexpected(not_new());
    }

    std::expected<OnePhaseResult, NotDone> one_phase_known(Connection& connection,
                                                           const PrepareOrder& order) {
        postgres::Commands commands = connection.guarded(store_.enter(order.key));
        const auto step = store_.look_for_step(order);
        if (step) {
            commands.push_back(*step);
        }
        const auto entered = connection.execute(commands);
        if (!entered) {
            return std::unexpected(not_entered(entered.error()));
        }
        if (!has_claimed(*entered)) {
            return one_phase_of_known_branch(connection, order.key);
        }
        if (step && postgres::lacks_step(entered->back())) {
            return end_one_phase(connection, order, vote_no(store::step_is_missing));
        }
        return result_of_work(connection, order);
    }

    std::expected<OnePhaseResult, NotDone> result_of_work(Connection& connection,
                                                          const PrepareOrder& order) {
        postgres::Worked worked = work_(connection, order);
        if (auto failure = why_it_does_not_count(connection, worked)) {
            return std::unexpected(std::move(*failure));
        }
        auto result = end_one_phase(connection, order, worked.vote);
        if (result && !worked.hooks.empty() && worked.vote.vote != Vote::read_only) {
            hooks_.keep(order.key, std::move(worked.hooks));
            hooks_.ended(order.key, result->outcome);
        }
        return result;
    }

    std::expected<OnePhaseResult, NotDone>
    end_one_phase(Connection& connection, const PrepareOrder& order, const VoteCast& vote) {
        std::string reason = vote.reason;
        if (vote.vote != Vote::no && !connection.is_in_transaction()) {
            reason = work_had_failed;
        } else if (vote.vote != Vote::no) {
            CONCORDAT_FAILPOINT("branch.one_phase_commit.before");
            const auto committed = connection.finish(
                (vote.vote == Vote::read_only ? sql_of(store_.undo_work(connection, order.key))
                                              : "") +
                postgres::sql_after_work() + postgres::sql_result(order.key, vote.result) +
                postgres::sql_undone_by(order.key, order.payload) +
                postgres::sql_use_of_step(order) + "COMMIT");
            CONCORDAT_FAILPOINT("branch.one_phase_commit.after");
            if (committed) {
                after_commit_(connection);
                return OnePhaseResult{Outcome::committed, {}, vote.result, order.context.use};
            }
            if (!connection.has_led()) {
                return std::unexpected(not_new());
            }
            if (committed.error().connection_lost || connection.has_stale_statements()) {
                return std::unexpected(
                    postgres::not_done(committed.error(), NotDone::Kind::unknown));
            }
            postgres::tell(errors_, order.key, committed.error().message);
            if (sqlstate::is_unavailable(committed.error().sqlstate)) {
                return std::unexpected(nothing_done(committed.error()));
            }
            reason = reason_of(committed.error());
        }
        const auto ended = end_with_no(connection, order.key, reason);
        if (!ended) {
            // Without a tombstone another delivery may still commit.
            NotDone failure = ended.error();
            failure.kind = NotDone::Kind::unknown;
            return std::unexpected(std::move(failure));
        }
        return OnePhaseResult{Outcome::aborted, ended->reason};
    }

    std::expected<OnePhaseResult, NotDone> one_phase_of_known_branch(Connection& connection,
                                                                     const BranchKey& key) {
        if (!connection.reset()) {
            return std::unexpected(later("the connection to the database broke"));
        }
        const auto facts = store_.facts(connection, key);
        if (!facts) {
            return std::unexpected(nothing_done(facts.error()));
        }
        // A PREPARE came before, so the xid had several branches then: a BEGIN that was lost.
        // "Busy" would be repeated for ever, because nobody ends that branch while this one is
        // undecided.
        if (facts->prepared || facts->is_read_only) {
            return std::unexpected(refused(postgres::other_work, std::nullopt, facts->first_use()));
        }
        if (!facts->outcome) {
            // Whoever works on it may commit it: "later" would say that nothing is done.
            NotDone busy = later("the branch is being worked on");
            busy.kind = NotDone::Kind::unknown;
            return std::unexpected(std::move(busy));
        }
        return OnePhaseResult{*facts->outcome, facts->reason, facts->result,
                              facts->first_use().use};
    }

    const postgres::BranchWork work_;
    const postgres::ErrorSink errors_;
    const postgres::AfterCommit after_commit_;
    postgres::LockWaits waits_{store_};
};

} // namespace

std::shared_ptr<PostgresResource> postgres::prepared_branches(const PostgresOptions& options,
                                                              SessionFactory sessions,
                                                              BranchWork work,
                                                              AfterCommit after_commit) {
    return std::make_shared<PreparedBranches>(options, std::move(sessions), std::move(work),
                                              std::move(after_commit));
}

std::expected<std::shared_ptr<PostgresResource>, PostgresError>
PostgresResource::open(PostgresOptions options, PostgresWork work, PostgresWork undo) {
    if (auto checked = postgres::fit_to_database(options); !checked) {
        return std::unexpected(checked.error());
    }
    return postgres::prepared_branches(
        options, postgres::libpq_sessions(options),
        postgres::on_libpq(std::move(work), std::move(undo), options.on_error),
        postgres::on_libpq(options.after_commit));
}

} // namespace concordat
