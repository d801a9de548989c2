#pragma once

// The round trips of one libpq connection: several commands travel together, as prepared statements
// where the cache allows it, and no wait lasts longer than the server's own limits explain.
//
// Threading and errors: as Connection.

#include "participant-sdk/src/postgres/connection.hpp"
#include "participant-sdk/src/postgres/libpq/statement_cache.hpp"

#include <chrono>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

namespace concordat::postgres {

inline constexpr const char* no_answer =
    "the server does not answer, although the session's statement_timeout has passed";

struct Request {
    enum class Kind : std::uint8_t {
        sdk,
        type_check,    ///< the SDK's, and its failure outdates the cache
        work,          ///< the service's, which the cache may serve
        uncached_work, ///< the service's, which the server must read anew
    };

    Command command;
    Kind kind = Kind::sdk;
    std::optional<std::string> refusal{}; ///< the reason that require() was given
    std::string unwrapped{};              ///< the text before failing_without_row(), or empty

    [[nodiscard]] bool is_wrapped() const { return !unwrapped.empty(); }
};
using Requests = std::vector<Request>;

struct Answers {
    std::vector<Rows> results{}; ///< one for each statement before the one that has failed
    /// Source::session means that the cache was wrong, and is empty now.
    std::optional<SqlError> error{};
};

class Pipeline {
public:
    using Handle = std::unique_ptr<PGconn, decltype(&PQfinish)>;

    /// A request to stop ends the wait for an answer, and gives the connection up.
    Pipeline(Handle handle, std::stop_token stop);
    Pipeline(const Pipeline&) = delete;
    Pipeline& operator=(const Pipeline&) = delete;

    /// Waits for as long as the server's limit of a statement allows, and a little longer. Many
    /// requests travel in pieces, each after the answers to the one before (see silent_peers.hpp).
    [[nodiscard]] Answers exchange(std::span<const Request> requests);
    [[nodiscard]] Answers exchange(const std::string& statements);
    /// Reads what libpqxx has left unread, and fails a COPY that it has left open.
    void drain();
    /// Tells the server's limit of a statement. With zero, waits have no end.
    void expect_answers_within(std::chrono::milliseconds limit) { statement_timeout_ = limit; }

    [[nodiscard]] PGconn* handle() const noexcept { return handle_.get(); }
    [[nodiscard]] StatementCache& cache() noexcept { return cache_; }
    [[nodiscard]] bool is_usable() const;
    /// Whether the server still has the session. That takes a round trip, unless the server has
    /// answered a moment ago and has sent nothing since, as it does when it ends a session.
    [[nodiscard]] bool is_alive();
    /// Makes the connection unusable. The default message is libpq's.
    SqlError give_up(std::string message = {});
    /// Whether it was given up because an answer has not come in time.
    [[nodiscard]] bool is_overdue() const noexcept { return is_overdue_; }
    /// Asks the server to end the running statement, and waits without a limit.
    void cancel();
    /// Whether an error since the last call says that another server may have replaced this one.
    [[nodiscard]] bool take_doubt() noexcept { return std::exchange(server_is_doubtful_, false); }

private:
    using Deadline = std::chrono::steady_clock::time_point;
    struct Sent;

    [[nodiscard]] std::size_t piece_length(std::span<const Request> requests) const;
    void exchange_piece(std::span<const Request> piece, bool is_last, Answers& answers);
    [[nodiscard]] bool send(const Request& request, std::vector<Sent>& sent);
    void take(const Sent& sent, PGresult* result, Answers& answers);
    [[nodiscard]] bool blame_cache(const Sent& sent, const PGresult* error);
    [[nodiscard]] std::expected<PGresult*, SqlError> next_result(Deadline deadline);
    [[nodiscard]] bool wait_readable(Deadline deadline) const;
    [[nodiscard]] Answers checked(Answers answers);

    const Handle handle_;
    const std::stop_token stop_;
    std::chrono::milliseconds statement_timeout_{30'000};
    StatementCache cache_;
    PQnoticeReceiver pass_on_; ///< libpq's own, which calls the notice processor
    std::chrono::steady_clock::time_point answered_at_;
    bool is_lost_ = false;
    bool is_overdue_ = false;
    bool server_is_doubtful_ = false;
    bool standby_may_lack_it_ = false; ///< what the present round trip has committed
};

/// Keeps libpq from printing the server's notices.
void ignore_notices(PGconn* connection);

} // namespace concordat::postgres
