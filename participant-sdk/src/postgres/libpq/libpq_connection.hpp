#pragma once

// One connection to PostgreSQL, usable through libpq and through libpqxx.
//
// Why both: the service's callback gets a libpqxx transaction, but the SDK must send several
// statements in one round trip, see the command tag of PREPARE TRANSACTION (it is ROLLBACK when the
// transaction had failed, with no error), and stop waiting for a server that hangs.
//
// The callback may leave anything in the session: settings, locks, prepared statements, temporary
// tables. finish() and reset() take it back, so that every branch finds a session as new.
//
// Threading and errors: as Connection.

#include "participant-sdk/src/postgres/connection.hpp"
#include "participant-sdk/src/postgres/libpq/prepared_statements.hpp"

#include <concordat/postgres.hpp>

#include <pqxx/pqxx>

#include <chrono>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace concordat::postgres {

class PqxxView;

/// What `url` says of them wins.
struct ConnectionSettings {
    std::string url;
    std::string password_file{}; ///< read for this connection
    std::chrono::milliseconds connect_timeout{5000};
    std::chrono::milliseconds lock_timeout{5000};
    /// Zero: none. Nothing: the one that the server has for this role and database.
    std::optional<std::chrono::milliseconds> statement_timeout{30000};
    /// Who waits for an answer when it is asked to stop gives the session up.
    std::stop_token stop{};
};

class LibpqConnection final : public Connection {
public:
    [[nodiscard]] static std::expected<std::unique_ptr<LibpqConnection>, SqlError>
    open(const ConnectionSettings& settings);
    ~LibpqConnection() override;
    /// With the same settings.
    [[nodiscard]] std::expected<std::unique_ptr<LibpqConnection>, SqlError> open_another() const {
        return open(opened_with_);
    }

    [[nodiscard]] Backend backend() const override {
        return {.process = PQbackendPID(handle_.get()), .lock_timeout = lock_timeout_};
    }
    /// Waits for as long as the server's own limit of a statement allows, and a little longer; for
    /// ever where it has none.
    [[nodiscard]] SqlResult run(const std::string& statements) override;
    /// In a pipeline, behind what was put off, and without its results. What the session has
    /// prepared may be gone behind its back (DEALLOCATE ALL): a first command that meets with that
    /// is sent again, a later one fails its transaction.
    [[nodiscard]] SqlResult execute(const Commands& commands) override;
    [[nodiscard]] SqlResult finish(const std::string& statements) override;
    [[nodiscard]] SqlResult prepare(Commands first, const std::string& gid) override;
    void lead(Commands commands) override {
        lead_ = std::move(commands);
        has_stale_statements_ = false;
    }
    [[nodiscard]] bool has_led() override;
    [[nodiscard]] Commands begin_guarded(Command begin) override;
    [[nodiscard]] Commands set_guard() override;
    [[nodiscard]] bool is_guarded() const override { return is_guarded_; }
    /// Adds the guard to a lead that is not sent yet. Work that only puts off statements about data
    /// cannot end its transaction, so it does not pay for the guard.
    void guard_lead();
    /// Others have ended the transaction that was guarded, and begun no other.
    [[nodiscard]] bool has_lost_transaction() const;
    /// run() in a guarded transaction that passes to other work, which must not find the settings,
    /// cursors and prepared statements of the earlier work. Locks stay.
    [[nodiscard]] SqlResult renew_and_run(const std::string& statements);
    bool reset() override;
    [[nodiscard]] bool is_usable() const override;
    [[nodiscard]] bool is_in_transaction() const override;
    [[nodiscard]] bool has_stale_statements() const override { return has_stale_statements_; }
    /// For statements of others: they travel with the next execute(), finish() or prepare(), which
    /// also fails when they do. The session is no longer as new.
    void put_off(Command command);
    [[nodiscard]] bool has_put_off() const noexcept { return !lead_.empty() || !pending_.empty(); }
    void drop_put_off() noexcept { pending_.clear(); }
    /// Others have this statement of their own in the next execute().
    void mark_as_used(const Command& command);
    /// Others get the session itself. The next finish(), prepare() or reset() makes it as new.
    void mark_as_lent() noexcept { is_used_ = is_lent_ = true; }

private:
    friend class PqxxLoan;
    using Handle = std::unique_ptr<PGconn, decltype(&PQfinish)>;
    LibpqConnection(Handle handle, const ConnectionSettings& settings);
    [[nodiscard]] std::expected<void, SqlError> set_up(const ConnectionSettings& settings);
    void hear_notices();
    using Deadline = std::chrono::steady_clock::time_point;
    struct Responses {
        std::vector<Rows> results;
        std::optional<SqlError> failure;
    };
    [[nodiscard]] static Deadline deadline_of(std::optional<std::chrono::milliseconds> limit);
    [[nodiscard]] std::optional<SqlError> exchange(const std::string& statements,
                                                   std::vector<Rows>& results);
    /// An empty command is the place of PreparedStatements::question(), if there is one.
    [[nodiscard]] std::optional<SqlError> exchange(Commands& commands, std::vector<Rows>& results);
    [[nodiscard]] Commands take_waiting();
    [[nodiscard]] std::optional<SqlError> exchange_behind_lead(Commands& commands,
                                                               std::vector<Rows>& results);
    [[nodiscard]] SqlResult prepare_as_text(Commands first, const std::string& gid);
    [[nodiscard]] bool send(const Command& command, std::vector<std::string>& sent);
    [[nodiscard]] bool send_all(Commands& commands, std::vector<std::string>& sent);
    void look_at_error(const Command& command, const PGresult* error);
    [[nodiscard]] PreparedStatements::Call comparison();
    [[nodiscard]] std::string renewal() const;
    [[nodiscard]] Commands lift_guard();
    void end_branch();
    [[nodiscard]] std::expected<PGresult*, SqlError> next_result(Deadline deadline);
    void take(PGresult* result, Responses& responses);
    [[nodiscard]] std::optional<SqlError> end_of(Responses& responses);
    [[nodiscard]] SqlError lost(std::string message);
    [[nodiscard]] bool wait_readable(Deadline deadline) const;

    Handle handle_;
    const ConnectionSettings opened_with_;
    std::chrono::milliseconds statement_timeout_; ///< of the server; zero: none
    std::chrono::milliseconds lock_timeout_{0};   ///< the same
    Commands settings_;     ///< those of the SDK, in place of whatever has been set
    Command leave_;         ///< role and settings as they were, no session lock; behind RESET ALL
    std::string sql_renew_; ///< makes the session as new, with these settings; see renewal()
    bool is_used_ = false;  ///< by others since then
    bool is_lent_ = false;  ///< so that they may also have prepared and deallocated statements
    bool is_guarded_ = false;
    Commands lead_;
    std::size_t lead_size_ = 0; ///< of what is being sent
    bool has_lead_failed_ = false;
    Commands pending_;
    bool has_stale_statements_ = false;
    bool has_lost_names_ = false; ///< in a transaction: whoever does that will do it again
    PreparedStatements statements_;
    bool lost_ = false;
    bool server_is_doubtful_ = false;    ///< until reset() has asked it
    PQnoticeReceiver pass_on_ = nullptr; ///< to libpq's own, which calls the notice processor
    bool standby_may_lack_it_ = false;   ///< what the present round trip has committed
};

/// The session as libpqxx sees it, for as long as the loan lasts. What libpqxx itself remembers of
/// a connection, prepared statements for instance, begins and ends with it. Throws as libpqxx does.
class PqxxLoan {
public:
    explicit PqxxLoan(LibpqConnection& session);
    ~PqxxLoan();
    PqxxLoan(const PqxxLoan&) = delete;
    PqxxLoan& operator=(const PqxxLoan&) = delete;
    [[nodiscard]] pqxx::connection_base& connection();

private:
    std::unique_ptr<PqxxView> view_;
};

/// True for the message of an error that the guard has caused. It serves to word a reason.
[[nodiscard]] bool is_about_guard(std::string_view error);

/// A factory of real connections.
[[nodiscard]] SessionFactory libpq_sessions(const PostgresOptions& options);

} // namespace concordat::postgres
