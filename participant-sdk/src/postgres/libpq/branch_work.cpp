#include "participant-sdk/src/postgres/libpq/branch_work.hpp"

#include "participant-sdk/base/wire/branch_transaction.hpp"
#include "participant-sdk/base/wire/doubts.hpp"
#include "participant-sdk/base/wire/log_lines.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/base/wire/refusal_text.hpp"
#include "participant-sdk/src/client/joined_work.hpp"
#include "participant-sdk/src/postgres/libpq/libpq_connection.hpp"
#include "participant-sdk/src/postgres/libpq/pqxx_errors.hpp"
#include "participant-sdk/src/postgres/libpq/pqxx_view.hpp"
#include "participant-sdk/src/postgres/libpq/statement_text.hpp"
#include "participant-sdk/src/store/answers.hpp"
#include "participant-sdk/src/store/call_headers.hpp"

#include <algorithm>
#include <exception>
#include <map>
#include <optional>
#include <stdexcept>
#include <tuple>
#include <utility>

namespace concordat::postgres {

namespace {

thread_local bool runs_work = false;

constexpr const char* why_it_is_final =
    "The handler has caught this error, but it is final, because it comes from a queued "
    "statement, and a savepoint's command may have been skipped. Use savepoint().";

Command command_of(Statement statement) {
    const auto has_nul = [](const auto& text) {
        return text && text->find('\0') != std::string::npos;
    };
    if (std::ranges::any_of(statement.values, has_nul)) {
        throw std::invalid_argument("a value of a statement holds a NUL character");
    }
    return {std::move(statement.sql), std::move(statement.values)};
}

StatementResult copy_of(const Rows& rows) {
    StatementResult result{.affected_rows = rows.affected()};
    for (int column = 0; column < rows.columns(); ++column) {
        result.columns.emplace_back(rows.name(column));
    }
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

/// The session as libpqxx sees it, for as long as the loan lasts. What libpqxx itself remembers of
/// a connection, prepared statements for instance, begins and ends with it. Throws as libpqxx does.
class PqxxLoan {
public:
    explicit PqxxLoan(LibpqConnection& session) : session_(session), view_(session.handle()) {
        ignore_notices(session.handle()); // libpqxx has asked for them
    }
    ~PqxxLoan() { session_.take_back(); }
    PqxxLoan(const PqxxLoan&) = delete;
    PqxxLoan& operator=(const PqxxLoan&) = delete;
    [[nodiscard]] PqxxConnection& connection() { return view_.connection(); }

private:
    LibpqConnection& session_;
    PqxxView view_;
};

/// Thrown through the service's work: the database knows the branch, or the session is gone. What
/// the work would make of an error is not asked for.
struct NotEntered {};

/// Thrown at work that goes on after a final error. It is no sql_error, because a loop that retries
/// after one would never end.
struct FailedEarlier : std::runtime_error {
    explicit FailedEarlier(const SqlError& error)
        : std::runtime_error(error.message), sqlstate(error.sqlstate) {}
    std::string sqlstate;
};

class LibpqBranchSession final : public BranchSession {
public:
    LibpqBranchSession(LibpqConnection& session, store::Hooks& hooks)
        : session_(session), hooks_(hooks) {}
    LibpqBranchSession(const LibpqBranchSession&) = delete;
    LibpqBranchSession& operator=(const LibpqBranchSession&) = delete;
    ~LibpqBranchSession() override {
        if (!leaves_rest_) {
            session_.drop_queue();
        }
    }

    StatementResult run(const Statement& statement) override {
        repeat_final_error();
        has_savepoint_by_hand_ |= is_savepoint(statement.sql);
        Rows rows;
        session_.queue(into(rows, command_of(statement)));
        check(session_.send_queue(), statement.sql);
        return copy_of(rows);
    }

    void add(Statement statement) override { queue(std::move(statement), std::nullopt); }

    void require(Statement statement, std::string reason) override {
        queue(std::move(statement), std::move(reason));
    }

    void savepoint(const std::function<void()>& work) override {
        const std::string name = "concordat_" + std::to_string(++savepoints_);
        const std::size_t earlier_hooks = hooks_.size();
        session_.queue({"SAVEPOINT " + name});
        if (loan_) { // SQL on a kept reference would overtake the queue
            flush();
        }
        const bool was_inside = std::exchange(is_in_savepoint_, true);
        try {
            work();
            static_cast<void>(run({"RELEASE " + name}));
            is_in_savepoint_ = was_inside;
        } catch (...) {
            is_in_savepoint_ = was_inside;
            hooks_.resize(earlier_hooks);
            check(session_.send_queue()); // only if the work has sent nothing
            // If this fails, the transaction had failed before, and the first error says more.
            session_.queue({"ROLLBACK TO " + name});
            session_.queue({"RELEASE " + name});
            std::ignore = session_.send_queue();
            throw;
        }
    }

    void run_apart(const Statement& statement) override {
        const auto open = [this] {
            auto other = session_.open_another();
            if (!other) {
                throw NoConnection(other.error().message);
            }
            return std::move(*other);
        };
        const auto is_alive = [](Connection& other) {
            return dynamic_cast<LibpqConnection&>(other).is_alive();
        };
        session_.spares().use(open, is_alive, [&](Connection& other) {
            const Command begin{"BEGIN ISOLATION LEVEL READ COMMITTED"};
            check(other.execute({begin, command_of(statement), {"COMMIT"}}), statement.sql);
            return other.reset();
        });
    }

    // A nontransaction sends what it is given and nothing of its own: neither a BEGIN nor, when it
    // is destroyed, a ROLLBACK. A pqxx::work could not be ended by PREPARE TRANSACTION.
    pqxx::transaction_base& transaction() override {
        repeat_final_error();
        SqlDone sent = session_.allow_streams();
        // Work that queues no savepoints may be about to send one through libpqxx.
        if (!sent && !has_savepoint_by_hand_) {
            sent.error().has_skipped_savepoint = true;
        }
        check(sent);
        if (!loan_) {
            session_.lend();
            loan_.emplace(session_);
        }
        PqxxConnection& connection = loan_->connection();
        if (transaction_ && has_open_transaction(connection)) {
            return *transaction_;
        }
        refuse_if_aborted();
        return transaction_.emplace(connection, std::string(wire::branch_transaction_name));
    }

    void add_hook(Outcome outcome, const std::function<void()>& hook) override {
        hooks_.push_back({outcome, hook});
    }

    /// Call it when the work has agreed. Otherwise its queue is dropped with this object.
    void finish(PutOff rest) {
        repeat_final_error();
        refuse_if_aborted();
        // After an error, the queue may hold the ROLLBACK TO SAVEPOINT that repairs the
        // transaction.
        if (rest == PutOff::is_sent || !session_.is_in_transaction()) {
            check(session_.send_queue());
        }
        leaves_rest_ = true;
    }

private:
    // Inside savepoint(), each error must come out of the call that has caused it.
    void queue(Statement statement, std::optional<std::string> refusal) {
        has_savepoint_by_hand_ |= is_savepoint(statement.sql);
        session_.queue(command_of(std::move(statement)), std::move(refusal));
        if (is_in_savepoint_) {
            flush();
        }
    }

    void flush() {
        repeat_final_error();
        check(session_.send_queue());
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

    // libpqxx shows it only by refusing a second one.
    static bool has_open_transaction(PqxxConnection& connection) {
        try {
            const pqxx::nontransaction second(connection);
            return false;
        } catch (const pqxx::usage_error&) {
            return true;
        }
    }

    void check(const SqlDone& done, const std::string& statement = {}) {
        if (done) {
            return;
        }
        if (done.error().source == SqlError::Source::opening) {
            throw NotEntered{};
        }
        if (done.error().source == SqlError::Source::refusal) {
            refusal_ = done.error().message;
        }
        repeat_final_error();
        if (done.error().has_skipped_savepoint) {
            final_error_ = done.error();
        }
        throw_error(done.error(), statement);
    }

    // A refusal by require() stands, even if the work has caught it. So does an error that has made
    // the server skip a savepoint's command, because ROLLBACK TO might then undo the wrong writes.
    void repeat_final_error() const {
        if (refusal_) {
            throw store::Refusal(*refusal_);
        }
        if (final_error_) {
            throw FailedEarlier(*final_error_);
        }
    }

    LibpqConnection& session_;
    store::Hooks& hooks_;
    bool leaves_rest_ = false;
    bool is_in_savepoint_ = false;
    bool has_savepoint_by_hand_ = false; ///< by add() or run()
    std::size_t savepoints_ = 0;
    std::optional<std::string> refusal_;
    std::optional<SqlError> final_error_;
    std::optional<PqxxLoan> loan_;
    std::optional<pqxx::nontransaction> transaction_;
};

Worked worked_later(NotDone answer) {
    Worked worked = vote_no("later: " + answer.reason);
    worked.later = std::move(answer);
    return worked;
}

Worked worked_after(std::string_view state, std::string_view message) {
    std::string reason =
        is_about_guard(state, message) ? work_has_ended_transaction : reason_of(state, message);
    return sqlstate::is_unavailable(state) ? worked_later(store::later(std::move(reason)))
                                           : Worked(vote_no(std::move(reason)));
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
            reason_of(deadlock ? sqlstate::deadlock_detected : sqlstate::serialization_failure,
                      error.what()));
    } catch (const pqxx::sql_error& error) {
        tell(errors, key, error.what());
        return worked_after(error.sqlstate(), error.what());
    } catch (const FailedEarlier& error) {
        tell(errors, key, std::string(error.what()) + why_it_is_final);
        return worked_after(error.sqlstate, error.what());
    } catch (const std::exception& error) {
        tell(errors, key, error.what());
        return store::vote_after(error);
    } catch (...) {
        tell(errors, key, store::threw_something_else);
        return vote_no(store::threw_something_else);
    }
}

// The service's callback speaks libpqxx, so its resource was given libpq_sessions().
LibpqConnection& libpq(Connection& connection) {
    return static_cast<LibpqConnection&>(connection);
}

constexpr const char* no_value_for = "the transaction has no value for the metadata ";

/// Queues those of PostgresOptions::settings that have a value. Returns a key that has none.
std::optional<std::string> queue_settings(Connection& connection, const PostgresOptions& options,
                                          const BranchMetadata& metadata) {
    std::optional<std::string> missing;
    std::map<std::string, std::string> values;
    for (const auto& [name, key] : options.settings) {
        if (std::string value = metadata.contains(key) ? metadata.at(key).value_or("") : "";
            value.empty()) {
            missing = key;
        } else {
            values.emplace(name, std::move(value));
        }
    }
    libpq(connection).queue_settings(values);
    return missing;
}

} // namespace

StatementResult run_alone(Connection& connection, const Statement& statement) {
    Rows rows;
    const Command command = into(rows, command_of(statement));
    const bool may_write = !client::works_for_a_branch();
    const SqlDone done = connection.with_retry([&] {
        if (may_write && !is_about_rows(statement.sql)) { // VACUUM cannot run inside a transaction
            return libpq(connection).send_alone(command);
        }
        return libpq(connection).commit_alone(command, may_write);
    });
    if (!done && !may_write && done.error().sqlstate == sqlstate::read_only_transaction) {
        throw std::logic_error(wire::raise_bypass("query()"));
    }
    if (!done) {
        throw_error(done.error(), statement.sql);
    }
    if (connection.is_in_transaction()) { // the next statement would commit outside of it
        throw std::logic_error("query() commits each statement, and cannot begin a transaction");
    }
    return copy_of(rows);
}

Worked run_work(const PostgresWork& work, const ErrorSink& errors, Connection& connection,
                const store::WorkOrder& order, PutOff rest) {
    store::Hooks hooks;
    const bool was_inside = std::exchange(runs_work, true);
    Worked worked = result_of(errors, order.key, [&] {
        LibpqBranchSession session(libpq(connection), hooks);
        PostgresBranch branch(order.key, order.payload, session, order.result, order.is_step,
                              order.metadata());
        const store::CallScope call(order.context);
        VoteCast vote = store::checked(errors, order.key, work(branch), order.keeps_result);
        if (vote.vote != Vote::no) {
            session.finish(rest);
        }
        return vote;
    });
    runs_work = was_inside;
    // Both count whatever the work has made of them.
    if (!connection.is_usable()) {
        return worked_later(store::later(libpq(connection).is_overdue()
                                             ? no_answer
                                             : "the connection to the database broke in the work"));
    }
    if (libpq(connection).has_lost_transaction() && !worked.later) {
        worked.vote = vote_no(work_has_ended_transaction);
    }
    worked.hooks = std::move(hooks);
    return worked;
}

bool is_inside_work() noexcept {
    return runs_work;
}

BranchWork on_libpq(PostgresWork work, PostgresWork undo, const PostgresOptions& options,
                    PutOff rest) {
    return [work = std::move(work), undo = std::move(undo), options,
            rest](Connection& connection, const PrepareOrder& order) -> Worked {
        // Under row-level security, its writes would silently miss their rows.
        if (const auto key = queue_settings(connection, options, order.context.metadata)) {
            libpq(connection).drop_queue();
            return vote_no(no_value_for + *key);
        }
        const auto step = store::undo_in(order.key, order.payload);
        const store::WorkOrder wanted = store::work_order(order, step);
        const client::HandlerScope in_handler;
        return step ? run_work(store::undo_or_refusal(undo), options.on_error, connection, wanted,
                               rest)
                    : run_work(work, options.on_error, connection, wanted, rest);
    };
}

BranchWork second_phase_on_libpq(PostgresSecondPhase work, Outcome decided,
                                 const PostgresOptions& options) {
    return [work = std::move(work), decided, options](Connection& connection,
                                                      const PrepareOrder& order) -> Worked {
        const auto unless_undo = [&work](PostgresBranch& branch) {
            if (!store::undo_in(branch.key(), branch.payload())) {
                work(branch);
            }
            return vote_yes();
        };
        if (const auto key = queue_settings(connection, options, order.context.metadata)) {
            if (decided == Outcome::committed) {
                libpq(connection).drop_queue();
                return vote_no(no_value_for + *key);
            }
            wire::log({LogLevel::warning, "released_without_metadata", no_value_for + *key,
                       order.key.xid.value()});
        }
        const client::HandlerScope in_handler;
        return run_work(unless_undo, options.on_error, connection, store::work_order(order, {}));
    };
}

AfterCommit on_libpq(std::function<void(PqxxConnection&)> act) {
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

} // namespace concordat::postgres

namespace concordat {

// In a service's own test there is but a transaction of libpqxx.
StatementResult PostgresBranch::run(const Statement& statement) const {
    if (session_ != nullptr) {
        return session_->run(statement);
    }
#if PQXX_VERSION_MAJOR < 7
    std::vector<const char*> values;
    for (const auto& value : statement.values) {
        values.push_back(value ? value->c_str() : nullptr);
    }
    const pqxx::result done = transaction_->exec_params(
        statement.sql, pqxx::prepare::make_dynamic_params(values.begin(), values.end()));
#else
    pqxx::params values;
    values.append_multi(statement.values);
    const pqxx::result done = transaction_->exec_params(statement.sql, values);
#endif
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
    const client::HandlerScope in_handler;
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
    require(std::move(statement), vote_no(std::move(reason)));
}

void PostgresBranch::require(Statement statement, const VoteCast& no) const {
    std::string refusal = wire::join_refusal({no.reason, no.code, no.details});
    if (session_ != nullptr) {
        session_->require(std::move(statement), std::move(refusal));
    } else if (run(statement).affected_rows == 0) {
        throw store::Refusal(refusal);
    }
}

void PostgresBranch::savepoint(const std::function<void()>& work) const {
    if (session_ != nullptr) {
        session_->savepoint(work);
        return;
    }
    transaction_->exec("SAVEPOINT concordat_test");
    try {
        work();
        transaction_->exec("RELEASE concordat_test");
    } catch (...) {
        transaction_->exec("ROLLBACK TO concordat_test; RELEASE concordat_test");
        throw;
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
