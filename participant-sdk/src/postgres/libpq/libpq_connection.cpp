#include "participant-sdk/src/postgres/libpq/libpq_connection.hpp"

#include "participant-sdk/src/postgres/libpq/answer_limit.hpp"
#include "participant-sdk/src/postgres/libpq/connection_string.hpp"
#include "participant-sdk/src/postgres/libpq/pqxx_view.hpp"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <string_view>
#include <tuple>
#include <utility>

namespace concordat::postgres {

namespace {

// Until the server has told its limit of a statement.
constexpr std::chrono::milliseconds usual_timeout{30000};

// Cancelled by hand or by a time-out, the wait ends, and the command succeeds with this warning.
// Its text depends on lc_messages, where it comes from does not.
bool is_end_of_wait_for_standby(const PGresult* notice) {
    const char* const function = PQresultErrorField(notice, PG_DIAG_SOURCE_FUNCTION);
    return function != nullptr && std::string_view(function) == "SyncRepWaitForLSN";
}

// With RESET ALL behind it as DISCARD ALL, which cannot travel with other statements. Plans stay:
// they are right whatever they were made for, and to make them anew is what would cost something.
constexpr const char* sql_discard =
    "CLOSE ALL; UNLISTEN *; SELECT pg_advisory_unlock_all(); DISCARD TEMP; DISCARD SEQUENCES; ";

// What the session has and returns to, and whether `options=…` in the connection string has set it.
// The two differ where a pooler sets what its client has asked for. A name with a backslash comes
// behind the setting that says what that means.
constexpr const char* sql_settings =
    "SELECT name, setting, reset_val, source = 'client' FROM pg_settings WHERE name IN ("
    "'application_name', 'client_encoding', 'client_min_messages', 'DateStyle', "
    "'default_transaction_isolation', 'lock_timeout', 'standard_conforming_strings', "
    "'statement_timeout', 'synchronous_commit', 'TimeZone') ORDER BY name DESC";

// What a setting of the SDK's sessions must be where it is `value` by itself.
std::string wanted_setting(std::string_view name, std::string_view value) {
    if (name == "client_encoding") {
        return "UTF8";
    }
    if (name == "default_transaction_isolation") {
        return "read committed";
    }
    if (name == "standard_conforming_strings") {
        return "on";
    }
    if (name == "synchronous_commit" && (value == "off" || value == "local")) {
        return "on";
    }
    if (name == "client_min_messages" && value == "error") {
        return "warning"; // see is_end_of_wait_for_standby()
    }
    return std::string(value);
}

// Such an error says that the session's server may have been replaced by another one. It may also
// come from the branch's work, which forbade itself writes or went to yet another server.
bool casts_doubt_on_server(std::string_view state) {
    return state == sqlstate::read_only_transaction || state.starts_with("57P") ||
           state.starts_with("08");
}

void ignore_notices(PGconn* connection) {
    PQsetNoticeProcessor(connection, [](void*, const char*) {}, nullptr);
}

} // namespace

PqxxLoan::PqxxLoan(LibpqConnection& session)
    : view_(std::make_unique<PqxxView>(session.handle_.get())) {
    ignore_notices(session.handle_.get()); // libpqxx has asked for them
}

PqxxLoan::~PqxxLoan() = default;

pqxx::connection_base& PqxxLoan::connection() {
    return view_->connection();
}

LibpqConnection::LibpqConnection(Handle handle, const ConnectionSettings& settings)
    : handle_(std::move(handle)), opened_with_(settings), statement_timeout_(usual_timeout) {}

LibpqConnection::~LibpqConnection() = default;

std::expected<std::unique_ptr<LibpqConnection>, SqlError>
LibpqConnection::open(const ConnectionSettings& settings) {
    const auto seconds = std::max<std::int64_t>(
        2, std::chrono::ceil<std::chrono::seconds>(settings.connect_timeout).count());
    const auto conninfo =
        connection_string({.conninfo = settings.url, .password_file = settings.password_file},
                          silence_limit, {{"connect_timeout", std::to_string(seconds)}});
    if (!conninfo) {
        return std::unexpected(SqlError{{}, conninfo.error(), true});
    }
    Handle handle(connect_to(*conninfo), &PQfinish);
    if (PQstatus(handle.get()) != CONNECTION_OK) {
        return std::unexpected(SqlError{{}, why_not_connected(handle.get()), true});
    }
    std::unique_ptr<LibpqConnection> connection(new LibpqConnection(std::move(handle), settings));
    connection->hear_notices();
    if (const auto ready = connection->set_up(settings); !ready) {
        return std::unexpected(ready.error());
    }
    return connection;
}

std::expected<void, SqlError> LibpqConnection::set_up(const ConnectionSettings& settings) {
    const auto known = run(fmt::format("{}; {}", sql_settings, sql_missing_tcp_limits));
    if (!known) {
        return std::unexpected(known.error());
    }
    const Rows& rows = known->front();
    settings_ = {{"RESET ALL"}};
    leave_.sql =
        "SELECT pg_advisory_unlock_all(), set_config('session_authorization', NULL, false), "
        "set_config('role', NULL, false)";
    const auto keep = [this](std::string_view name, std::string_view value) {
        settings_.push_back({fmt::format("SET {} = {}", name, quoted_literal(value))});
        leave_.values.emplace_back(value);
        leave_.sql += fmt::format(", set_config('{}', ${}, false)", name, leave_.values.size());
    };
    for (std::size_t row = 0; row < known->back().size(); ++row) {
        keep(known->back().text(row, 0), known->back().text(row, 1));
    }
    for (std::size_t row = 0; row < rows.size(); ++row) {
        const std::string_view name = rows.text(row, 0);
        const bool is_told = rows.is_true(row, 3);
        std::string wanted = wanted_setting(name, rows.text(row, 1));
        if (name == "lock_timeout") {
            lock_timeout_ =
                is_told ? std::chrono::milliseconds(rows.number(row, 1)) : settings.lock_timeout;
            wanted = std::to_string(lock_timeout_.count());
        } else if (name == "statement_timeout") {
            statement_timeout_ = std::chrono::milliseconds(rows.number(row, 1));
            if (!is_told && settings.statement_timeout) {
                statement_timeout_ = *settings.statement_timeout;
                wanted = std::to_string(statement_timeout_.count());
            }
        }
        if (wanted != rows.text(row, 2)) {
            keep(name, wanted);
        }
    }
    sql_renew_ = sql_discard + sql_of(settings_);
    // A pooler may pass on a session in which others have prepared statements.
    const auto prepared = run("DEALLOCATE ALL; " + sql_renew_ + sql_takes_no_writes);
    if (!prepared) {
        return std::unexpected(prepared.error());
    }
    if (prepared->back().text(0, 0) == "on") {
        return std::unexpected(SqlError{{}, takes_no_writes, true});
    }
    return {};
}

bool LibpqConnection::is_usable() const {
    return !lost_ && PQstatus(handle_.get()) == CONNECTION_OK;
}

bool LibpqConnection::is_in_transaction() const {
    return is_usable() && (!lead_.empty() || PQtransactionStatus(handle_.get()) == PQTRANS_INTRANS);
}

void LibpqConnection::hear_notices() {
    PGconn* const raw = handle_.get();
    ignore_notices(raw);
    pass_on_ = PQsetNoticeReceiver(raw, nullptr, nullptr);
    PQsetNoticeReceiver(
        raw,
        [](void* self, const PGresult* notice) {
            auto& connection = *static_cast<LibpqConnection*>(self);
            connection.standby_may_lack_it_ |= is_end_of_wait_for_standby(notice);
            connection.pass_on_(nullptr, notice);
        },
        this);
}

SqlError LibpqConnection::lost(std::string message) {
    lost_ = true;
    if (message.empty()) {
        message = PQerrorMessage(handle_.get());
    }
    return {.sqlstate = {}, .message = std::move(message), .connection_lost = true};
}

bool LibpqConnection::wait_readable(std::chrono::steady_clock::time_point deadline) const {
    const std::chrono::milliseconds longest(opened_with_.stop.stop_possible() ? 100 : 60'000);
    for (;;) {
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(
            deadline - std::chrono::steady_clock::now());
        if (left.count() <= 0 || opened_with_.stop.stop_requested()) {
            return false;
        }
        pollfd socket{.fd = PQsocket(handle_.get()), .events = POLLIN, .revents = 0};
        const int ready = ::poll(&socket, 1, static_cast<int>(std::min(left, longest).count()));
        if (ready > 0 || (ready < 0 && errno != EINTR)) {
            return true; // an error shows when the input is consumed
        }
    }
}

SqlResult LibpqConnection::run(const std::string& statements) {
    std::vector<Rows> results;
    if (auto failure = exchange(statements, results)) {
        return std::unexpected(std::move(*failure));
    }
    return results;
}

// What is left in the server when others have prepared something, or when the session has names for
// it no more.
std::string LibpqConnection::renewal() const {
    return (is_lent_ || statements_.has_leftovers() ? "DEALLOCATE ALL; " : "") + sql_renew_;
}

// Behind renewal().
void LibpqConnection::end_branch() {
    if (is_lent_ || statements_.has_leftovers()) {
        statements_.deallocated();
    }
    statements_.end_branch();
    is_used_ = is_lent_ = false;
}

// Fails when a table of a statement has changed since that was prepared.
PreparedStatements::Call LibpqConnection::comparison() {
    return statements_.has_earlier() && !has_stale_statements_
               ? statements_.call("SELECT true" + statements_.condition())
               : PreparedStatements::Call{};
}

SqlResult LibpqConnection::finish(const std::string& statements) {
    if (has_put_off()) {
        if (auto done = execute({}); !done) {
            return done;
        }
    }
    if (!is_used_) {
        return run(statements);
    }
    const PreparedStatements::Call first = comparison();
    std::vector<Rows> results;
    auto failure = exchange(
        fmt::format("{}; {}{}; {}", first.text, sql_of(lift_guard()), statements, renewal()),
        results);
    if (!failure) {
        end_branch();
        results.erase(results.begin(),
                      results.begin() + static_cast<std::ptrdiff_t>(first.statements));
        return results;
    }
    if (results.size() < first.statements && !failure->connection_lost) {
        has_stale_statements_ = true;
        statements_.forget();
    }
    const bool has_ended =
        std::ranges::any_of(results, [](const Rows& result) { return result.tag() == "COMMIT"; });
    if (has_ended) { // so the failure came behind it
        return std::unexpected(lost(std::move(failure->message)));
    }
    return std::unexpected(std::move(*failure));
}

LibpqConnection::Deadline
LibpqConnection::deadline_of(std::optional<std::chrono::milliseconds> limit) {
    return limit ? std::chrono::steady_clock::now() + *limit : Deadline::max();
}

std::expected<PGresult*, SqlError> LibpqConnection::next_result(Deadline deadline) {
    while (PQisBusy(handle_.get()) != 0) {
        if (!wait_readable(deadline)) {
            return std::unexpected(lost("the server does not answer"));
        }
        if (PQconsumeInput(handle_.get()) == 0) {
            return std::unexpected(lost({}));
        }
    }
    return PQgetResult(handle_.get());
}

void LibpqConnection::take(PGresult* result, Responses& responses) {
    Rows rows(result);
    const ExecStatusType status = PQresultStatus(result);
    if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK) {
        responses.results.push_back(std::move(rows));
    } else if (!responses.failure) {
        const char* state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
        responses.failure =
            SqlError{state != nullptr ? state : "", PQresultErrorMessage(result), false};
        if (is_about_guard(responses.failure->message)) {
            responses.failure = {std::string(sqlstate::ended_by_work), work_has_ended_transaction};
        }
        server_is_doubtful_ |= casts_doubt_on_server(responses.failure->sqlstate);
    }
}

std::optional<SqlError> LibpqConnection::end_of(Responses& responses) {
    if (PQstatus(handle_.get()) != CONNECTION_OK) {
        return lost(responses.failure ? responses.failure->message : std::string{});
    }
    if (standby_may_lack_it_) {
        return lost("the wait for the synchronous standby was cut off");
    }
    return std::move(responses.failure);
}

std::optional<SqlError> LibpqConnection::exchange(const std::string& statements,
                                                  std::vector<Rows>& results) {
    if (lost_ || PQsendQuery(handle_.get(), statements.c_str()) == 0) {
        return lost(lost_ ? "the connection is lost" : std::string{});
    }
    const Deadline deadline = deadline_of(answer_limit(statements, statement_timeout_));
    standby_may_lack_it_ = false;
    Responses responses;
    for (;;) {
        const auto result = next_result(deadline);
        if (!result) {
            return result.error();
        }
        if (*result == nullptr) {
            break;
        }
        take(*result, responses);
    }
    results = std::move(responses.results);
    return end_of(responses);
}

bool LibpqConnection::reset() {
    if (!is_usable()) {
        return false;
    }
    lead_.clear();
    has_lead_failed_ = is_guarded_ = false;
    pending_.clear();
    const PreparedStatements::Call first = comparison();
    has_stale_statements_ = false;
    std::string statements;
    if (PQtransactionStatus(handle_.get()) != PQTRANS_IDLE) {
        statements = "ROLLBACK; ";
    }
    if (is_used_ || statements_.has_leftovers()) {
        statements += first.text + "; " + renewal();
    }
    if (!statements.empty() && !run(statements)) {
        if (first.text.empty() || !is_usable()) {
            return false;
        }
        has_stale_statements_ = true;
        statements_.forget();
        if (!run(renewal())) {
            return false;
        }
    }
    end_branch();
    if (std::exchange(server_is_doubtful_, false)) {
        const auto answer = run(sql_takes_no_writes);
        lost_ = !answer || answer->front().text(0, 0) == "on";
    }
    return !lost_;
}

SessionFactory libpq_sessions(const PostgresOptions& options) {
    return [settings = ConnectionSettings{.url = options.url,
                                          .password_file = options.password_file,
                                          .connect_timeout = options.connect_timeout,
                                          .lock_timeout = options.lock_timeout,
                                          .statement_timeout = options.statement_timeout}]()
               -> std::expected<std::unique_ptr<Connection>, SqlError> {
        return LibpqConnection::open(settings);
    };
}

} // namespace concordat::postgres
