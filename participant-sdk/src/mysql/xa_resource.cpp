// Branches as XA transactions of MySQL.

#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/src/client/joined_work.hpp"
#include "participant-sdk/src/mysql/branch_rows.hpp"
#include "participant-sdk/src/mysql/branch_work.hpp"
#include "participant-sdk/src/mysql/clean_up.hpp"
#include "participant-sdk/src/mysql/facts.hpp"
#include "participant-sdk/src/mysql/hooks.hpp"
#include "participant-sdk/src/mysql/identity.hpp"
#include "participant-sdk/src/mysql/joined_parts.hpp"
#include "participant-sdk/src/mysql/server_check.hpp"
#include "participant-sdk/src/mysql/sql_text.hpp"
#include "participant-sdk/src/mysql/xa_branch.hpp"
#include "participant-sdk/src/store/uses.hpp"

#include <concordat/mysql.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <tuple>
#include <utility>

namespace concordat::mysql {
namespace {

class XaBranches final : public MysqlResource, public store::Joinable {
public:
    XaBranches(const MysqlOptions& options, MysqlWork work, MysqlWork undo)
        : pool_(options, Style::xa), work_(std::move(work)), undo_(std::move(undo)) {}

    std::expected<void, MysqlError> start() {
        if (auto ready = prepare_database(pool_); !ready) {
            return ready;
        }
        if (const auto session = pool_.acquire()) {
            std::ignore = check_rights(**session); // spares the first vote a round trip
        }
        return {};
    }

    std::expected<VoteCast, NotDone> prepare(const PrepareOrder& order) override {
        const auto facts = on_branch(order.key, [&](const XaBranch& branch, store::Hooks& hooks) {
            auto found = perform(branch, order, Phases::two, hooks);
            return found && order.epoch > found->epoch ? raise_epoch(branch, order, *found) : found;
        });
        return facts ? vote_of(*facts, order) : std::unexpected(facts.error());
    }

    std::expected<OnePhaseResult, NotDone> commit_one_phase(const PrepareOrder& order) override {
        const auto facts = on_branch(order.key, [&](const XaBranch& branch, store::Hooks& hooks) {
            return perform(branch, order, Phases::one, hooks);
        });
        return facts ? outcome_of(*facts) : std::unexpected(facts.error());
    }

    // The branch may be prepared, so an error of the database must never become a refusal.
    std::expected<VoteCast, NotDone> vote_joined(const PrepareOrder& order) override {
        const auto session = pool_.acquire();
        if (!session) {
            return std::unexpected(effect_unknown(session.error()));
        }
        XaBranch branch(**session, order.key);
        auto facts = branch.find_facts(true);
        if (facts ? facts->state == State::fresh : facts.error().code == code::duplicate_xid) {
            return std::unexpected(store::later("the branch is being worked on"));
        }
        if (facts) {
            voted_parts_.note(order.key, *facts);
            facts = facts_for_vote(**session, order, std::move(*facts));
        }
        if (!facts) {
            return std::unexpected(effect_unknown(facts.error()));
        }
        if (order.epoch > facts->epoch) {
            if (const Found raised = raise_epoch(branch, order, *facts); !raised) {
                return std::unexpected(NotDone{NotDone::Kind::unknown, raised.error().reason});
            }
        }
        return vote_of(*facts, order);
    }

    std::unique_ptr<store::JoinedDatabase> open_for_joining(std::string participant,
                                                            std::size_t connections) override {
        return open_parts({pool_, hooks_, std::move(participant),
                           [this](Session& session) { return check_rights(session); }},
                          connections);
    }

    std::expected<void, NotDone> commit(const BranchKey& key) override {
        return twice([&] { return decide(key, Outcome::committed); });
    }

    std::expected<void, NotDone> abort(const BranchKey& key) override {
        return twice([&] { return decide(key, Outcome::aborted); });
    }

    std::expected<void, NotDone> abort_use(const BranchKey& key, const std::string& use) override {
        return twice([&] { return decide(key, Outcome::aborted, use); });
    }

    // The server does not tell which prepared transaction holds a lock.
    Blockers blockers() override {
        Blockers prepared{.are_certain = false};
        const auto session = pool_.acquire();
        if (const auto listed = session ? (*session)->ask({{"XA RECOVER"}}) : Answers{};
            listed && !listed->empty()) {
            for (XaId& id : prepared_in(listed->front(), **session)) {
                prepared.xids.push_back(std::move(id.xid));
            }
        }
        return prepared;
    }

    // Not repeated: a rule may remember what it has seen.
    std::expected<AcceptorState, NotDone> change_acceptor(const BranchKey& key,
                                                          const AcceptorRule& rule) override {
        const auto session = pool_.acquire();
        if (!session) {
            return std::unexpected(nothing_done(session.error()));
        }
        return apply_rule(XaBranch(**session, key), key, rule);
    }

    std::expected<std::vector<InDoubtBranch>, NotDone> in_doubt(std::chrono::milliseconds min_age,
                                                                std::size_t limit) override {
        auto branches = twice([this] { return all_prepared(); });
        if (branches) {
            std::erase_if(*branches, [&](const InDoubtBranch& one) { return one.age < min_age; });
            std::ranges::sort(*branches, [](const InDoubtBranch& left, const InDoubtBranch& right) {
                return std::tie(right.age, left.key) < std::tie(left.age, right.key);
            });
            while (branches->size() > limit) {
                branches->pop_back();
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
    [[nodiscard]] bool holds_locks() const override { return true; }

private:
    using Found = std::expected<Facts, NotDone>;

    template <class Act>
    Found on_branch(const BranchKey& key, const Act& act) {
        store::Hooks hooks;
        Found facts = twice([&]() -> Found {
            const auto session = pool_.acquire();
            if (!session) {
                return std::unexpected(nothing_done(session.error()));
            }
            return act(XaBranch(**session, key), hooks);
        });
        if (facts) {
            hooks_.take(key, std::move(hooks), facts->state);
        }
        return facts;
    }

    /// An abort needs more rights than a prepare. Asks the server until the user has them.
    std::expected<void, SqlError> check_rights(Session& session) {
        if (can_abort_) {
            return {};
        }
        const auto tried =
            session.ask({{.sql = "XA RECOVER", .keeps_rows = false},
                         {fmt::format("SELECT 1 FROM {} WHERE FALSE FOR UPDATE", both_tables)}});
        if (!tried) {
            return std::unexpected(error_of_xa_recover(tried.error()));
        }
        can_abort_ = true;
        return {};
    }

    /// Runs the work if the branch is fresh. Returns what is true of the branch afterwards.
    Found perform(const XaBranch& branch, const PrepareOrder& order, Phases phases,
                  store::Hooks& hooks) {
        if (phases == Phases::two) {
            if (const auto allowed = check_rights(branch.session()); !allowed) {
                return allowed.error().code == code::right_missing
                           ? record(branch, order, phases, vote_no(allowed.error().message))
                           : std::unexpected(not_begun(allowed.error(), phases));
            }
        }
        // An undo looks for its step before the service's function runs.
        const auto step = store::step_to_find(order, pool_.options().outcome_retention);
        Worked worked =
            step ? Worked{} : work_on(branch, order, phases, {branch.xa("START")}, hooks);
        const bool is_known =
            worked.error.code == code::duplicate_xid || worked.error.code == code::duplicate_key;
        if (step || (worked.end == Worked::End::not_claimed && is_known)) {
            const auto facts = branch.read_facts();
            if (!facts || facts->state != State::fresh) {
                return facts ? Found(*facts) : std::unexpected(not_begun(facts.error(), phases));
            }
            const auto found = step ? find_step(branch.session(), Style::xa, *step) : true;
            if (!found || !*found) {
                return found ? record(branch, order, phases, vote_no(store::step_is_missing))
                             : std::unexpected(found.error());
            }
            worked = work_on(branch, order, phases, {}, hooks); // the session has the XA id
        }
        if (worked.end == Worked::End::rolled_back) {
            return record(branch, order, phases, worked.vote);
        }
        if (worked.end != Worked::End::done) {
            const bool is_put_off = worked.end == Worked::End::put_off;
            return std::unexpected(is_put_off ? worked.later : not_begun(worked.error, phases));
        }
        return Facts{.state = phases == Phases::two ? State::prepared : State::committed,
                     .reason = std::move(worked.vote.result),
                     .epoch = order.epoch,
                     .use = order.context.use};
    }

    static std::string sql_call(const XaBranch& branch, const PrepareOrder& order, Phases phases,
                                bool is_refusal) {
        return phases == Phases::two ? sql_set_call(branch.session(), order, is_refusal)
                                     : sql_set_step(order);
    }

    /// `first`, and what ends a branch that succeeds.
    static Queries ending(const XaBranch& branch, const PrepareOrder& order, Phases phases,
                          Queries first) {
        if (const auto step = step_undone_by(order.key, order.payload);
            step && phases == Phases::one) {
            first.push_back({"UPDATE concordat_outcome SET outcome = 'aborted', reason = 'undone' "
                             "WHERE outcome = 'committed' AND " +
                             sql_where(*step)});
        }
        return branch.and_end(std::move(first), phases);
    }

    Worked work_on(const XaBranch& branch, const PrepareOrder& order, Phases phases, Queries claim,
                   store::Hooks& hooks) const {
        if (phases == Phases::two) {
            claim.push_back({keeps_dumps_waiting});
        }
        claim.push_back(branch.insert("committed", "", sql_call(branch, order, phases, false)));
        const auto end = [&](const VoteCast& vote) {
            Queries result;
            if (order.wants_result || (phases == Phases::one && !vote.result.empty())) {
                result.push_back({fmt::format("UPDATE concordat_outcome SET reason = {} WHERE {}",
                                              mysql::quoted(vote.result), sql_where(order.key))});
            }
            return ending(branch, order, phases, std::move(result));
        };
        const auto undo = store::undo_in(order.key, order.payload);
        const MysqlWork undoing = store::undo_or_refusal(undo_);
        const client::HandlerScope in_handler;
        return run_work(branch.session(), pool_, undo ? undoing : work_,
                        store::work_order(order, undo), {std::move(claim), end, hooks});
    }

    /// Records a no or a read-only vote before it leaves. Another call may have taken the branch
    /// since the rollback, and then its answer counts.
    static Found record(const XaBranch& branch, const PrepareOrder& order, Phases phases,
                        const VoteCast& vote) {
        const auto found = branch.read_facts();
        if (!found || found->state != State::fresh) {
            return found ? Found(*found) : std::unexpected(not_begun(found.error(), phases));
        }
        const bool is_no = vote.vote == Vote::no;
        const std::string call = sql_call(branch, order, phases, is_no);
        Facts facts{.reason = is_no ? vote.reason : vote.result,
                    .epoch = order.epoch,
                    .use = order.context.use};
        Queries queries;
        if (is_no || (phases == Phases::two && !store::keeps_reader(order))) {
            facts.state = is_no ? State::aborted : State::read_only;
            queries = branch.and_end(
                {branch.insert(is_no ? "aborted" : "read_only", facts.reason, call)}, Phases::one);
        } else {
            facts.state = phases == Phases::two ? State::prepared : State::committed;
            queries =
                ending(branch, order, phases,
                       {{keeps_dumps_waiting}, branch.insert("committed", facts.reason, call)});
        }
        if (const auto done = branch.session().ask(queries); !done) {
            return std::unexpected(effect_unknown(done.error()));
        }
        return facts;
    }

    static Found raise_epoch(const XaBranch& branch, const PrepareOrder& order, Facts facts) {
        branch.session().reset();
        const auto done = branch.session().ask(
            {{"START TRANSACTION"},
             lock_ballots(order.key),
             {fmt::format("UPDATE concordat_branch SET epoch = {0}, context = {1} "
                          "WHERE {2} AND epoch < {0}",
                          order.epoch, sql_next_context(facts, order), sql_where(order.key))},
             {"COMMIT"}});
        if (!done) {
            return std::unexpected(not_begun(done.error(), Phases::two));
        }
        return facts;
    }

    /// False: the server has no such prepared transaction.
    ///
    /// MySQL runs XA COMMIT and XA ROLLBACK on a read-only server, whose successor may never get
    /// them. The second check covers a statement that waited while the server became read-only:
    /// the coordinator then repeats its call. A write as a check would queue behind a pending FLUSH
    /// TABLES WITH READ LOCK, which may itself wait for this branch's rows.
    std::expected<bool, NotDone> end_prepared(const BranchKey& key, const std::string& part,
                                              Outcome decided) {
        const auto session = pool_.acquire(Use::ending_prepared);
        if (!session) {
            return std::unexpected(nothing_done(session.error()));
        }
        const auto ended =
            (*session)->ask({{fails_if_read_only},
                             XaBranch(**session, key, part)
                                 .xa(decided == Outcome::committed ? "COMMIT" : "ROLLBACK"),
                             {fails_if_read_only}});
        if (!ended && ended.error().code == code::read_only && ended.error().at == 0) {
            return std::unexpected(nothing_done(ended.error()));
        }
        if (!ended && ended.error().code != code::unknown_xid) {
            return std::unexpected(effect_unknown(ended.error()));
        }
        return ended.has_value();
    }

    std::expected<void, NotDone> decide(const BranchKey& key, Outcome decided,
                                        std::string_view use = {}) {
        const bool commits = decided == Outcome::committed;
        std::string part = voted_parts_.take(key);
        // A commit follows a yes. An abort may overtake the XA PREPARE, so it reads the branch
        // first.
        for (int attempt = commits ? 0 : -1; attempt < xa_attempts; ++attempt) {
            pause_before(attempt);
            const auto ended = attempt < 0 ? std::expected<bool, NotDone>(false)
                                           : end_prepared(key, part, decided);
            if (!ended) {
                return std::unexpected(ended.error());
            }
            if (*ended && commits) {
                hooks_.ended(key, decided);
                return {};
            }
            const auto is_settled = settle(key, decided, use, *ended, part);
            if (!is_settled) {
                return std::unexpected(is_settled.error());
            }
            if (*is_settled) {
                hooks_.ended(key, decided);
                return {};
            }
        }
        return std::unexpected(store::later("the prepared transaction is busy"));
    }

    /// Compares the branch with the decision, and records the abort of one that has no row.
    /// False: the branch is prepared, and `part` is its half if it is a joined one.
    std::expected<bool, NotDone> settle(const BranchKey& key, Outcome decided, std::string_view use,
                                        bool has_ended, std::string& part) {
        const auto session = pool_.acquire();
        if (!session) {
            return std::unexpected(has_ended ? effect_unknown(session.error())
                                             : nothing_done(session.error()));
        }
        XaBranch branch(**session, key);
        const auto facts = branch.find_facts();
        if (!facts) {
            return std::unexpected(has_ended || facts.error().is_lost
                                       ? effect_unknown(facts.error())
                                       : nothing_done(facts.error()));
        }
        if (auto refusal = store::refusal_of_abort(facts->first_use(), use)) {
            return std::unexpected(std::move(*refusal));
        }
        const bool commits = decided == Outcome::committed;
        const State state = facts->state;
        if (state == State::prepared) {
            part = is_half_of_part(facts->work) ? facts->work : "";
            return false;
        }
        if (state == State::read_only || state == (commits ? State::committed : State::aborted)) {
            return true;
        }
        if (commits || state == State::committed) {
            return std::unexpected(contradiction(**session, key, decided, *facts));
        }
        const auto done =
            (*session)->ask(branch.and_end({branch.insert("aborted", was_aborted)}, Phases::one));
        if (!done) {
            return std::unexpected(effect_unknown(done.error()));
        }
        return true;
    }

    /// The XA id orders the calls for a branch that is not prepared, and the row of
    /// concordat_branch those for a prepared one.
    static std::expected<AcceptorState, NotDone> apply_rule(XaBranch branch, const BranchKey& key,
                                                            const AcceptorRule& rule) {
        const auto facts = branch.find_facts();
        if (!facts) {
            return std::unexpected(nothing_done(facts.error()));
        }
        const bool is_prepared = facts->state == State::prepared;
        Queries queries =
            is_prepared ? Queries{{"START TRANSACTION"}, lock_ballots(key)} : Queries{};
        queries.push_back({fmt::format("SELECT {} FROM concordat_branch WHERE {} FOR UPDATE",
                                       ballot_columns, sql_where(key))});
        const auto read = branch.session().ask(queries);
        if (!read) {
            return std::unexpected(nothing_done(read.error()));
        }
        const auto& rows = read->back().rows;
        const AcceptorState before = acceptor_of(*facts, rows.empty() ? Cells() : Cells(rows[0]));
        AcceptorState after = rule(before);
        queries.clear();
        if (sql_set_ballots(after) != sql_set_ballots(before)) {
            queries.push_back({fmt::format(
                "INSERT INTO concordat_branch SET {0}, {1} ON DUPLICATE KEY UPDATE {1}",
                sql_set_key(key), sql_set_ballots(after))});
        }
        if (after.state != before.state) {
            // Peers would take a tombstone for the outcome of a transaction that may commit.
            if (facts->state == State::read_only) {
                return std::unexpected(store::refused("the branch has voted read-only", {}));
            }
            queries.push_back(branch.insert("aborted", tombstone_reason(after)));
        }
        if (is_prepared) {
            queries.push_back({"COMMIT"});
        }
        const auto done =
            branch.session().ask(is_prepared ? queries : branch.and_end(queries, Phases::one));
        if (!done) {
            return std::unexpected(effect_unknown(done.error()));
        }
        return after;
    }

    std::expected<std::vector<InDoubtBranch>, NotDone> all_prepared() {
        constexpr std::size_t keys_in_a_query = 100;
        const auto session = pool_.acquire();
        if (!session) {
            return std::unexpected(nothing_done(session.error()));
        }
        auto answers = (*session)->ask({{"XA RECOVER"}});
        if (!answers) {
            const SqlError error = error_of_xa_recover(answers.error());
            if (error.code == code::right_missing) {
                can_abort_ = false;
            }
            return std::unexpected(not_begun(error, Phases::one));
        }
        const auto keys = prepared_in(answers->front(), **session);
        Queries queries;
        for (std::size_t at = 0; at < keys.size(); ++at) {
            if (at % keys_in_a_query == 0) {
                queries.push_back({read_uncommitted});
                queries.push_back({fmt::format(
                    "SELECT xid, branch, GREATEST(0, TIMESTAMPDIFF(MICROSECOND, decided_at, "
                    "UTC_TIMESTAMP(6)) DIV 1000), COALESCE(b.context, o.context), work FROM {} "
                    "WHERE {} AND (FALSE)",
                    both_tables, is_of_a_prepare)});
            }
            std::string& sql = queries.back().sql;
            sql.insert(sql.size() - 1, fmt::format(" OR ({})", sql_where(keys[at])));
        }
        answers = (*session)->ask(queries);
        if (!answers) {
            return std::unexpected(not_begun(answers.error(), Phases::one));
        }
        std::vector<InDoubtBranch> branches;
        for (const MysqlResult& result : *answers) {
            for (const auto& row : result.rows) {
                if (auto branch = in_doubt_in(row)) {
                    branch->has_not_voted = !row[3] && is_half_of_part(row[4].value_or(""));
                    branches.push_back(std::move(*branch));
                }
            }
        }
        return branches;
    }

    SessionPool pool_;
    ServerCheck check_;
    /// The user has the rights that an abort needs. Recovery clears it when XA RECOVER is denied.
    std::atomic<bool> can_abort_ = false;
    const MysqlWork work_;
    const MysqlWork undo_;
    VotedParts voted_parts_;
    ResourceHooks hooks_{pool_};
};

} // namespace
} // namespace concordat::mysql

namespace concordat {

std::expected<std::shared_ptr<MysqlResource>, MysqlError>
MysqlResource::open(const MysqlOptions& options, MysqlWork work, MysqlWork undo) {
    if (!work) {
        return std::unexpected(MysqlError{0, "the resource has no work"});
    }
    auto branches = std::make_shared<mysql::XaBranches>(options, std::move(work), std::move(undo));
    if (auto ready = branches->start(); !ready) {
        return std::unexpected(std::move(ready.error()));
    }
    return branches;
}

} // namespace concordat
