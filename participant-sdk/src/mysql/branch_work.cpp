#include "participant-sdk/src/mysql/branch_work.hpp"

#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/base/wire/refusal_text.hpp"
#include "participant-sdk/src/mysql/sql_text.hpp"
#include "participant-sdk/src/store/answers.hpp"
#include "participant-sdk/src/store/call_headers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

namespace concordat::mysql {
namespace {

// An overflow is an error in every sql_mode, so the server stops here.
constexpr const char* fails_without_a_row = "SELECT EXP(IF(ROW_COUNT() < 1, 1000, 0))";

bool is_write(std::string_view verb) {
    return verb == "INSERT" || verb == "UPDATE" || verb == "DELETE" || verb == "REPLACE" ||
           verb == "WITH";
}

// In a local transaction the server obeys COMMIT, and commits before DDL. So the SDK refuses them.
std::string why_not_in_a_branch(std::string_view verb, Style style) {
    if (is_write(verb) || verb == "SELECT" || verb == "DO" ||
        (verb == "CALL" && style == Style::xa)) {
        return {};
    }
    return fmt::format("{} is not allowed in a branch, because it could end the transaction or "
                       "change the session: use SELECT, INSERT, UPDATE, DELETE or REPLACE",
                       verb);
}

// A lock in a literal or a comment only costs a step.
Shown shown_by(std::string_view verb, std::string_view sql) {
    if (is_write(verb) && verb != "WITH") {
        return Shown::write;
    }
    std::string letters;
    for (const char c : sql) {
        if (static_cast<unsigned char>(c) > ' ') {
            letters += c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
        }
    }
    const bool locks = letters.contains("FORUPDATE") || letters.contains("FORSHARE") ||
                       letters.contains("LOCKINSHAREMODE");
    return locks ? Shown::lock : Shown::nothing;
}

class WorkSession : public MysqlBranchSession {
public:
    WorkSession(Session& session, Style style, Queries claim, StatementObserver observe = {})
        : session_(session),
          style_(style),
          observe_(std::move(observe)),
          claim_size_(claim.size()),
          put_off_(std::move(claim)) {}

    MysqlResult run(const MysqlStatement& statement) override {
        put_off(statement);
        put_off_.back().keeps_rows = true;
        auto answers = send({});
        if (!answers) {
            raise(answers.error());
        }
        return std::move(answers->back());
    }

    void add(const MysqlStatement& statement) override { put_off(statement); }

    void require(const MysqlStatement& statement, std::string reason) override {
        if (!is_write(put_off(statement))) {
            refuse("require() takes an INSERT, UPDATE, DELETE or REPLACE");
        }
        put_off_.push_back({.sql = fails_without_a_row, .refusal = std::move(reason)});
    }

    /// Sends what was put off, and then `more`.
    Answers send(Queries more) {
        std::ranges::move(more, std::back_inserter(put_off_));
        const Queries queries = std::exchange(put_off_, {});
        auto answers = session_.send(queries);
        if (!answers) {
            SqlError& error = answers.error();
            has_claim_failed_ = error.at < claim_size_ && error.code != code::packet_too_large;
            const auto& refusal = queries[error.at].refusal;
            if (refusal && error.code == code::out_of_range) {
                error = {0, *refusal};
            }
            failure_ = error;
        }
        claim_size_ = 0;
        return answers;
    }

    /// Sends the claim alone, unless a statement has taken it along.
    void send_claim() {
        if (claim_size_ > 0) {
            put_off_.resize(claim_size_);
            std::ignore = send({});
        }
    }

    /// The first error. No statement is sent after it.
    [[nodiscard]] const std::optional<SqlError>& failure() const { return failure_; }
    [[nodiscard]] bool has_claim_failed() const { return has_claim_failed_; }

protected:
    /// Runs a procedure of the SDK that locks a row, in either style.
    void call(const Query& procedure) {
        if (observe_) {
            observe_(Shown::lock);
        }
        if (const auto answers = send({procedure}); !answers) {
            raise(answers.error());
        }
    }
    /// Returns the name of a procedure's newest revision. If there is none, the call will say so.
    std::string newest(const std::string& procedure) {
        const auto revision = session_.revision_of(procedure);
        if (!revision) {
            fail(revision.error());
        }
        return fmt::format("{}_{}", procedure, std::max<std::uint64_t>(*revision, 1));
    }
    [[noreturn]] void fail(SqlError error) { raise(failure_.emplace(std::move(error))); }
    [[noreturn]] void fail_for_now(SqlError error) {
        failure_ = std::move(error);
        throw TryLater(std::chrono::seconds(1));
    }

private:
    /// Returns the statement's verb.
    std::string put_off(const MysqlStatement& statement) {
        if (failure_) {
            raise(*failure_);
        }
        auto text = text_of(statement);
        if (!text) {
            refuse(text.error());
        }
        if (const std::string why = why_not_in_a_branch(text->verb, style_); !why.empty()) {
            refuse(why);
        }
        if (observe_) {
            observe_(shown_by(text->verb, statement.sql));
        }
        put_off_.push_back(
            {.sql = std::move(text->sql), .keeps_rows = false, .is_call = text->verb == "CALL"});
        return std::move(text->verb);
    }

    [[noreturn]] void refuse(const std::string& why) { fail({0, why}); }

    [[noreturn]] void raise(const SqlError& error) const {
        // The work must not take the claim's duplicate key for one of its own.
        if (has_claim_failed_) {
            throw MysqlException(0, "the work was not begun");
        }
        throw MysqlException(error.code, error.message);
    }

    Session& session_;
    const Style style_;
    const StatementObserver observe_;
    std::size_t claim_size_; ///< of `put_off_`, until it is sent
    Queries put_off_;
    std::optional<SqlError> failure_;
    bool has_claim_failed_ = false;
};

/// Adds what only a branch has.
class BranchWorkSession final : public WorkSession {
public:
    BranchWorkSession(Session& session, const SessionPool& pool, Queries claim,
                      StatementObserver observe)
        : WorkSession(session, pool.style(), std::move(claim), std::move(observe)), pool_(pool) {}

    [[nodiscard]] store::Hooks take_hooks() { return std::exchange(hooks_, {}); }

private:
    void add_hook(Outcome outcome, const std::function<void()>& hook) override {
        hooks_.push_back({outcome, hook});
    }

    // The newest token must outlive a rollback, so another connection raises it. That one is not
    // from the pool, which waiting branches may have emptied.
    void check_fence(const std::string& lock, std::uint64_t token) override {
        const auto procedure = [&](const std::string& name) {
            return Query{
                .sql = fmt::format("CALL {}({}, {})", newest(name), mysql::quoted(lock), token),
                .is_call = true};
        };
        const MysqlResult raised =
            run({"SELECT 1 FROM concordat_fence WHERE name = ? AND token >= ?", {lock, token}});
        const auto open = [this] {
            auto other = Session::open(pool_.options());
            if (!other) {
                fail_for_now(other.error());
            }
            return std::move(*other);
        };
        const auto raise = [&](Session& other) {
            if (const auto done = other.ask({procedure("concordat_fence")}); !done) {
                if (done.error().is_lost) {
                    fail_for_now(done.error());
                }
                fail(done.error());
            }
            return other.reset();
        };
        const auto is_alive = [](const Session& other) { return !other.was_closed(); };
        if (raised.rows.empty()) {
            pool_.spares().use(open, is_alive, raise);
        }
        call(procedure("concordat_fenced"));
    }

    const SessionPool& pool_;
    store::Hooks hooks_;
};

/// Nothing: the work ended with the exception of a statement. TryLater and a read-only server fill
/// `later`.
std::optional<VoteCast> call_work(const MysqlWork& work, const store::ErrorSink& errors,
                                  WorkSession& session, const store::WorkOrder& order,
                                  std::optional<NotDone>& later) {
    try {
        MysqlBranch branch(order.key, order.payload, session, order.result, order.is_step,
                           order.metadata());
        const store::CallScope call(order.context);
        return work(branch);
    } catch (const TryLater& wish) {
        return vote_no("later: " + later.emplace(store::answer_to(wish)).reason);
    } catch (const std::exception& error) {
        const auto& failure = session.failure();
        if (failure && dynamic_cast<const MysqlException*>(&error) != nullptr) {
            if (failure->code == code::read_only) {
                return vote_no("later: " + later.emplace(store::later(reason_of(*failure))).reason);
            }
            return std::nullopt;
        }
        store::tell(errors, order.key, error.what());
        return vote_no(store::text_of(error));
    } catch (...) {
        store::tell(errors, order.key, store::threw_something_else);
        return vote_no(store::threw_something_else);
    }
}

} // namespace

std::string reason_of(const SqlError& error) {
    std::string text = error.message;
    // These two messages quote data.
    if (const std::size_t key = text.rfind(" for key ");
        error.code == code::duplicate_key && key != std::string::npos) {
        text.replace(0, key, "Duplicate entry");
    } else if (error.code == code::syntax) {
        text = "the statement has a syntax error";
    }
    if (error.code == 0) {
        return text;
    }
    return fmt::format("{}error {}: {}", is_lock_conflict(error) ? store::conflict_mark : "",
                       error.code, text);
}

std::expected<void, SqlError> run_transaction(Session& session,
                                              const std::function<void(MysqlTransaction&)>& work,
                                              Queries begin) {
    WorkSession statements(session, Style::local_transactions, std::move(begin));
    std::string thrown;
    try {
        work(statements);
        if (!statements.failure() && statements.send({{"COMMIT"}})) {
            return {};
        }
    } catch (const std::exception& error) {
        thrown = error.what();
    } catch (...) {
        thrown = store::threw_something_else;
    }
    SqlError error = statements.failure().value_or(SqlError{0, thrown});
    error.is_lost = !session.reset();
    return std::unexpected(std::move(error));
}

Worked run_work(Session& session, const SessionPool& pool, const MysqlWork& work,
                const store::WorkOrder& order, WorkPlan plan) {
    const store::ErrorSink& errors = pool.options().on_error;
    BranchWorkSession statements(session, pool, std::move(plan.claim), std::move(plan.observe));
    std::optional<NotDone> later;
    const auto cast = call_work(work, errors, statements, order, later);
    VoteCast vote =
        cast ? store::checked(errors, order.key, *cast, order.keeps_result) : vote_yes();
    if (order.wants_result && vote.result.empty()) {
        vote.result = "null";
    }
    store::Hooks hooks = statements.take_hooks();
    if (!statements.failure() && vote.vote == Vote::yes && statements.send(plan.end(vote))) {
        plan.hooks = std::move(hooks);
        return {Worked::End::done, std::move(vote)};
    }
    if (!statements.failure() && vote.vote == Vote::read_only) {
        std::ignore = statements.send({}); // a require() may still refuse
    }
    if (later || !hooks.empty()) { // both would be wrong for a branch that has voted or is at work
        statements.send_claim();
    }
    const auto& failure = statements.failure();
    if (!session.reset()) {
        SqlError error = failure.value_or(SqlError{0, "the connection to the database broke"});
        // A work that had the branch and ended with a failed statement has sent no commit.
        error.is_lost = cast.has_value() || statements.has_claim_failed();
        plan.hooks = std::move(hooks);
        return {.end = Worked::End::lost, .error = std::move(error)};
    }
    if (failure && statements.has_claim_failed()) {
        return {.end = Worked::End::not_claimed, .error = *failure};
    }
    if (later) {
        return {.end = Worked::End::put_off, .vote = std::move(vote), .later = std::move(*later)};
    }
    if (failure) {
        store::tell(errors, order.key, failure->message);
        if (vote.vote != Vote::no) {
            vote = failure->code == 0 ? store::vote_after(store::Refusal(failure->message))
                                      : vote_no(reason_of(*failure));
        }
    }
    vote.reason = wire::plain_text(escaped_reason(vote.reason), wire::max_reason_characters);
    vote.reason = stored_reason(vote);
    if (!order.wants_result) {
        vote.result.clear();
    }
    std::erase_if(hooks, [&](const store::Hook& hook) {
        return vote.vote != Vote::no || hook.after == Outcome::committed;
    });
    plan.hooks = std::move(hooks);
    return {Worked::End::rolled_back, std::move(vote)};
}

} // namespace concordat::mysql

namespace concordat {

void MysqlBranch::require(const MysqlStatement& statement, std::string reason) const {
    require(statement, vote_no(std::move(reason)));
}

void MysqlBranch::require(const MysqlStatement& statement, const VoteCast& no) const {
    session_->require(statement, wire::join_refusal({no.reason, no.code, no.details}));
}

} // namespace concordat
