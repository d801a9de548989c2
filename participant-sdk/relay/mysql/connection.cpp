#include "participant-sdk/relay/mysql/connection.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

namespace concordat::relay {
namespace {

constexpr int most_patience = 256;
constexpr int quick_timeouts = 12; // so long without a slow statement ends the patience

// Connections may rest for as long as no row comes, and no default may cut a result short. MariaDB
// would turn a long list of ids into a join, which scans rows of open transactions and waits.
std::string relay_settings(bool is_mariadb, std::chrono::seconds timeout) {
    return fmt::format("{}, net_write_timeout = {}, sql_select_limit = 18446744073709551615, "
                       "sql_big_selects = 1, sql_safe_updates = 0, ",
                       MysqlConnection::allow_idle_time, timeout.count()) +
           (is_mariadb
                ? fmt::format("max_statement_time = {}, in_predicate_conversion_threshold = 0",
                              timeout.count())
                : fmt::format("max_execution_time = {}, range_optimizer_max_mem_size = 0, "
                              "information_schema_stats_expiry = 0",
                              timeout.count() * 1000));
}

std::unexpected<DatabaseError> failure_of(const mysql::SqlError& error) {
    return std::unexpected(
        DatabaseError{.connection_lost = error.is_lost || error.code == mysql::code::read_only,
                      .detail = error.message});
}

} // namespace

std::int64_t integer(const std::optional<std::string>& cell) {
    std::int64_t number = 0;
    if (cell) {
        std::from_chars(cell->data(), cell->data() + cell->size(), number);
    }
    return number;
}

void LeaseServer::set(std::string server) {
    const std::lock_guard lock(mutex_);
    server_ = std::move(server);
}

std::string LeaseServer::objection_to(const std::string& server) const {
    const std::lock_guard lock(mutex_);
    if (server_.empty() || server == server_) {
        return {};
    }
    return fmt::format("this connection has reached {}, but the leases are on {}: only one server "
                       "may take writes",
                       server, server_);
}

std::expected<void, mysql::SqlError> MysqlConnection::identify(mysql::Session& session) {
    const auto answers =
        session.ask({{"SELECT VERSION() LIKE '%MariaDB%', @@log_bin, CONCAT('server ', "
                      "@@server_id, ' at ', @@hostname, ':', @@port) LIMIT 1"}});
    if (!answers) {
        return std::unexpected(answers.error());
    }
    const Cells& facts = answers->front().rows.at(0);
    is_mariadb_ = facts[0] == "1";
    has_binary_log_ = facts[1] == "1";
    server_ = facts[2].value_or("");
    if (std::string why = leases_ != nullptr ? leases_->objection_to(server_) : ""; !why.empty()) {
        return std::unexpected(mysql::SqlError{.message = std::move(why), .is_lost = true});
    }
    return {};
}

OrError<MysqlConnection> MysqlConnection::open(const Options::Database& options,
                                               const LeaseServer* leases, int patience) {
    const auto timeout = std::chrono::ceil<std::chrono::seconds>(options.timeout);
    MysqlConnection connection;
    connection.leases_ = leases;
    // The server's own time-outs come first, because their errors name the cause.
    auto session =
        mysql::Session::open({.url = options.conninfo,
                              .password_file = options.password_file,
                              .connect_timeout = timeout,
                              .lock_timeout = timeout,
                              .answer_timeout = timeout * patience + std::chrono::seconds(1)},
                             [&](mysql::Session& one) { return connection.identify(one); });
    if (!session) {
        return failure_of(session.error());
    }
    connection.session_ = std::move(*session);
    connection.timeout_ = timeout;
    connection.patience_ = patience;
    connection.settings_ = relay_settings(connection.is_mariadb_, timeout * patience);
    if (const auto set = connection.run({connection.settings_}); !set) {
        return std::unexpected(set.error());
    }
    return connection;
}

int MysqlConnection::next_patience() const noexcept {
    return has_timed_out_ ? std::min(patience_ * 4, most_patience) : 1;
}

// The client library cannot change the time limit of an open connection.
void MysqlConnection::end_patience(const Options::Database& options) {
    const auto now = std::chrono::steady_clock::now();
    if (patience_ == 1 || now < last_slow_ + quick_timeouts * timeout_) {
        return;
    }
    last_slow_ = now;
    // If the old connection still answers, the server has not restarted.
    if (auto next = open(options, leases_); next && next->server_ == server_ && run({"DO 0"})) {
        *this = std::move(*next);
    }
}

std::string MysqlConnection::limit_idle_time() const {
    return fmt::format("SET wait_timeout = {}", timeout_.count());
}

OrError<Results> MysqlConnection::run(std::vector<std::string> statements) {
    if (std::string why = leases_ != nullptr ? leases_->objection_to(server_) : ""; !why.empty()) {
        return std::unexpected(DatabaseError{.connection_lost = true, .detail = std::move(why)});
    }
    mysql::Queries queries;
    for (std::string& statement : statements) {
        queries.push_back({std::move(statement)});
    }
    const auto began = std::chrono::steady_clock::now();
    auto answers = session_->ask(queries);
    const auto took = std::chrono::steady_clock::now() - began;
    has_timed_out_ = took + took / 10 >= timeout_ * patience_; // the server's clock may be faster
    if (2 * took >= timeout_) {
        last_slow_ = began + took;
    }
    if (!answers) {
        return failure_of(answers.error());
    }
    return std::move(*answers);
}

OrError<std::vector<Cells>> MysqlConnection::select(std::string statement) {
    return run({std::move(statement)}).transform([](Results results) {
        return std::move(results.front().rows);
    });
}

OrError<unsigned> MysqlConnection::error_of(std::string statement) {
    const auto answers = session_->ask({{std::move(statement)}});
    if (answers) {
        return 0;
    }
    // The error has reset the session.
    return run({settings_}).transform([&](const Results&) { return answers.error().code; });
}

} // namespace concordat::relay
