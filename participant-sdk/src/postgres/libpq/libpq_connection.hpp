#pragma once

// A real session of PostgreSQL, and the transactions of the service's work in it.
//
// The opening of a transaction and the work's statements wait in a queue until an answer is needed.
// So work that only calls add() and require() takes one round trip, from BEGIN to its end.
//
// The work may leave anything in the session: settings, locks, prepared statements, temporary
// tables. end() and reset() take it back, so that every branch finds a session as new.
//
// A pooler may give a shared session to another client after each round trip that leaves no
// transaction open. So there the SDK commits nothing that the same round trip does not take back,
// and names no statement: nobody knows for which types another client has prepared the same text.
//
// Threading and errors: as Connection.

#include "participant-sdk/src/postgres/connection.hpp"
#include "participant-sdk/src/postgres/libpq/examinations.hpp"
#include "participant-sdk/src/postgres/libpq/pipeline.hpp"
#include "participant-sdk/src/postgres/libpq/session_settings.hpp"

#include <concordat/postgres.hpp>

#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_set>

namespace concordat::postgres {

class LibpqConnection final : public Connection {
public:
    [[nodiscard]] static std::expected<std::unique_ptr<LibpqConnection>, SqlError>
    open(const ConnectionSettings& settings);
    /// With the same settings, on the route for decisions if there is one.
    [[nodiscard]] std::expected<std::unique_ptr<LibpqConnection>, SqlError> open_another() const;
    [[nodiscard]] auto& spares() const noexcept { return *opened_with_.spares; }

    [[nodiscard]] Backend backend() const override {
        return {.process = PQbackendPID(handle()), .lock_timeout = settings_.lock_timeout};
    }
    [[nodiscard]] bool may_be_shared() const override { return !settings_.of_transaction.empty(); }
    [[nodiscard]] bool is_shared() const override {
        return may_be_shared() && probe_sharing(opened_with_) == true;
    }
    [[nodiscard]] SqlResult run(const std::string& statements) override;
    /// The queue is sent first, in the same round trip.
    [[nodiscard]] SqlDone execute(Commands commands) override;
    void begin(Commands opening) override;
    [[nodiscard]] SqlDone begin_and_read(Commands opening) override;
    void queue(Command statement, std::optional<std::string> refusal) override;
    [[nodiscard]] std::optional<Queue> take_queue(std::size_t most) override;
    [[nodiscard]] std::optional<Command> examine(const Command& statement) override {
        return examinations_.check_of(pipeline_, statement);
    }
    void forget_examinations() override { examinations_.forget(); }
    [[nodiscard]] SqlDone end(Ending ending) override;
    [[nodiscard]] SqlDone roll_back() override;
    bool reset() override;
    [[nodiscard]] bool is_usable() const override { return pipeline_.is_usable(); }
    [[nodiscard]] bool is_in_transaction() const override;
    [[nodiscard]] bool is_alive() { return pipeline_.is_alive(); }
    [[nodiscard]] bool is_overdue() const { return pipeline_.is_overdue(); }

    /// Runs a statement about rows in a transaction of its own, and leaves the session as new.
    [[nodiscard]] SqlDone commit_alone(const Command& statement, bool may_write);
    /// Runs any other statement outside a transaction, as VACUUM needs it.
    [[nodiscard]] SqlDone send_alone(const Command& statement);
    /// Whether commit_alone() has found that this text only reads.
    [[nodiscard]] bool only_reads(const std::string& sql) {
        return pipeline_.cache().check_of_read(sql) != nullptr;
    }
    void queue(Command statement) { queue(std::move(statement), std::nullopt); }
    /// Queues one statement that makes these settings until the transaction ends.
    void queue_settings(const std::map<std::string, std::string>& values);
    void drop_queue() noexcept { work_.queue.clear(); }
    /// Sends the queue while the work goes on.
    [[nodiscard]] SqlDone send_queue();
    /// As send_queue(), and lets the work read slowly for the rest of its transaction.
    [[nodiscard]] SqlDone allow_streams();
    /// Call it before the work gets handle(), with which it can do anything to the session.
    void lend();
    void take_back() { pipeline_.drain(); }
    [[nodiscard]] PGconn* handle() const noexcept { return pipeline_.handle(); }
    /// The work has ended its transaction, and begun no other.
    [[nodiscard]] bool has_lost_transaction() const;
    /// Passes the open transaction to other work, which must not find the settings, cursors and
    /// prepared statements of the earlier work. Locks stay. Then it runs the commands.
    [[nodiscard]] SqlDone pass_on(Commands commands);

private:
    /// What has happened since the session was as new.
    struct Work {
        Commands opening; ///< until it is sent
        Requests queue;
        std::optional<SqlError> failed_opening;
        std::vector<std::string> open_savepoints; ///< their names, the oldest first
        bool is_guarded = false;
        bool has_used_session = false;
        bool has_savepoint = false;
        bool uses_libpqxx = false; ///< whose statements nobody sees
        bool has_queued = false;   ///< a statement since the last round trip
        bool has_begun = false;    ///< one of its statements is sent
        bool has_new_sequences = false;
        bool names_session_lock = false;
        bool has_own_time_limit = false;
        bool allows_streams = false;
        bool uses_cache = false; ///< with values, so their types must be checked at the end
        bool is_opaque = false;  ///< it may have changed what a text means, or prepared statements
    };

    LibpqConnection(Pipeline::Handle handle, const ConnectionSettings& settings);
    [[nodiscard]] SqlDone set_up();
    void run_attempts(const std::function<bool()>& attempt) override;
    void guard();
    void discard_sequences();
    void add_own(Requests& requests, Request request) const;
    void add_type_check(Requests& requests);
    [[nodiscard]] Requests reset_settings() const;
    [[nodiscard]] SqlDone send_and_renew(Requests requests, bool is_renewed = false);
    [[nodiscard]] SqlDone send(Requests own);
    void track_savepoints(std::span<const Request> requests, bool were_skipped);
    [[nodiscard]] bool misleads_if_skipped(std::span<const Request> skipped) const;
    [[nodiscard]] SqlError explain(SqlError error, const Request& request);

    Pipeline pipeline_;
    const ConnectionSettings opened_with_;
    SessionSettings settings_;
    Examinations examinations_;
    Work work_;
    /// True in the first attempt of with_retry(). Only then are the work's statements cached and
    /// wrapped, because either can turn out to be a mistake.
    bool may_retry_ = false;
    bool knows_sequences_ = false;
    bool keeps_sequences_ = false;     ///< the renewal leaves them their cached numbers
    bool discards_first_ = false;      ///< each work may ask for currval() after other statements
    std::optional<SqlError> given_up_; ///< why the last transaction needs that retry
    std::unordered_set<std::string> unwrappable_; ///< wrapped texts that the server has refused
};

/// True for the error that the work causes when it commits or rolls back its transaction.
[[nodiscard]] bool is_about_guard(std::string_view state, std::string_view error);

/// Empty if the options have no route for decisions, or one into the pool of the work.
[[nodiscard]] SessionFactory decision_sessions(const PostgresOptions& options);

/// A factory of real connections.
[[nodiscard]] SessionFactory libpq_sessions(const PostgresOptions& options);

} // namespace concordat::postgres
