#include "participant-sdk/src/postgres/libpq/branch_work.hpp"

#include "participant-sdk/base/wire/branch_transaction.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/src/postgres/libpq/libpq_connection.hpp"
#include "participant-sdk/src/postgres/libpq/statement_effects.hpp"
#include "participant-sdk/src/store/answers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <optional>
#include <stdexcept>
#include <utility>

namespace concordat::postgres {

namespace {

std::string retryable(std::string_view state, std::string_view text) {
    return fmt::format("{}SQLSTATE {}: {}", store::conflict_mark, state, text);
}

Command command_of(const Statement& statement) {
    const auto has_nul = [](const auto& text) {
        return text && text->find('\0') != std::string::npos;
    };
    if (std::ranges::any_of(statement.values, has_nul)) {
        throw std::invalid_argument("a value of a statement holds a NUL character");
    }
    return {.sql = statement.sql, .values = statement.values, .is_foreign = true};
}

StatementResult copy_of(const Rows& rows) {
    StatementResult result{.affected_rows = rows.affected()};
    result.rows.resize(rows.size());
    for (std::size_t row = 0; row < rows.size(); ++row) {
        for (int column = 0; column < rows.columns(); ++column) {
            result.rows[row].push_back(rows.is_null(row, column)
                                           ? std::nullopt
                                           : std::optional<std::string>(rows.text(row, column)));
        }
    }
    return result;
}

[[noreturn]] void throw_error(const SqlError& error, const std::string& statement) {
    if (error.connection_lost) {
        throw pqxx::broken_connection(error.message);
    }
    if (!error.refusal.empty()) {
        throw store::Refusal(error.refusal);
    }
    throw pqxx::sql_error(error.message, statement, error.sqlstate.c_str());
}

/// Thrown through the service's work: the database knows the branch, or the session is gone. What
/// the work would make of an error is not asked for.
struct NotEntered {};

/// The branch's own database takes no further connection.
struct NoConnection : pqxx::broken_connection {
    using pqxx::broken_connection::broken_connection;
};

class LibpqBranchSession final : public BranchSession {
public:
    LibpqBranchSession(LibpqConnection& session, store::Hooks& hooks)
        : session_(session), hooks_(hooks) {}
    LibpqBranchSession(const LibpqBranchSession&) = delete;
    LibpqBranchSession& operator=(const LibpqBranchSession&) = delete;
    ~LibpqBranchSession() override {
        if (!leaves_rest_) {
            session_.drop_put_off();
        }
    }

    StatementResult run(const Statement& statement) override {
        const Command command = command_of(statement);
        session_.guard_lead(); // later it would cost transaction() a round trip
        session_.mark_as_used(command);
        const auto done = session_.execute({command});
        check(done, statement.sql);
        return copy_of(done->back());
    }

    void add(Statement statement) override {
        if (may_end_transaction(statement.sql)) {
            session_.guard_lead();
        }
        session_.put_off(command_of(statement));
    }

    void require(Statement statement, std::string reason) override {
        session_.put_off(must_change_a_row(command_of(statement), std::move(reason)));
    }

    void run_apart(const Statement& statement) override {
        const auto other = session_.open_another();
        if (!other) {
            throw NoConnection(other.error().message);
        }
        check((*other)->execute(
                  {{"BEGIN ISOLATION LEVEL READ COMMITTED"}, command_of(statement), {"COMMIT"}}),
              statement.sql);
    }

    // A nontransaction sends what it is given and nothing of its own: neither a BEGIN nor, when it
    // is destroyed, a ROLLBACK. A pqxx::work could not be ended by PREPARE TRANSACTION.
    pqxx::transaction_base& transaction() override {
        session_.guard_lead();
        send_rest();
        if (!session_.has_led()) {
            throw NotEntered{};
        }
        if (!loan_) {
            session_.mark_as_lent();
            loan_.emplace(session_);
        }
        pqxx::connection_base& connection = loan_->connection();
        if (transaction_ && has_open_transaction(connection)) {
            return *transaction_;
        }
        refuse_if_aborted();
        return transaction_.emplace(connection, std::string(wire::branch_transaction_name));
    }

    void add_hook(Outcome outcome, const std::function<void()>& hook) override {
        hooks_.push_back({outcome, hook});
    }

    /// The abort() of a nontransaction sends nothing, but the work relies on it. Its commit() sends
    /// nothing either, and fails after an abort().
    void refuse_if_aborted() {
        try {
            if (transaction_) {
                transaction_->commit();
            }
        } catch (const pqxx::usage_error&) {
            throw store::Refusal(work_has_ended_transaction);
        }
    }

    /// For the end of the branch. Otherwise it is dropped with this object.
    void leave_rest() noexcept { leaves_rest_ = true; }
    void send_rest() {
        if (session_.has_put_off()) {
            check(session_.execute({}), {});
        }
    }

private:
    // libpqxx shows it only by refusing a second one.
    static bool has_open_transaction(pqxx::connection_base& connection) {
        try {
            const pqxx::nontransaction second(connection);
            return false;
        } catch (const pqxx::usage_error&) {
            return true;
        }
    }

    void check(const SqlResult& done, const std::string& statement) const {
        if (!done && !session_.has_led()) {
            throw NotEntered{};
        }
        if (!done) {
            throw_error(done.error(), statement);
        }
    }

    LibpqConnection& session_;
    store::Hooks& hooks_;
    bool leaves_rest_ = false;
    std::optional<PqxxLoan> loan_;
    std::optional<pqxx::nontransaction> transaction_;
};

Worked worked_later(NotDone answer) {
    Worked worked = vote_no("later: " + answer.reason);
    worked.later = std::move(answer);
    return worked;
}

/// What `act` returns, or what its exception means.
template <class Act>
Worked result_of(const ErrorSink& errors, const BranchKey& key, const Act& act) {
    try {
        return act();
    } catch (const NotEntered&) {
        return vote_no("the work was not begun");
    } catch (const TryLater& wish) {
        return worked_later(store::answer_to(wish));
    } catch (const NoConnection& error) {
        tell(errors, key, error.what());
        return worked_later(store::later(store::text_of(error)));
    } catch (const pqxx::too_many_connections& error) { // SQLSTATE 53300, and not an sql_error
        tell(errors, key, error.what());
        return worked_later(store::later(store::text_of(error)));
    } catch (const pqxx::transaction_rollback& error) { // in libpqxx 6 not an sql_error
        tell(errors, key, error.what());
        const bool deadlock = dynamic_cast<const pqxx::deadlock_detected*>(&error) != nullptr;
        return vote_no(
            retryable(deadlock ? sqlstate::deadlock_detected : sqlstate::serialization_failure,
                      primary_message(error.what())));
    } catch (const pqxx::sql_error& error) {
        tell(errors, key, error.what());
        std::string reason = reason_of(error.sqlstate(), error.what());
        return sqlstate::is_unavailable(error.sqlstate())
                   ? worked_later(store::later(std::move(reason)))
                   : Worked(vote_no(std::move(reason)));
    } catch (const std::exception& error) {
        tell(errors, key, error.what());
        return vote_no(store::text_of(error));
    } catch (...) {
        tell(errors, key, store::threw_something_else);
        return vote_no(store::threw_something_else);
    }
}

// The service's callback speaks libpqxx, so its resource was given libpq_sessions().
LibpqConnection& libpq(Connection& connection) {
    return static_cast<LibpqConnection&>(connection);
}

} // namespace

std::string reason_of(std::string_view state, std::string_view text) {
    if (is_about_guard(text)) {
        return work_has_ended_transaction;
    }
    text = primary_message(text);
    // Whoever held the lock may wait for this transaction in another database, which no server
    // sees.
    if (state == sqlstate::serialization_failure || state == sqlstate::deadlock_detected ||
        state == sqlstate::lock_not_available || state == sqlstate::query_canceled) {
        return retryable(state, text);
    }
    return state.empty() ? std::string(text) : fmt::format("SQLSTATE {}: {}", state, text);
}

StatementResult run_alone(Connection& connection, const Statement& statement) {
    Command command = command_of(statement);
    command.is_usual = false; // a prepared statement would fail once after an ALTER TABLE
    libpq(connection).mark_as_used(command);
    const auto done = connection.execute({command});
    if (!done) {
        throw_error(done.error(), statement.sql);
    }
    if (connection.is_in_transaction()) { // the next statement would commit outside of it
        throw std::logic_error("query() commits each statement, and cannot begin a transaction");
    }
    return copy_of(done->back());
}

Worked run_work(const PostgresWork& work, const ErrorSink& errors, Connection& connection,
                const store::WorkOrder& order, PutOff rest) {
    store::Hooks hooks;
    Worked worked = result_of(errors, order.key, [&] {
        LibpqBranchSession session(libpq(connection), hooks);
        PostgresBranch branch(order.key, order.payload, session, order.result, order.is_step);
        VoteCast vote = store::checked(errors, order.key, work(branch));
        if (vote.vote == Vote::no) {
            return vote;
        }
        session.refuse_if_aborted();
        if (rest == PutOff::is_sent) {
            session.send_rest();
        } else {
            session.leave_rest();
        }
        return vote;
    });
    // Both count whatever the work has made of them.
    if (!connection.is_usable()) {
        return worked_later(store::later("the connection to the database broke in the work"));
    }
    if (libpq(connection).has_lost_transaction() && !worked.later) {
        worked.vote = vote_no(work_has_ended_transaction);
    }
    worked.hooks = std::move(hooks);
    return worked;
}

BranchWork on_libpq(PostgresWork work, PostgresWork undo, ErrorSink errors, PutOff rest) {
    return [work = std::move(work), undo = std::move(undo), errors = std::move(errors),
            rest](Connection& connection, const PrepareOrder& order) {
        store::WorkOrder wanted{
            .key = order.key, .payload = order.payload, .is_step = order.is_step};
        if (const auto step = store::undo_to_run(order, undo != nullptr)) {
            wanted.payload = step->payload;
            wanted.result = step->result;
            return run_work(store::undo_or_refusal(undo), errors, connection, wanted, rest);
        }
        return run_work(work, errors, connection, wanted, rest);
    };
}

AfterCommit on_libpq(std::function<void(pqxx::connection_base&)> act) {
    return [act = std::move(act)](Connection& connection) {
        if (!act) {
            return;
        }
        try {
            PqxxLoan loan(static_cast<LibpqConnection&>(connection));
            act(loan.connection());
        } catch (...) { // the branch is committed, whatever became of this
            connection.reset();
        }
    };
}

Worked run_second_phase(const PostgresSecondPhase& work, const ErrorSink& errors,
                        Connection& connection, const BranchKey& key, std::string_view payload) {
    const auto with_vote = [&work](PostgresBranch& branch) {
        work(branch);
        return vote_yes();
    };
    return run_work(with_vote, errors, connection, {.key = key, .payload = payload});
}

} // namespace concordat::postgres

namespace concordat {

// In a service's own test there is but a transaction of libpqxx.
StatementResult PostgresBranch::run(const Statement& statement) const {
    if (session_ != nullptr) {
        return session_->run(statement);
    }
    std::vector<const char*> values;
    for (const auto& value : statement.values) {
        values.push_back(value ? value->c_str() : nullptr);
    }
    const pqxx::result done = transaction_->exec_params(
        statement.sql, pqxx::prepare::make_dynamic_params(values.begin(), values.end()));
    StatementResult result{.affected_rows = static_cast<std::uint64_t>(done.affected_rows())};
    for (const auto& row : done) {
        auto& cells = result.rows.emplace_back();
        for (const auto& field : row) {
            cells.push_back(field.is_null() ? std::nullopt
                                            : std::optional<std::string>(field.c_str()));
        }
    }
    return result;
}

VoteCast vote_of(const PostgresWork& work, PostgresBranch& branch) {
    const auto act = [&] { return store::checked({}, branch.key(), work(branch)); };
    return postgres::result_of({}, branch.key(), act).vote;
}

void PostgresBranch::after_commit(const std::function<void()>& hook) const {
    if (session_ != nullptr) {
        session_->add_hook(Outcome::committed, hook);
    }
}

void PostgresBranch::after_abort(const std::function<void()>& hook) const {
    if (session_ != nullptr) {
        session_->add_hook(Outcome::aborted, hook);
    }
}

void PostgresBranch::run_apart(const Statement& statement) const {
    if (session_ != nullptr) {
        session_->run_apart(statement);
    } else {
        static_cast<void>(run(statement));
    }
}

void PostgresBranch::require(Statement statement, std::string reason) const {
    if (session_ != nullptr) {
        session_->require(std::move(statement), std::move(reason));
    } else if (run(statement).affected_rows == 0) {
        throw store::Refusal(reason);
    }
}

void PostgresBranch::add(Statement statement) const {
    if (session_ != nullptr) {
        session_->add(std::move(statement));
    } else {
        static_cast<void>(run(statement));
    }
}

} // namespace concordat
