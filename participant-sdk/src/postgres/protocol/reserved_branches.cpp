#include "participant-sdk/src/postgres/protocol/reserved_branches.hpp"

#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/src/postgres/libpq/branch_work.hpp"
#include "participant-sdk/src/postgres/libpq/libpq_connection.hpp"
#include "participant-sdk/src/postgres/protocol/branch_store.hpp"
#include "participant-sdk/src/store/branch_context.hpp"
#include "participant-sdk/src/store/retry_pauses.hpp"
#include "participant-sdk/src/store/uses.hpp"

#include <concordat/postgres.hpp>

#include <fmt/format.h>

#include <span>
#include <utility>

namespace concordat {

namespace {

using postgres::Connection;
using postgres::later;
using postgres::nothing_done;
using postgres::refused;
using postgres::soon;
using postgres::sql_key;

// A branch whose lock is held, as its rows say.
struct LockedBranch {
    std::optional<Outcome> outcome;
    std::string reason;
    bool is_read_only = false;  ///< voted so and left
    bool reserved = false;      ///< voted yes
    bool needs_release = false; ///< unless it is confirmed: reserved, or it may be
    std::string payload;
    std::uint64_t epoch = 0;
    std::string context;     ///< as it was before this call
    std::string use{};       ///< the first one; read only for a call that has a use
    bool lacks_step = false; ///< it is an undo that must find its step, and does not

    [[nodiscard]] FirstUse first_use() const {
        if (outcome == Outcome::committed) {
            return {use, BranchState::committed};
        }
        return reserved && !outcome ? FirstUse{use, BranchState::prepared} : FirstUse{};
    }
};

// What a call sends under the branch's lock, before the branch is read.
struct Entry {
    postgres::Commands commands{};
    bool reads_step = false; ///< with the first command
    bool reads_use = false;  ///< as the last column of the last command

    void read(std::span<const postgres::Rows> answers, LockedBranch& branch) const {
        branch.lacks_step = reads_step && postgres::lacks_step(answers.front());
        if (reads_use && answers.back().size() == 1) {
            branch.use = answers.back().text(0, answers.back().columns() - 1);
        }
    }
};

// A prepare and a commit in one phase belong to different transactions. Version 0.5.0 has stored
// the latter as a prepare without a capability.
bool has_same_phases(const std::string& stored, wire::Operation operation) {
    if (store::is_one_phase(stored)) {
        return operation == wire::Operation::commit_one_phase;
    }
    return operation == wire::Operation::prepare ||
           store::decode_context(stored).value_or(BranchContext{}).capability.empty();
}

class Reservations final : public postgres::StoredBranches<ReservationResource> {
public:
    Reservations(const PostgresOptions& options, postgres::SessionFactory sessions,
                 postgres::ReservedWork work, postgres::AfterCommit after_commit)
        : StoredBranches(options, std::move(sessions), postgres::Style::reservation),
          work_(std::move(work)),
          after_commit_(std::move(after_commit)) {}

    std::expected<VoteCast, NotDone> prepare(const PrepareOrder& order) override {
        return store_.with_storable(order, [this](const PrepareOrder& one) {
            Attempt attempt{.order = one, .failure = postgres::not_voted};
            return vote(attempt);
        });
    }

    std::expected<void, NotDone> commit(const BranchKey& key) override {
        return second_phase(key, Outcome::committed,
                            [&](Connection& connection, LockedBranch& branch) {
                                return confirm(connection, key, branch);
                            });
    }

    std::expected<void, NotDone> abort(const BranchKey& key) override {
        return second_phase(key, Outcome::aborted,
                            [&](Connection& connection, LockedBranch& branch) {
                                return release(connection, key, branch);
                            });
    }

    std::expected<void, NotDone> abort_use(const BranchKey& key, const std::string& use) override {
        if (const auto keeps = store_.keeps_uses(); !keeps || !*keeps) {
            return keeps ? abort(key) : std::unexpected(keeps.error());
        }
        const auto act = [&](Connection& connection,
                             LockedBranch& branch) -> std::expected<void, NotDone> {
            if (auto refusal = store::refusal_of_abort(branch.first_use(), use)) {
                const auto durable = known(connection, key, std::move(*refusal));
                return std::unexpected(durable ? *durable : durable.error());
            }
            return release(connection, key, branch);
        };
        return second_phase(key, Outcome::aborted, act,
                            {.commands = {postgres::read_use(key)}, .reads_use = true});
    }

    std::expected<OnePhaseResult, NotDone> commit_one_phase(const PrepareOrder& order) override {
        return store_.with_storable(
            order, [this](const PrepareOrder& one) { return reserve_and_confirm(one); });
    }

    // A commit in one phase is decided once it is reserved, so a seal must learn that it is done.
    std::expected<AcceptorState, NotDone> change_acceptor(const BranchKey& key,
                                                          const AcceptorRule& rule) override {
        auto state = store_.change_acceptor(key, rule);
        if (state || state.error().outcome != Outcome::committed) {
            return state;
        }
        const auto done = second_phase(
            key, Outcome::committed,
            [&](Connection& connection, LockedBranch& branch) -> std::expected<void, NotDone> {
                if (branch.outcome == Outcome::aborted) {
                    return std::unexpected(later("the branch has just been aborted"));
                }
                return confirm(connection, key, branch);
            });
        return done ? store_.change_acceptor(key, rule) : std::unexpected(done.error());
    }

private:
    using Failure = NotDone (*)(const postgres::SqlError&); ///< what an error makes of a vote

    // One call that asks for a vote.
    struct Attempt {
        const PrepareOrder& order;
        Failure failure;
        wire::Operation operation = wire::Operation::prepare;
        bool has_lost_transaction = false; ///< through the work: the no needs another one
        bool is_put_off = false;           ///< by the work, which held the branch's lock
        store::Hooks hooks{};
    };

    // One local transaction would do if the service had one piece of work for it; it has two.
    std::expected<OnePhaseResult, NotDone> reserve_and_confirm(const PrepareOrder& order) {
        Attempt attempt{.order = order,
                        .failure = nothing_done,
                        .operation = wire::Operation::commit_one_phase};
        const auto vote = this->vote(attempt);
        if (!vote) {
            NotDone failure = vote.error();
            if (failure.kind == NotDone::Kind::later && !attempt.is_put_off) {
                failure.kind =
                    NotDone::Kind::unknown; // another delivery may be at work, and commit
            }
            return std::unexpected(std::move(failure));
        }
        if (vote->vote == Vote::no) {
            return OnePhaseResult{Outcome::aborted, vote->reason};
        }
        if (vote->vote == Vote::read_only) {
            return OnePhaseResult{Outcome::committed, {}, {}, vote->first_use.use};
        }
        if (const auto committed = commit(order.key); !committed) {
            NotDone failure = committed.error();
            failure.kind = NotDone::Kind::unknown; // it is reserved now
            return std::unexpected(std::move(failure));
        }
        return OnePhaseResult{Outcome::committed, {}, {}, vote->first_use.use};
    }

    std::expected<VoteCast, NotDone> vote(Attempt& attempt) {
        const PrepareOrder& order = attempt.order;
        const Failure failure = attempt.failure;
        Entry first{.commands = store_.upsert(order, order.payload, attempt.operation),
                    .reads_use = !order.context.use.empty()};
        if (auto step = store_.look_for_step(order)) {
            first.commands.insert(first.commands.begin(), std::move(*step));
            first.reads_step = true;
        }
        if (work_.release_when_begun) {
            if (auto noted = note_begin(attempt, first); !noted) {
                return std::unexpected(std::move(noted.error()));
            }
        }
        const auto act = [&](Connection& connection, const LockedBranch& branch) {
            return reserve(connection, attempt, branch);
        };
        auto vote = with_branch<VoteCast>(order.key, first, act, failure);
        if (!vote && attempt.has_lost_transaction) {
            vote = with_branch<VoteCast>(order.key, first, act, failure);
        }
        if (vote && !attempt.hooks.empty()) {
            hooks_.keep(order.key, std::move(attempt.hooks));
            if (vote->vote == Vote::no) {
                hooks_.ended(order.key, Outcome::aborted);
            }
        }
        if (work_.release_when_begun && vote && vote->vote == Vote::no) {
            // No abort is delivered to who said no. If this fails, recovery finds the branch.
            (void)abort(order.key);
        }
        return vote;
    }

    // Runs `act` in a transaction that holds the branch's lock. `act` ends the transaction; what
    // it leaves open is rolled back.
    template <class T, class Act>
    std::expected<T, NotDone> with_branch(const BranchKey& key, const Entry& first, const Act& act,
                                          Failure failure = nothing_done) {
        auto lease = store_.connect();
        if (!lease) {
            return std::unexpected(nothing_done(lease.error()));
        }
        const std::string begin = postgres::sql_of((*lease)->begin_guarded(store_.begin()));
        const postgres::Commands guard = (*lease)->set_guard();
        const auto read = (*lease)->run(fmt::format(
            "{} SELECT pg_advisory_xact_lock(hashtextextended('{}', 0)); "
            "SELECT context FROM concordat_branch WHERE (xid, branch) = {}; {} "
            "SELECT reserved, coalesce(payload, ''), epoch FROM concordat_branch "
            "WHERE (xid, branch) = {}; "
            "SELECT outcome, reason FROM concordat_outcome WHERE (xid, branch) = {}; "
            "{}; {}",
            begin, store_.gid(key), sql_key(key), postgres::sql_of(first.commands), sql_key(key),
            sql_key(key), postgres::sql_begin_work, postgres::sql_of(guard)));
        if (!read) {
            return std::unexpected(failure(read.error()));
        }
        const postgres::Rows& row = (*read)[read->size() - guard.size() - 3];
        const postgres::Rows& outcome = (*read)[read->size() - guard.size() - 2];
        LockedBranch branch;
        const std::size_t entry = read->size() - guard.size() - 3 - first.commands.size();
        first.read(std::span(*read).subspan(entry, first.commands.size()), branch);
        if (const postgres::Rows& before = (*read)[entry - 1]; before.size() == 1) {
            branch.context = before.text(0, 0);
        }
        if (row.size() == 1) {
            std::string_view payload = row.text(0, 1);
            branch.needs_release = row.is_true(0, 0);
            branch.reserved = branch.needs_release && !payload.starts_with(postgres::begun_mark);
            if (branch.needs_release && !branch.reserved) {
                payload.remove_prefix(postgres::begun_mark.size());
            }
            branch.payload = payload;
            branch.epoch = row.number(0, 2);
        }
        postgres::BranchFacts facts = postgres::facts_of(outcome);
        branch.outcome = facts.outcome;
        branch.reason = std::move(facts.reason);
        branch.is_read_only = facts.is_read_only;
        return act(**lease, branch);
    }

    template <class Act>
    std::expected<void, NotDone> second_phase(const BranchKey& key, Outcome outcome, const Act& act,
                                              const Entry& first = {}) {
        if (auto pause = pauses_.pause_of(key, work_.now())) {
            return std::unexpected(std::move(*pause));
        }
        auto done = with_branch<void>(key, first, act);
        if (done) {
            pauses_.ended(key);
            hooks_.ended(key, outcome);
        }
        return done;
    }

    // Committed before `reserve` begins: whoever survives it knows that there may be something to
    // release.
    std::expected<void, NotDone> note_begin(const Attempt& attempt, const Entry& first) {
        const PrepareOrder& order = attempt.order;
        return with_branch<void>(
            order.key, first,
            [&](Connection& connection,
                const LockedBranch& branch) -> std::expected<void, NotDone> {
                if (branch.outcome || branch.is_read_only || branch.needs_release ||
                    branch.epoch > order.epoch || branch.lacks_step ||
                    store::digests_differ(branch.use, order.context.use)) {
                    return {}; // reserve() has the answer
                }
                return finish(connection,
                              fmt::format("UPDATE concordat_branch SET reserved = true, "
                                          "payload = '{}' || coalesce(payload, ''), "
                                          "created_at = clock_timestamp() "
                                          "WHERE (xid, branch) = {}; ",
                                          postgres::begun_mark, sql_key(order.key)));
            },
            attempt.failure);
    }

    // `first` comes before what the work has put off is carried out.
    static std::expected<void, NotDone>
    finish(Connection& connection, const std::string& statements, const std::string& first = {}) {
        if (!connection.is_in_transaction()) {
            return std::unexpected(later("a statement of the work had failed"));
        }
        const auto done =
            connection.finish(first + postgres::sql_after_work() + statements + "COMMIT");
        if (!done) {
            return std::unexpected(postgres::not_done(done.error(), NotDone::Kind::unknown));
        }
        return {};
    }

    // The answer to a repeated delivery: what was read may still wait for its standby.
    template <class T>
    static std::expected<T, NotDone> known(Connection& connection, const BranchKey& key, T answer) {
        if (auto ended = finish(connection, postgres::sql_of({postgres::touch(key)})); !ended) {
            return std::unexpected(std::move(ended.error()));
        }
        return answer;
    }

    static std::string sql_outcome(const BranchKey& key, Outcome outcome, std::string_view reason) {
        return fmt::format("INSERT INTO concordat_outcome (xid, branch, outcome, reason) "
                           "VALUES ('{}', {}, '{}', {}); ",
                           key.xid.value(), key.branch, name_of(outcome),
                           postgres::quoted_literal(reason));
    }

    static std::string sql_settled(const BranchKey& key) {
        return fmt::format("UPDATE concordat_branch SET reserved = false, payload = NULL "
                           "WHERE (xid, branch) = {}; ",
                           sql_key(key));
    }

    // What a vote that is no refusal leaves behind.
    static std::string sql_vote(const Attempt& attempt, const LockedBranch& branch, Vote vote) {
        const PrepareOrder& order = attempt.order;
        std::string statements;
        if (vote == Vote::read_only && attempt.operation == wire::Operation::commit_one_phase) {
            statements = sql_outcome(order.key, Outcome::committed, {}) +
                         postgres::sql_undone_by(order.key, order.payload);
        } else if (vote == Vote::read_only) {
            statements = fmt::format("INSERT INTO concordat_outcome (xid, branch, outcome) "
                                     "VALUES ('{}', {}, 'read_only'); ",
                                     order.key.xid.value(), order.key.branch);
        }
        if (branch.needs_release) { // without its mark, and for the call that is answered
            const BranchContext context =
                store::next_context(order.context, branch.context, branch.use);
            statements += fmt::format(
                "UPDATE concordat_branch SET payload = {}, context = {}, "
                "reserved = false WHERE (xid, branch) = {}; ",
                postgres::quoted_literal(order.payload),
                postgres::quoted_literal(store::encode_context(context, attempt.operation)),
                sql_key(order.key));
        }
        if (vote == Vote::yes) {
            statements += fmt::format("UPDATE concordat_branch SET reserved = true, "
                                      "created_at = clock_timestamp() WHERE (xid, branch) = {}; ",
                                      sql_key(order.key));
        }
        return statements;
    }

    std::expected<VoteCast, NotDone> reserve(Connection& connection, Attempt& attempt,
                                             const LockedBranch& branch) {
        const PrepareOrder& order = attempt.order;
        if (branch.epoch > order.epoch) {
            return std::unexpected(
                refused("a later epoch has been seen", std::nullopt, branch.first_use()));
        }
        if (branch.outcome == Outcome::aborted) {
            return known(connection, order.key, vote_no(branch.reason));
        }
        const bool has_voted = branch.reserved || branch.is_read_only || branch.outcome;
        // A step that was done repeats its outcome, and the leader compares the digests.
        const bool repeats_step = has_voted && attempt.operation != wire::Operation::prepare;
        // The payload of a branch that has an outcome is gone.
        const bool is_same_work =
            (repeats_step || !store::digests_differ(branch.use, order.context.use)) &&
            (branch.outcome || (store::is_same_payload(branch.payload, order.payload) &&
                                has_same_phases(branch.context, attempt.operation)));
        if (!is_same_work && has_voted) {
            return std::unexpected(
                refused(postgres::other_work, branch.outcome, branch.first_use()));
        }
        if (branch.reserved || branch.outcome == Outcome::committed) {
            return known(connection, order.key,
                         VoteCast{.vote = Vote::yes, .first_use = branch.first_use()});
        }
        if (branch.is_read_only) {
            return known(connection, order.key, vote_read_only());
        }
        if (!is_same_work || attempt.has_lost_transaction) {
            return refuse(connection, attempt, branch,
                          is_same_work ? postgres::work_has_ended_transaction
                                       : postgres::other_work);
        }
        if (branch.lacks_step) {
            return refuse(connection, attempt, branch, store::step_is_missing);
        }
        postgres::Worked worked = run_reserve(connection, order);
        if (worked.later) {
            attempt.is_put_off = true;
            return std::unexpected(std::move(*worked.later));
        }
        if (worked.vote.vote != Vote::read_only) {
            attempt.hooks = std::move(worked.hooks);
        }
        return cast_vote(connection, attempt, branch, std::move(worked.vote));
    }

    static std::expected<VoteCast, NotDone> cast_vote(Connection& connection, Attempt& attempt,
                                                      const LockedBranch& branch, VoteCast vote) {
        if (vote.vote == Vote::no) {
            return refuse(connection, attempt, branch, std::move(vote.reason));
        }
        if (!connection.is_in_transaction()) {
            return refuse(connection, attempt, branch, "a statement of the work had failed");
        }
        // A reader has changed nothing, whatever it did: nobody would release it.
        const std::string first = vote.vote == Vote::read_only ? postgres::sql_undo_work : "";
        if (vote.vote == Vote::read_only &&
            attempt.order.context.protocol == Protocol::three_phase) {
            vote.vote = Vote::yes; // needed as an acceptor
        }
        const auto done = finish(connection, sql_vote(attempt, branch, vote.vote), first);
        if (done) {
            vote.first_use = {branch.use, BranchState::prepared};
            return vote;
        }
        if (done.error().kind == NotDone::Kind::unknown && !connection.is_usable()) {
            return std::unexpected(done.error());
        }
        return refuse(connection, attempt, branch, done.error().reason);
    }

    // What is done at once is reserved first, and no table keeps its result until it is confirmed.
    postgres::Worked run_reserve(Connection& connection, const PrepareOrder& order) const {
        postgres::Worked worked = work_.reserve(connection, order);
        const bool undoes = order.key.branch >= wire::first_undo_branch;
        if (order.is_step && !undoes && !worked.vote.result.empty()) {
            worked.vote =
                vote_no("a reservation gives no result; a PostgresResource keeps those of steps");
        }
        return worked;
    }

    // Under the branch's lock still: no other delivery gets in between and votes yes. What may have
    // begun keeps its mark until it is released.
    static std::expected<VoteCast, NotDone> refuse(Connection& connection, Attempt& attempt,
                                                   const LockedBranch& branch, std::string reason) {
        const BranchKey& key = attempt.order.key;
        VoteCast vote = vote_no(escaped_reason(std::move(reason)));
        const auto done =
            connection.finish(postgres::sql_undo_work + postgres::sql_after_work() +
                              sql_outcome(key, Outcome::aborted, vote.reason) +
                              (branch.needs_release ? std::string() : sql_settled(key)) + "COMMIT");
        if (!done) {
            attempt.has_lost_transaction =
                done.error().sqlstate == postgres::sqlstate::ended_by_work ||
                done.error().sqlstate == postgres::sqlstate::unknown_savepoint;
            // Where nothing can be written for the moment, it is no refusal yet.
            NotDone unsaid = attempt.failure(done.error());
            unsaid.reason =
                fmt::format("the no could not be written: {} ({})", vote.reason, unsaid.reason);
            return std::unexpected(std::move(unsaid));
        }
        return vote;
    }

    std::expected<void, NotDone> confirm(Connection& connection, const BranchKey& key,
                                         const LockedBranch& branch) {
        if (branch.outcome == Outcome::committed || branch.is_read_only) {
            return finish(connection, postgres::sql_of({postgres::touch(key)}));
        }
        if (branch.outcome == Outcome::aborted || !branch.reserved) {
            connection.reset();
            const bool aborted = branch.outcome.has_value();
            store_.record_alarm(connection, key,
                                aborted ? "heuristic_outcome" : "prepared_branch_lost",
                                "commit was decided, the branch is not reserved");
            return std::unexpected(refused(
                aborted ? "the branch is aborted" : "the reservation is lost", branch.outcome));
        }
        auto done = call_and_finish(work_.confirm, connection, key, branch,
                                    sql_outcome(key, Outcome::committed, {}) +
                                        postgres::sql_undone_by(key, branch.payload),
                                    "committed, but confirm fails: ");
        if (done) {
            after_commit_(connection);
        }
        return done;
    }

    std::expected<void, NotDone> release(Connection& connection, const BranchKey& key,
                                         const LockedBranch& branch) {
        if (branch.is_read_only || (branch.outcome == Outcome::aborted && !branch.needs_release)) {
            return finish(connection, postgres::sql_of({postgres::touch(key)}));
        }
        if (branch.outcome == Outcome::committed) {
            connection.reset();
            store_.record_alarm(connection, key, "heuristic_outcome",
                                "abort was decided, the branch is committed");
            return std::unexpected(
                refused("the branch is committed", Outcome::committed, branch.first_use()));
        }
        const std::string tombstone =
            branch.outcome ? std::string()
                           : sql_outcome(key, Outcome::aborted, "the transaction was aborted");
        if (!branch.needs_release) {
            return finish(connection, tombstone + sql_settled(key));
        }
        return call_and_finish(work_.release, connection, key, branch, tombstone,
                               "aborted, but release fails: ");
    }

    std::expected<void, NotDone> call_and_finish(const postgres::ReservedWork::SecondPhase& work,
                                                 Connection& connection, const BranchKey& key,
                                                 const LockedBranch& branch,
                                                 const std::string& outcome, const char* trouble) {
        postgres::Worked worked = work(connection, key, branch.payload);
        std::string failure = std::move(worked.vote.reason);
        if (worked.vote.vote == Vote::yes) {
            auto done = finish(connection, outcome + sql_settled(key));
            if (done) {
                hooks_.keep(key, std::move(worked.hooks));
            }
            if (done || !connection.is_usable()) {
                return done;
            }
            failure = std::move(done.error().reason);
        }
        return std::unexpected(pauses_.failed(key, trouble + failure, work_.now()));
    }

    const postgres::ReservedWork work_;
    const postgres::AfterCommit after_commit_;
    store::RetryPauses pauses_;
};

} // namespace

std::shared_ptr<ReservationResource> postgres::reserved_branches(const PostgresOptions& options,
                                                                 SessionFactory sessions,
                                                                 ReservedWork work,
                                                                 AfterCommit after_commit) {
    return std::make_shared<Reservations>(options, std::move(sessions), std::move(work),
                                          std::move(after_commit));
}

std::expected<std::shared_ptr<ReservationResource>, PostgresError>
ReservationResource::open(PostgresOptions options, ReservationWork work) {
    if (auto checked = postgres::fit_to_database(options); !checked) {
        return std::unexpected(checked.error());
    }
    const auto reserve = postgres::on_libpq(std::move(work.reserve), work.undo, options.on_error,
                                            postgres::PutOff::is_sent);
    const auto second_phase = [&](const PostgresSecondPhase& function) {
        const auto unless_undo = [function,
                                  has_undo = work.undo != nullptr](PostgresBranch& branch) {
            if (!has_undo || !store::undo_in(branch.key(), branch.payload())) {
                function(branch);
            }
        };
        return std::bind_front(postgres::run_second_phase, unless_undo, options.on_error);
    };
    return postgres::reserved_branches(
        options, postgres::libpq_sessions(options),
        {reserve, second_phase(work.confirm), second_phase(work.release), work.release_when_begun},
        postgres::on_libpq(options.after_commit));
}

} // namespace concordat
