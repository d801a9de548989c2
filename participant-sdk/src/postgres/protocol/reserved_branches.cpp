#include "participant-sdk/src/postgres/protocol/reserved_branches.hpp"

#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/src/postgres/protocol/branch_store.hpp"
#include "participant-sdk/src/store/branch_context.hpp"
#include "participant-sdk/src/store/call_headers.hpp"
#include "participant-sdk/src/store/retry_pauses.hpp"
#include "participant-sdk/src/store/uses.hpp"

#include <concordat/postgres.hpp>

#include <fmt/format.h>

#include <utility>

namespace concordat::postgres {

namespace {

// Before the payload of a reader that has voted yes. It has nothing to confirm or release.
constexpr std::string_view reader_mark = "read:";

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
    bool has_only_read = false;

    [[nodiscard]] FirstUse first_use() const {
        if (outcome == Outcome::committed) {
            return {use, BranchState::committed};
        }
        return reserved && !outcome ? FirstUse{use, BranchState::prepared} : FirstUse{};
    }
};

// What a call does under the branch's lock, before the branch is read.
struct Entry {
    const PrepareOrder* order = nullptr; ///< is stored, for a call that asks for a vote
    wire::Operation operation = wire::Operation::prepare;
    bool reads_use = false; ///< for a call without an order
};

// Limits a statement to the branch's row. Further values stand in `sql` as $3, $4, …
Command for_branch(const std::string& sql, const BranchKey& key, Values more = {}) {
    return {sql + " WHERE (xid, branch) = ($1::text, $2::integer)",
            name_of_branch(key, std::move(more))};
}

Command mark_as_reserved(const BranchKey& key, std::string_view mark) {
    return for_branch("UPDATE concordat_branch SET reserved = true, "
                      "payload = $3::text || coalesce(payload, ''), created_at = clock_timestamp()",
                      key, {std::string(mark)});
}

// A prepare and a commit in one phase belong to different transactions. Version 0.5.0 has stored
// the latter as a prepare without a capability.
bool has_same_phases(const std::string& stored, wire::Operation operation) {
    if (store::is_one_phase(stored)) {
        return operation == wire::Operation::commit_one_phase;
    }
    return operation == wire::Operation::prepare ||
           store::decode_context(stored).value_or(BranchContext{}).capability.empty();
}

class Reservations final : public StoredBranches<ReservationResource> {
public:
    Reservations(const PostgresOptions& options, SessionFactory sessions, ReservedWork work,
                 AfterCommit after_commit)
        : StoredBranches(options, std::move(sessions), Style::reservation),
          work_(std::move(work)),
          after_commit_(std::move(after_commit)) {}

    std::expected<VoteCast, NotDone> prepare(const PrepareOrder& order) override {
        Attempt attempt{.order = order, .failure = not_voted};
        return vote(attempt);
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
        const auto act = [&](Connection& connection,
                             LockedBranch& branch) -> std::expected<void, NotDone> {
            if (auto refusal = store::refusal_of_abort(branch.first_use(), use)) {
                const auto durable = known(connection, key, std::move(*refusal));
                return std::unexpected(durable ? *durable : durable.error());
            }
            return release(connection, key, branch);
        };
        return second_phase(key, Outcome::aborted, act, {.reads_use = true});
    }

    std::expected<OnePhaseResult, NotDone> commit_one_phase(const PrepareOrder& order) override {
        return reserve_and_confirm(order);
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
    using Failure = NotDone (*)(const SqlError&); ///< what an error makes of a vote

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
        const OnePhaseResult done{
            Outcome::committed, {}, order.wants_result ? vote->result : "", vote->first_use.use};
        if (vote->vote == Vote::read_only) {
            return done;
        }
        if (const auto committed = commit(order.key); !committed) {
            NotDone failure = committed.error();
            failure.kind = NotDone::Kind::unknown; // it is reserved now
            return std::unexpected(std::move(failure));
        }
        return done;
    }

    std::expected<VoteCast, NotDone> vote(Attempt& attempt) {
        const PrepareOrder& order = attempt.order;
        const Failure failure = attempt.failure;
        const Entry first{&order, attempt.operation};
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
        return (*lease)->with_retry([&]() -> std::expected<T, NotDone> {
            auto branch = lock_branch(**lease, key, first);
            return branch ? act(**lease, *branch) : std::unexpected(failure(branch.error()));
        });
    }

    std::expected<LockedBranch, SqlError> lock_branch(Connection& connection, const BranchKey& key,
                                                      const Entry& first) {
        Rows before;
        Rows step;
        StoredCall stored;
        Rows use;
        Rows row;
        Rows outcome;
        Commands opening{store_.begin(), store_.lock(key),
                         into(before, for_branch("SELECT context FROM concordat_branch", key))};
        const auto read_step =
            first.order != nullptr ? store_.look_for_step(*first.order) : std::nullopt;
        if (read_step) {
            opening.push_back(into(step, *read_step));
        }
        if (first.order != nullptr) {
            append(opening, BranchStore::upsert(*first.order, first.order->payload, stored,
                                                first.operation));
        } else if (first.reads_use) {
            opening.push_back(into(use, read_use(key)));
        }
        opening.push_back(into(
            row, for_branch("SELECT reserved, coalesce(payload, ''), epoch FROM concordat_branch",
                            key)));
        append(opening, {into(outcome, read_outcome(key)),
                         {"SET LOCAL enable_seqscan TO DEFAULT"},
                         {sql_begin_work}});
        if (SqlDone opened = connection.begin_and_read(std::move(opening)); !opened) {
            return std::unexpected(std::move(opened.error()));
        }
        LockedBranch branch;
        branch.lacks_step = read_step && lacks_step(step);
        branch.use = use.size() == 1 ? std::string(use.text(0, 0)) : stored.first_use();
        branch.context = before.size() == 1 ? before.text(0, 0) : "";
        if (row.size() == 1) {
            std::string_view payload = row.text(0, 1);
            branch.needs_release = row.is_true(0, 0);
            branch.reserved = branch.needs_release && !payload.starts_with(begun_mark);
            if (branch.needs_release && !branch.reserved) {
                payload.remove_prefix(begun_mark.size());
            }
            branch.has_only_read = payload.starts_with(reader_mark);
            branch.payload = payload.substr(branch.has_only_read ? reader_mark.size() : 0);
            branch.epoch = row.number(0, 2);
        }
        BranchFacts facts = facts_of(outcome);
        branch.outcome = facts.outcome;
        branch.reason = std::move(facts.reason);
        branch.is_read_only = facts.is_read_only;
        return branch;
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
                return finish(connection, {mark_as_reserved(order.key, begun_mark)});
            },
            attempt.failure);
    }

    static std::expected<void, NotDone> finish(Connection& connection, Commands records,
                                               Commands undo = {}) {
        if (!connection.is_in_transaction()) {
            return std::unexpected(later("a statement of the work had failed"));
        }
        const auto done = connection.end({std::move(undo), std::move(records)});
        if (!done) {
            return std::unexpected(not_done(done.error(), NotDone::Kind::unknown));
        }
        return {};
    }

    // The answer to a repeated delivery: what was read may still wait for its standby.
    template <class T>
    static std::expected<T, NotDone> known(Connection& connection, const BranchKey& key, T answer) {
        if (auto ended = finish(connection, {touch(key)}); !ended) {
            return std::unexpected(std::move(ended.error()));
        }
        return answer;
    }

    static Command store_outcome(const BranchKey& key, Outcome outcome, std::string_view reason) {
        return {"INSERT INTO concordat_outcome (xid, branch, outcome, reason) "
                "VALUES ($1::text, $2::integer, $3::text, $4::text)",
                name_of_branch(key, {std::string(name_of(outcome)), readable(reason)})};
    }

    static Commands store_commit(const BranchKey& key, std::string_view payload) {
        Commands records{store_outcome(key, Outcome::committed, {})};
        append(records, mark_step_undone(key, payload));
        return records;
    }

    // Adds to the records that the branch needs no release any more.
    static Commands settled(const BranchKey& key, Commands records) {
        records.push_back(
            for_branch("UPDATE concordat_branch SET reserved = false, payload = NULL", key));
        return records;
    }

    // What a vote that is no refusal leaves behind.
    static Commands store_vote(const Attempt& attempt, const LockedBranch& branch,
                               const VoteCast& cast, bool has_only_read) {
        const PrepareOrder& order = attempt.order;
        const Vote vote = cast.vote;
        Commands records;
        if (vote == Vote::read_only && attempt.operation == wire::Operation::commit_one_phase) {
            records = store_commit(order.key, order.payload);
        } else if (vote == Vote::read_only) {
            records.push_back({"INSERT INTO concordat_outcome (xid, branch, outcome) "
                               "VALUES ($1::text, $2::integer, 'read_only')",
                               name_of_branch(order.key)});
        }
        if (branch.needs_release) { // without its mark, and for the call that is answered
            const BranchContext context =
                store::next_context(order.context, branch.context, branch.use);
            records.push_back(
                for_branch("UPDATE concordat_branch SET payload = $3::text, context = $4::text, "
                           "reserved = false",
                           order.key,
                           {readable(order.payload),
                            readable(store::encode_context(context, attempt.operation))}));
        }
        if (vote == Vote::yes && has_only_read) {
            records.push_back(mark_as_reserved(order.key, reader_mark));
        } else if (vote == Vote::yes) {
            records.push_back(for_branch(
                "UPDATE concordat_branch SET reserved = true, created_at = clock_timestamp()",
                order.key));
        }
        if (order.wants_result) {
            records.push_back(copy_result(order.key, cast.result));
        }
        return records;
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
            return std::unexpected(refused(other_work, branch.outcome, branch.first_use()));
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
                          vote_no(is_same_work ? work_has_ended_transaction : other_work));
        }
        if (branch.lacks_step) {
            return refuse(connection, attempt, branch, vote_no(store::step_is_missing));
        }
        Worked worked = run_reserve(connection, order);
        if (worked.later) {
            attempt.is_put_off = true;
            return std::unexpected(std::move(*worked.later));
        }
        attempt.hooks =
            worked.vote.vote == Vote::read_only ? store::Hooks() : std::move(worked.hooks);
        return cast_vote(connection, attempt, branch, std::move(worked.vote));
    }

    static std::expected<VoteCast, NotDone> cast_vote(Connection& connection, Attempt& attempt,
                                                      const LockedBranch& branch, VoteCast vote) {
        if (vote.vote == Vote::no) {
            return refuse(connection, attempt, branch, vote);
        }
        if (!connection.is_in_transaction()) {
            return refuse(connection, attempt, branch,
                          vote_no("a statement of the work had failed"));
        }
        // A reader has changed nothing, whatever it did: nobody would release it.
        const Commands undo = vote.vote == Vote::read_only ? Commands{{sql_undo_work}} : Commands();
        const bool is_prepare = attempt.operation == wire::Operation::prepare;
        if (vote.vote == Vote::read_only && is_prepare && store::keeps_reader(attempt.order)) {
            vote.vote = Vote::yes;
        }
        vote.result = store::result_to_keep(attempt.order, vote);
        const auto done =
            finish(connection, store_vote(attempt, branch, vote, !undo.empty()), undo);
        if (done) {
            vote.first_use = {branch.use, BranchState::prepared};
            return vote;
        }
        if (done.error().kind == NotDone::Kind::unknown && !connection.is_usable()) {
            return std::unexpected(done.error());
        }
        return refuse(connection, attempt, branch,
                      vote_no(with_advice_on_results(done.error().reason)));
    }

    // Only a result that was asked for is kept while the branch is reserved.
    Worked run_reserve(Connection& connection, const PrepareOrder& order) const {
        Worked worked = work_.reserve(connection, order);
        const bool undoes = order.key.branch >= wire::first_undo_branch;
        if (order.is_step && !order.wants_result && !undoes && !worked.vote.result.empty()) {
            worked.vote =
                vote_no("a reservation gives no result; a PostgresResource keeps those of steps");
        }
        return worked;
    }

    // Under the branch's lock still: no other delivery gets in between and votes yes. What may have
    // begun keeps its mark until it is released.
    static std::expected<VoteCast, NotDone> refuse(Connection& connection, Attempt& attempt,
                                                   const LockedBranch& branch, const VoteCast& no) {
        const BranchKey& key = attempt.order.key;
        VoteCast vote = vote_no(stored_reason(no));
        const Commands tombstone{store_outcome(key, Outcome::aborted, vote.reason)};
        const SqlDone done =
            connection.end({.undo = {{sql_undo_work}},
                            .records = branch.needs_release ? tombstone : settled(key, tombstone)});
        if (!done) {
            attempt.has_lost_transaction = done.error().sqlstate == sqlstate::ended_by_work ||
                                           done.error().sqlstate == sqlstate::unknown_savepoint;
            // Where nothing can be written for the moment, it is no refusal yet.
            NotDone unsaid = attempt.failure(done.error());
            unsaid.reason =
                fmt::format("the no could not be written: {} ({})", no.reason, unsaid.reason);
            return std::unexpected(std::move(unsaid));
        }
        return vote;
    }

    std::expected<void, NotDone> confirm(Connection& connection, const BranchKey& key,
                                         const LockedBranch& branch) {
        if (branch.outcome == Outcome::committed || branch.is_read_only) {
            return finish(connection, {touch(key)});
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
        auto done = call_and_finish(Outcome::committed, connection, key, branch,
                                    store_commit(key, branch.payload));
        if (done) {
            after_commit_(connection);
        }
        return done;
    }

    std::expected<void, NotDone> release(Connection& connection, const BranchKey& key,
                                         const LockedBranch& branch) {
        if (branch.is_read_only || (branch.outcome == Outcome::aborted && !branch.needs_release)) {
            return finish(connection, {touch(key)});
        }
        if (branch.outcome == Outcome::committed) {
            connection.reset();
            store_.record_alarm(connection, key, "heuristic_outcome",
                                "abort was decided, the branch is committed");
            return std::unexpected(
                refused("the branch is committed", Outcome::committed, branch.first_use()));
        }
        const Commands tombstone =
            branch.outcome
                ? Commands()
                : Commands{store_outcome(key, Outcome::aborted, "the transaction was aborted")};
        if (!branch.needs_release) {
            return finish(connection, settled(key, tombstone));
        }
        return call_and_finish(Outcome::aborted, connection, key, branch, tombstone);
    }

    std::expected<void, NotDone> call_and_finish(Outcome decided, Connection& connection,
                                                 const BranchKey& key, const LockedBranch& branch,
                                                 const Commands& outcome) {
        if (branch.has_only_read) {
            return finish(connection, settled(key, outcome));
        }
        auto context = store::context_of_decision(key, branch.context, decided);
        if (!context) {
            return std::unexpected(std::move(context.error()));
        }
        const bool commits = decided == Outcome::committed;
        Worked worked = (commits ? work_.confirm : work_.release)(
            connection, {.key = key, .payload = branch.payload, .context = std::move(*context)});
        std::string failure = std::move(worked.vote.reason);
        if (worked.vote.vote == Vote::yes) {
            auto done = finish(connection, settled(key, outcome));
            if (done) {
                hooks_.keep(key, std::move(worked.hooks));
            }
            if (done || !connection.is_usable()) {
                return done;
            }
            failure = std::move(done.error().reason);
        }
        const char* const trouble =
            commits ? "committed, but confirm fails: " : "aborted, but release fails: ";
        return std::unexpected(pauses_.failed(key, trouble + failure, work_.now()));
    }

    const ReservedWork work_;
    const AfterCommit after_commit_;
    store::RetryPauses pauses_;
};

} // namespace

std::shared_ptr<ReservationResource> reserved_branches(const PostgresOptions& options,
                                                       SessionFactory sessions, ReservedWork work,
                                                       AfterCommit after_commit) {
    return std::make_shared<Reservations>(options, std::move(sessions), std::move(work),
                                          std::move(after_commit));
}

} // namespace concordat::postgres
