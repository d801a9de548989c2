// Branches as reservations in local transactions.
//
// The branch's row of concordat_reservation is its lock and its state. Every call writes the row
// and commits before it answers. InnoDB may show a commit before it is flushed, and the call's own
// commit flushes what the call has read.

#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/src/client/joined_work.hpp"
#include "participant-sdk/src/mysql/branch_rows.hpp"
#include "participant-sdk/src/mysql/branch_work.hpp"
#include "participant-sdk/src/mysql/clean_up.hpp"
#include "participant-sdk/src/mysql/facts.hpp"
#include "participant-sdk/src/mysql/hooks.hpp"
#include "participant-sdk/src/mysql/identity.hpp"
#include "participant-sdk/src/mysql/server_check.hpp"
#include "participant-sdk/src/mysql/sql_text.hpp"
#include "participant-sdk/src/store/call_headers.hpp"
#include "participant-sdk/src/store/retry_pauses.hpp"
#include "participant-sdk/src/store/uses.hpp"

#include <concordat/mysql.hpp>

#include <fmt/format.h>

#include <tuple>
#include <utility>

namespace concordat::mysql {
namespace {

constexpr std::string_view closed = "is_open = FALSE, payload = NULL";

struct Reservation {
    Facts facts;
    bool is_open = false; ///< it is reserved, or `reserve` may have begun
    bool is_one_phase = false;
    std::optional<std::string> payload{}; ///< nothing: there is nothing to confirm or release
    AcceptorState acceptor{};
};

std::expected<Reservation, SqlError> lock_and_read(Session& session, const BranchKey& key) {
    const auto read = session.ask(
        {{"START TRANSACTION"},
         {fmt::format("INSERT INTO concordat_reservation SET {}, changed_at = UTC_TIMESTAMP(6) "
                      "ON DUPLICATE KEY UPDATE calls = calls + 1",
                      sql_set_key(key))},
         {fmt::format("SELECT state, reason, epoch, work, context, is_open, is_one_phase, "
                      "payload, {} FROM concordat_reservation WHERE {} FOR UPDATE",
                      ballot_columns, sql_where(key))}});
    if (!read) {
        return std::unexpected(read.error());
    }
    if (read->back().rows.empty()) {
        return std::unexpected(SqlError{0, "the row of the branch cannot be read"});
    }
    const Cells cells = read->back().rows[0];
    Reservation row{facts_in(cells), cells[5] == "1", cells[6] == "1", cells[7]};
    row.acceptor = acceptor_of(row.facts, cells.subspan(8));
    return row;
}

/// Begins a transaction that holds the branch's row. The procedures keep the use of a step in
/// concordat_outcome, which a database that only this SDK serves need not have.
std::expected<Reservation, SqlError> lock_row(Session& session, const BranchKey& key) {
    auto row = lock_and_read(session, key);
    if (!row || row->facts.state != State::committed || !row->facts.context.empty()) {
        return row;
    }
    const auto step =
        session.ask({{"SELECT outcome, reason, epoch, work, context FROM concordat_outcome WHERE " +
                      sql_where(key)}});
    if (!step) { // the error has ended the transaction
        return lacks_table(step.error()) ? lock_and_read(session, key)
                                         : std::unexpected(step.error());
    }
    if (!step->front().rows.empty()) {
        row->acceptor.use = row->facts.use = facts_in(step->front().rows[0]).use;
    }
    return row;
}

Query update_row(const BranchKey& key, std::string_view assignments) {
    return {
        fmt::format("UPDATE concordat_reservation SET {} WHERE {}", assignments, sql_where(key))};
}

std::string set_state(std::string_view state, std::string_view more) {
    return fmt::format("state = '{}', changed_at = UTC_TIMESTAMP(6), {}", state, more);
}

/// `first`, and the commit of a branch that takes effect with it.
Queries take_effect(Queries first, const BranchKey& key, std::string_view payload) {
    if (const auto step = step_undone_by(key, payload)) {
        first.push_back(update_row(*step, "state = 'aborted', reason = 'undone'"));
        first.back().sql += " AND state = 'committed'";
    }
    first.push_back({"COMMIT"});
    return first;
}

std::expected<void, NotDone> commit_with(Session& session, Queries first) {
    first.push_back({"COMMIT"});
    if (const auto done = session.ask(first); !done) {
        return std::unexpected(effect_unknown(done.error()));
    }
    return {};
}

/// One prepare, or the first half of one commit in one phase.
class ReserveCall {
public:
    using Found = std::expected<Reservation, NotDone>;

    ReserveCall(Session& session, const SessionPool& pool, const MysqlReservationWork& work,
                const PrepareOrder& order, Phases phases, store::Hooks& hooks)
        : session_(session),
          pool_(pool),
          work_(work),
          order_(order),
          phases_(phases),
          hooks_(hooks),
          undo_(phases == Phases::one ? store::undo_in(order.key, order.payload) : std::nullopt) {}

    /// Runs the work if the branch is fresh. Returns what is true of the branch afterwards.
    Found run() {
        const bool notes_begin = work_.release_when_begun && !undo_;
        const auto step = store::step_to_find(order_, pool_.options().outcome_retention);
        if (!notes_begin && !step) { // nearly every branch has no row yet
            Worked worked = work({{"START TRANSACTION"},
                                  {fmt::format("INSERT INTO concordat_reservation SET {}, {}",
                                               sql_set_key(order_.key), set_success())}});
            const unsigned failure = worked.error.code;
            if (worked.end != Worked::End::not_claimed ||
                (failure != code::duplicate_key && failure != code::deadlock)) {
                return finish(std::move(worked));
            }
        }
        auto row = lock();
        if (step && row && is_fresh(*row)) {
            if (const auto found = find_step(session_, pool_.style(), *step); !found || !*found) {
                return found ? record(vote_no(store::step_is_missing))
                             : std::unexpected(found.error());
            }
        }
        if (notes_begin && row && is_fresh(*row) && !row->is_open) {
            // Committed before `reserve` begins, so that recovery finds what a crash leaves.
            const auto noted = session_.ask(
                {update_row(order_.key, set_state("new", set_open(false))), {"COMMIT"}});
            if (!noted && noted.error().code == code::packet_too_large) {
                return record(vote_no(reason_of(noted.error())));
            }
            row = noted ? lock() : std::unexpected(not_begun(noted.error(), phases_));
        }
        if (!row || !is_fresh(*row)) {
            return row ? known(std::move(*row)) : row;
        }
        if (!is_same_work(row->facts, order_)) {
            session_.reset();
            return record(vote_no(store::other_work));
        }
        return finish(work({update_row(order_.key, set_success())}));
    }

private:
    [[nodiscard]] bool is_fresh(const Reservation& row) const {
        return row.facts.state == State::fresh &&
               (phases_ == Phases::one || row.facts.epoch <= order_.epoch);
    }
    /// Without a second function the first transaction is the whole work.
    [[nodiscard]] bool commits_at_once() const {
        return phases_ == Phases::one && (undo_ || !work_.confirm);
    }
    [[nodiscard]] std::string set_open(bool is_reader) const {
        return fmt::format("is_open = TRUE, is_one_phase = {}, payload = {}, {}",
                           phases_ == Phases::one,
                           is_reader ? "NULL" : mysql::quoted(order_.payload),
                           sql_set_call(session_, order_, false));
    }
    [[nodiscard]] std::string set_closed_step() const {
        return fmt::format("{}, {}", closed, sql_set_step(order_));
    }
    [[nodiscard]] std::string set_success() const {
        return commits_at_once() ? set_state("committed", set_closed_step())
                                 : set_state("reserved", set_open(false));
    }

    Found lock() {
        auto row = lock_row(session_, order_.key);
        return row ? Found(std::move(*row)) : std::unexpected(not_begun(row.error(), phases_));
    }

    Worked work(Queries claim) {
        const auto end = [this](const VoteCast& vote) {
            Queries queries;
            if (order_.wants_result || (phases_ == Phases::one && !vote.result.empty())) {
                queries.push_back(update_row(order_.key, "reason = " + mysql::quoted(vote.result)));
            }
            if (commits_at_once()) {
                return take_effect(std::move(queries), order_.key, order_.payload);
            }
            queries.push_back({"COMMIT"});
            return queries;
        };
        const MysqlWork undoing = store::undo_or_refusal(work_.undo);
        const client::HandlerScope in_handler;
        return run_work(session_, pool_, undo_ ? undoing : work_.reserve,
                        store::work_order(order_, undo_), {std::move(claim), end, hooks_});
    }

    Found finish(Worked worked) {
        if (worked.end == Worked::End::rolled_back) {
            return record(worked.vote);
        }
        if (worked.end != Worked::End::done) {
            const bool is_put_off = worked.end == Worked::End::put_off;
            return std::unexpected(is_put_off ? worked.later : not_begun(worked.error, phases_));
        }
        return Reservation{
            .facts = {.state = commits_at_once() ? State::committed : State::prepared,
                      .reason = std::move(worked.vote.result),
                      .use = order_.context.use},
            .is_one_phase = phases_ == Phases::one};
    }

    /// Records a no or a read-only vote before it leaves. Another call may have taken the branch
    /// since the rollback, and then its answer counts.
    Found record(const VoteCast& vote) {
        auto row = lock();
        if (!row || !is_fresh(*row)) {
            return row ? known(std::move(*row)) : row;
        }
        const bool is_no = vote.vote == Vote::no;
        const std::string call = sql_set_call(session_, order_, is_no);
        Reservation after{
            .facts = {.reason = is_no ? vote.reason : vote.result, .use = order_.context.use},
            .is_open = is_no && row->is_open};
        Queries queries;
        const auto write = [&](State state, std::string_view word, std::string_view more) {
            after.facts.state = state;
            queries = {update_row(order_.key, set_state(word, more)), {"COMMIT"}};
        };
        const std::string reason = "reason = " + mysql::quoted(after.facts.reason);
        const std::string and_result = order_.wants_result ? ", " + reason : "";
        if (is_no) { // what has begun stays open until it is released
            write(State::aborted, "aborted", row->is_open ? reason : reason + ", " + call);
        } else if (phases_ == Phases::one) {
            write(State::committed, "committed", set_closed_step() + and_result);
            queries = take_effect({queries.front()}, order_.key, order_.payload);
        } else if (store::keeps_reader(order_)) {
            write(State::prepared, "reserved", set_open(true) + and_result);
        } else {
            write(State::read_only, "read_only", fmt::format("{}, {}", closed, call));
        }
        if (const auto done = session_.ask(queries); !done) {
            return std::unexpected(effect_unknown(done.error()));
        }
        return after;
    }

    Found known(Reservation row) {
        Queries queries;
        if (phases_ == Phases::two && order_.epoch > row.facts.epoch) {
            queries.push_back(
                update_row(order_.key, fmt::format("epoch = {}, context = {}", order_.epoch,
                                                   sql_next_context(row.facts, order_))));
        }
        if (auto done = commit_with(session_, std::move(queries)); !done) {
            return std::unexpected(std::move(done.error()));
        }
        return row;
    }

    Session& session_;
    const SessionPool& pool_;
    const MysqlReservationWork& work_;
    const PrepareOrder& order_;
    const Phases phases_;
    store::Hooks& hooks_;
    const std::optional<wire::UndoOrder> undo_; ///< if `reserve` does not get the order
};

class Reservations final : public MysqlReservationResource {
public:
    Reservations(const MysqlOptions& options, MysqlReservationWork work)
        : pool_(options, Style::local_transactions), work_(std::move(work)) {}

    SessionPool& pool() { return pool_; }

    std::expected<VoteCast, NotDone> prepare(const PrepareOrder& order) override {
        const auto row = reserve(order, Phases::two);
        if (!row) {
            return std::unexpected(row.error());
        }
        if (row->facts.state == State::prepared && row->is_one_phase) {
            return std::unexpected(
                store::refused(store::other_work, std::nullopt, row->facts.first_use()));
        }
        return vote_of(row->facts, order);
    }

    // Two transactions, so that `confirm` runs only after the yes is durable.
    std::expected<OnePhaseResult, NotDone> commit_one_phase(const PrepareOrder& order) override {
        auto row = reserve(order, Phases::one);
        if (!row) {
            return std::unexpected(row.error());
        }
        if (row->facts.state == State::prepared && row->is_one_phase) {
            if (auto done = commit(order.key); !done) {
                done.error().kind = NotDone::Kind::unknown; // it is reserved
                return std::unexpected(std::move(done.error()));
            }
            row->facts.state = State::committed;
        }
        return outcome_of(row->facts);
    }

    std::expected<void, NotDone> commit(const BranchKey& key) override {
        if (!work_.confirm && key.branch < wire::first_undo_branch) { // one round trip is enough
            Query confirm = update_row(key, set_state("committed", closed));
            confirm.sql += " AND state = 'reserved'";
            const auto done = pool_.ask({confirm});
            if (done && done->front().affected_rows == 1) {
                hooks_.ended(key, Outcome::committed);
                return {};
            }
            if (!done && !done.error().is_lost) {
                return std::unexpected(effect_unknown(done.error()));
            }
        }
        return second_phase(key, Outcome::committed);
    }

    std::expected<void, NotDone> abort(const BranchKey& key) override {
        return second_phase(key, Outcome::aborted);
    }

    std::expected<void, NotDone> abort_use(const BranchKey& key, const std::string& use) override {
        return second_phase(key, Outcome::aborted, use);
    }

    std::expected<AcceptorState, NotDone> change_acceptor(const BranchKey& key,
                                                          const AcceptorRule& rule) override {
        const auto session = pool_.acquire();
        auto row = session ? lock_row(**session, key) : std::unexpected(session.error());
        if (row && row->facts.state == State::prepared && row->is_one_phase) {
            // Its process died before `confirm`. A seal must learn that the step is done.
            if (auto pause = pauses_.pause_of(key, Clock::now())) {
                return std::unexpected(std::move(*pause));
            }
            if (auto done = decide(**session, key, *row, Outcome::committed); !done) {
                return std::unexpected(std::move(done.error()));
            }
            row = lock_row(**session, key);
        }
        if (!row) {
            return std::unexpected(nothing_done(row.error()));
        }
        AcceptorState after = rule(row->acceptor);
        std::string assignments = sql_set_ballots(after);
        if (after.state != row->acceptor.state) {
            // Peers would take a tombstone for the outcome of a transaction that may commit.
            if (row->facts.state == State::read_only) {
                return std::unexpected(store::refused("the branch has voted read-only", {}));
            }
            assignments += ", reason = " + mysql::quoted(tombstone_reason(after));
            assignments = set_state("aborted", assignments);
        }
        if (auto done = commit_with(**session, {update_row(key, assignments)}); !done) {
            return std::unexpected(std::move(done.error()));
        }
        return after;
    }

    std::expected<std::vector<InDoubtBranch>, NotDone> in_doubt(std::chrono::milliseconds min_age,
                                                                std::size_t limit) override {
        const Queries queries{
            {fmt::format("SELECT xid, branch, GREATEST(0, TIMESTAMPDIFF(MICROSECOND, changed_at, "
                         "UTC_TIMESTAMP(6)) DIV 1000) AS age, context FROM concordat_reservation "
                         "WHERE is_open = TRUE HAVING age >= {} ORDER BY changed_at LIMIT {}",
                         min_age.count(), limit)}};
        auto answers = pool_.ask(queries);
        if (!answers && answers.error().is_lost) {
            answers = pool_.ask(queries); // on a new connection
        }
        if (!answers) {
            return std::unexpected(nothing_done(answers.error()));
        }
        std::vector<InDoubtBranch> branches;
        for (const auto& row : answers->front().rows) {
            if (auto branch = in_doubt_in(row)) {
                branches.push_back(std::move(*branch));
            }
        }
        return branches;
    }

    std::expected<std::size_t, NotDone> forget_finished() override {
        return forget_batch(pool_.options(), pool_.style());
    }

    std::expected<DatabaseIds, NotDone> database_ids(const std::string& earlier) override {
        return identify(pool_, earlier);
    }

    std::expected<std::string, NotDone> database_facts() override {
        return read_database_facts(pool_);
    }

    void wait_for_hooks() override { hooks_.wait(); }
    std::string problem() override { return check_.problem(pool_); }

private:
    using Clock = store::RetryPauses::Clock;

    ReserveCall::Found reserve(const PrepareOrder& order, Phases phases) {
        store::Hooks hooks;
        auto row = twice([&]() -> ReserveCall::Found {
            const auto session = pool_.acquire();
            if (!session) {
                return std::unexpected(nothing_done(session.error()));
            }
            return ReserveCall(**session, pool_, work_, order, phases, hooks).run();
        });
        if (row && row->facts.state == State::aborted && row->is_open) {
            // A coordinator sends no abort after a no. If this fails, recovery finds the branch.
            std::ignore = abort(order.key);
        }
        if (row) {
            hooks_.take(order.key, std::move(hooks), row->facts.state);
        }
        return row;
    }

    std::expected<void, NotDone> second_phase(const BranchKey& key, Outcome decided,
                                              std::string_view use = {}) {
        if (auto pause = pauses_.pause_of(key, Clock::now())) {
            return std::unexpected(std::move(*pause));
        }
        return twice([&]() -> std::expected<void, NotDone> {
            const auto session = pool_.acquire();
            const auto row = session ? lock_row(**session, key) : std::unexpected(session.error());
            if (!row) {
                return std::unexpected(row.error().is_lost ? effect_unknown(row.error())
                                                           : nothing_done(row.error()));
            }
            if (const auto refusal = store::refusal_of_abort(row->facts.first_use(), use)) {
                const auto flushed = commit_with(**session, {});
                return std::unexpected(flushed ? *refusal : flushed.error());
            }
            return decide(**session, key, *row, decided);
        });
    }

    /// Ends the transaction that holds the row.
    std::expected<void, NotDone> decide(Session& session, const BranchKey& key,
                                        const Reservation& row, Outcome decided) {
        const bool commits = decided == Outcome::committed;
        const State state = row.facts.state;
        const State wanted = commits ? State::committed : State::aborted;
        if (state == State::read_only || (state == wanted && !row.is_open)) {
            pauses_.ended(key);
            return commit_with(session, {}); // the poll of the hooks finds the outcome
        }
        if (commits ? state != State::prepared : state == State::committed) {
            return std::unexpected(contradiction(session, key, decided, row.facts));
        }
        std::string assignments = set_state(name_of(decided), closed);
        if (!commits && state != State::aborted) {
            assignments += ", reason = " + mysql::quoted(was_aborted);
        }
        const std::string payload = row.payload.value_or("");
        const MysqlSecondPhase& function = commits ? work_.confirm : work_.release;
        const bool runs_function = function && row.payload;
        const auto context = runs_function
                                 ? store::context_of_decision(key, row.facts.context, decided)
                                 : BranchContext{};
        if (!context) {
            return std::unexpected(context.error());
        }
        const auto work = [&](MysqlBranch& branch) {
            if (runs_function) {
                function(branch);
            }
            return vote_yes();
        };
        const auto end = [&](const VoteCast&) {
            return take_effect({update_row(key, assignments)}, key, commits ? payload : "");
        };
        store::Hooks hooks;
        const Worked worked = [&] {
            const client::HandlerScope in_handler;
            return run_work(session, pool_, work,
                            {.key = key, .payload = payload, .context = &*context},
                            {{}, end, hooks});
        }();
        if (worked.end == Worked::End::done) {
            hooks_.ended(key, decided);
            hooks_.keep(key, std::move(hooks), decided);
            pauses_.ended(key);
            return {};
        }
        if (worked.end == Worked::End::lost) {
            return std::unexpected(effect_unknown(worked.error));
        }
        const char* const trouble =
            commits ? "committed, but confirm fails: " : "aborted, but release fails: ";
        return std::unexpected(pauses_.failed(key, trouble + worked.vote.reason, Clock::now()));
    }

    SessionPool pool_;
    ServerCheck check_;
    const MysqlReservationWork work_;
    store::RetryPauses pauses_;
    ResourceHooks hooks_{pool_};
};

} // namespace
} // namespace concordat::mysql

namespace concordat {

std::expected<std::shared_ptr<MysqlReservationResource>, MysqlError>
MysqlReservationResource::open(const MysqlOptions& options, MysqlReservationWork work) {
    if (!work.reserve) {
        return std::unexpected(MysqlError{0, "the resource has no function to reserve"});
    }
    auto reservations = std::make_shared<mysql::Reservations>(options, std::move(work));
    if (auto ready = mysql::prepare_database(reservations->pool()); !ready) {
        return std::unexpected(std::move(ready.error()));
    }
    return reservations;
}

} // namespace concordat
