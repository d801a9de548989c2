#include "participant-sdk/src/mysql/session.hpp"

#include "participant-sdk/base/wire/text_file.hpp"
#include "participant-sdk/src/mysql/address.hpp"

#include <dlfcn.h>
#include <errmsg.h>
#include <fmt/format.h>
#include <mysql.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <map>
#include <mutex>
#include <utility>

namespace concordat::mysql {
namespace {

constexpr std::size_t most_result_bytes = 64UL << 20;
constexpr std::string_view separator = "\n;"; // the line feed ends a comment
constexpr unsigned not_ready_for_queries = 1047;
constexpr const char* has_no_quorum =
    "the server is a Galera node without a quorum, so it takes no writes";
constexpr unsigned long first_version_with_safe_xa = 8'00'30;

std::string why_server_has_no_xa(MYSQL* handle) {
    const std::string_view version = mysql_get_server_info(handle);
    if (version.contains("MariaDB")) {
        return "the server is MariaDB, whose XA loses commits and stops replicas: use "
               "MysqlReservationResource";
    }
    if (mysql_get_server_version(handle) < first_version_with_safe_xa) {
        return fmt::format("XA survives crashes only from MySQL 8.0.30 on, and the server is {}: "
                           "upgrade it, or use MysqlReservationResource",
                           version);
    }
    return {};
}

void set_tls(MYSQL* handle, const Address& address) {
    // Versions of the library differ in their default, so both cases are set.
    const my_bool is_on = address.uses_tls ? 1 : 0;
    mysql_options(handle, MYSQL_OPT_SSL_ENFORCE, &is_on);
    // Only a fingerprint can replace this check. Without both, the library logs in to a server
    // that offers no TLS, and its version 3.4 ignores the authority.
    const my_bool checks_name = address.uses_tls && !address.has_fingerprint() ? 1 : 0;
    mysql_options(handle, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &checks_name);
    const auto set_text = [&](mysql_option option, const std::string& text) {
        if (address.uses_tls && !text.empty()) {
            mysql_options(handle, option, text.c_str());
        }
    };
    set_text(MARIADB_OPT_TLS_PEER_FP, address.fingerprint);
    set_text(MARIADB_OPT_TLS_PEER_FP_LIST, address.fingerprint_file);
    const TlsFiles& files = address.tls;
    set_text(MYSQL_OPT_SSL_CA, files.ca_file);
    set_text(MYSQL_OPT_SSL_CERT, files.certificate_file);
    set_text(MYSQL_OPT_SSL_KEY, files.key_file.empty() ? files.certificate_file : files.key_file);
}

/// Returns the folder of login plug-ins beside the client library, or an empty text. The library
/// knows only the folder of its build, which is wrong in an archive that is unpacked anywhere.
std::string plugins_beside_library() {
    Dl_info library{};
    if (std::getenv("MARIADB_PLUGIN_DIR") != nullptr ||
        ::dladdr(mysql_get_client_info(), &library) == 0) {
        return {};
    }
    const std::string_view file = library.dli_fname;
    if (!file.starts_with('/')) {
        return {}; // never load code relative to the working directory
    }
    const std::string folder =
        fmt::format("{}/libmariadb3/plugin", file.substr(0, file.rfind('/')));
    return ::access(folder.c_str(), X_OK) == 0 ? folder : "";
}

/// What to add to the message of a failed connection.
std::string_view tls_advice(unsigned error, const Address& address) {
    constexpr unsigned tls_required = 3159;
    if (error == CR_SSL_CONNECTION_ERROR && address.has_fingerprint()) {
        return "; the URL's fingerprint, or a line of its fingerprint_file, must be the SHA-1 "
               "fingerprint of the server's certificate";
    }
    if (error == CR_SSL_CONNECTION_ERROR) {
        return "; the URL's ca=FILE names the authority of a certificate with the server's name, "
               "fingerprint=SHA1 accepts one that the server has generated, and tls=off connects "
               "without TLS";
    }
    return error == tls_required ? " Add ca=FILE or fingerprint=SHA1 to the URL" : "";
}

void set_seconds(MYSQL* handle, mysql_option option, std::chrono::seconds time) {
    constexpr std::chrono::seconds longest = std::chrono::days(1);
    const auto seconds = static_cast<unsigned>(std::min(time, longest).count());
    if (time.count() > 0) {
        mysql_options(handle, option, &seconds);
    }
}

// The time-out of an answer must allow for slow statements. But a server that is only busy still
// acknowledges packets, so TCP can give up a vanished one much sooner.
void limit_silence(int socket) {
    const auto set = [socket](int level, int option, int value) {
        setsockopt(socket, level, option, &value, sizeof value); // a Unix socket rejects some
    };
    set(SOL_SOCKET, SO_KEEPALIVE, 1);
    set(IPPROTO_TCP, TCP_KEEPIDLE, 4);
    set(IPPROTO_TCP, TCP_KEEPINTVL, 2);
    set(IPPROTO_TCP, TCP_USER_TIMEOUT, 8000);
}

// The server's defaults must not change what a statement means, or cut a value short.
Queries settings_of(const MysqlOptions& options, const Address& address) {
    std::string variables = fmt::format(
        "SET NAMES utf8mb4, autocommit = 1, completion_type = 'NO_CHAIN', "
        "sql_mode = 'STRICT_ALL_TABLES,NO_ZERO_IN_DATE,NO_ZERO_DATE,ERROR_FOR_DIVISION_BY_ZERO,"
        "NO_ENGINE_SUBSTITUTION', innodb_lock_wait_timeout = {0}, lock_wait_timeout = {0}",
        std::max<std::int64_t>(1, options.lock_timeout.count()));
    if (!address.time_zone.empty()) {
        variables += fmt::format(", time_zone = '{}'", address.time_zone);
    }
    if (options.answer_timeout.count() > 0) {
        variables += fmt::format(", wait_timeout = {}", 2 * options.answer_timeout.count());
    }
    return {{std::move(variables)}, {"SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED"}};
}

bool has_input(MYSQL* handle) {
    pollfd socket{.fd = mysql_get_socket(handle), .events = POLLIN, .revents = 0};
    return poll(&socket, 1, 0) != 0;
}

bool is_plain_name(std::string_view name) {
    constexpr std::size_t longest = 58; // half of an XA id has 64 bytes, and ":65535" follows
    return name.size() <= longest && std::ranges::all_of(name, [](char c) {
               return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                      c == '_' || c == '-';
           });
}

/// The position of the host that each URL has last led to. Without it, a former primary would cost
/// each connection a time-out while it is frozen, and attract some when it returns writable.
class LastHosts {
public:
    std::size_t of(const std::string& url) {
        const std::lock_guard lock(mutex_);
        const auto found = hosts_.find(url);
        return found == hosts_.end() ? 0 : found->second;
    }

    void note(const std::string& url, std::size_t host) {
        constexpr std::size_t most_urls = 1000;
        const std::lock_guard lock(mutex_);
        if (hosts_.size() >= most_urls && !hosts_.contains(url)) {
            hosts_.clear();
        }
        hosts_[url] = host;
    }

private:
    std::mutex mutex_;
    std::map<std::string, std::size_t> hosts_;
};

// Threads may still connect when the program ends, so it is never destroyed.
LastHosts& last_hosts() {
    static LastHosts& only = *new LastHosts; // NOLINT(cppcoreguidelines-owning-memory)
    return only;
}

} // namespace

// The procedures have the same list, and docs/reference/contract.md states it.
bool is_lock_conflict(const SqlError& error) {
    constexpr auto conflicts = std::to_array<unsigned>({
        code::lock_timeout, code::deadlock, code::interrupted,
        1020,       // a row has changed since the snapshot
        1613, 1614, // an XA branch was rolled back after a time-out or a deadlock
        1969, 3024, // a statement has timed out, on MariaDB or on MySQL
        3572,       // NOWAIT has found a locked row
    });
    return std::ranges::find(conflicts, error.code) != conflicts.end();
}

MysqlError public_error(const SqlError& error) {
    constexpr unsigned shutdown = 1053;
    constexpr unsigned limit_of_all_users = 1203;
    constexpr unsigned limit_of_this_user = 1226;
    constexpr auto passing =
        std::to_array<unsigned>({code::too_many_connections, limit_of_all_users, limit_of_this_user,
                                 shutdown, code::read_only, CR_CONNECTION_ERROR, CR_CONN_HOST_ERROR,
                                 CR_UNKNOWN_HOST, CR_SERVER_GONE_ERROR, CR_SERVER_LOST});
    return {.code = error.code,
            .detail = error.message,
            .may_pass = error.is_lost || is_lock_conflict(error) ||
                        std::ranges::find(passing, error.code) != passing.end()};
}

std::uint64_t number_in(const std::optional<std::string>& cell) {
    std::uint64_t number = 0;
    if (cell) {
        std::from_chars(cell->data(), cell->data() + cell->size(), number);
    }
    return number;
}

std::expected<std::unique_ptr<Session>, SqlError> Session::open(const MysqlOptions& options,
                                                                const HostCheck& check) {
    const auto addresses = parse_addresses(options.url);
    if (!addresses) {
        return std::unexpected(SqlError{0, addresses.error()});
    }
    SqlError failure;
    const std::size_t first = last_hosts().of(options.url);
    for (std::size_t turn = 0; turn < addresses->size(); ++turn) {
        const std::size_t host = turn == 0 ? first : turn - (turn <= first ? 1 : 0);
        const Address& address = addresses->at(host);
        std::unique_ptr<Session> session(new Session());
        auto done = session->connect(options, address);
        if (done) {
            done = session->set_up();
        }
        if (done && check) {
            done = check(*session);
        }
        if (done) {
            if (host != first) {
                last_hosts().note(options.url, host);
            }
            return session;
        }
        if (addresses->size() == 1) {
            return std::unexpected(std::move(done.error()));
        }
        if (!public_error(failure).may_pass) { // one host that may come back is worth a retry
            failure.code = done.error().code;
        }
        failure.message += fmt::format("{}{}:{}: {}", failure.message.empty() ? "" : "; ",
                                       address.host, address.port, done.error().message);
    }
    return std::unexpected(std::move(failure));
}

Session::~Session() {
    mysql_close(handle_);
}

std::expected<void, SqlError> Session::connect(const MysqlOptions& options, Address address) {
    if (!options.password_file.empty()) {
        auto password = wire::read_first_line(options.password_file);
        if (!password) {
            return std::unexpected(SqlError{0, "the password: " + password.error()});
        }
        address.password = std::move(*password);
    }
    settings_ = settings_of(options, address);
    handle_ = mysql_init(nullptr);
    if (handle_ == nullptr) {
        return std::unexpected(SqlError{0, "the client library of MySQL cannot start"});
    }
    const bool has_socket = !address.socket.empty();
    // By default the library takes "localhost" for a socket, and lets a server read local files.
    const unsigned protocol = has_socket ? MYSQL_PROTOCOL_SOCKET : MYSQL_PROTOCOL_TCP;
    const unsigned off = 0;
    mysql_options(handle_, MYSQL_OPT_PROTOCOL, &protocol);
    mysql_options(handle_, MYSQL_OPT_LOCAL_INFILE, &off);
    mysql_options(handle_, MYSQL_SET_CHARSET_NAME, "utf8mb4");
    set_seconds(handle_, MYSQL_OPT_CONNECT_TIMEOUT, options.connect_timeout);
    set_seconds(handle_, MYSQL_OPT_READ_TIMEOUT, options.answer_timeout);
    set_seconds(handle_, MYSQL_OPT_WRITE_TIMEOUT, options.answer_timeout);
    set_tls(handle_, address);
    if (static const std::string plugins = plugins_beside_library(); !plugins.empty()) {
        mysql_options(handle_, MYSQL_PLUGIN_DIR, plugins.c_str());
    }
    // Without CLIENT_FOUND_ROWS an UPDATE that changes nothing would count as matching no row.
    if (mysql_real_connect(handle_, has_socket ? "localhost" : address.host.c_str(),
                           address.user.c_str(), address.password.c_str(), address.database.c_str(),
                           address.port, has_socket ? address.socket.c_str() : nullptr,
                           CLIENT_MULTI_STATEMENTS | CLIENT_MULTI_RESULTS | CLIENT_FOUND_ROWS) ==
        nullptr) {
        SqlError error = last_error();
        error.message += tls_advice(error.code, address);
        return std::unexpected(std::move(error));
    }
    limit_silence(mysql_get_socket(handle_));
    if (address.uses_tls && mysql_get_ssl_cipher(handle_) == nullptr) {
        return std::unexpected(SqlError{CR_SSL_CONNECTION_ERROR, "the server offers no TLS"});
    }
    return {};
}

std::expected<void, SqlError> Session::set_up() {
    why_no_xa_ = why_server_has_no_xa(handle_);
    Queries queries = settings_;
    queries.push_back({"SHOW GLOBAL VARIABLES LIKE 'wsrep_on'"});
    queries.push_back({"SHOW GLOBAL STATUS LIKE 'wsrep_ready'"});
    queries.push_back({"SELECT @@max_allowed_packet, @@read_only, DATABASE(), "
                       "LEFT(SHA2(DATABASE(), 256), 32), @@innodb_read_only LIMIT 1"});
    const auto answers = send(queries);
    if (!answers) {
        return std::unexpected(answers.error());
    }
    const auto& row = answers->back().rows.at(0);
    // Aurora's readers have only the second, which changes with a restart alone.
    if ((row[1] != "0" && row[1] != "OFF") || (row[4] != "0" && row[4] != "OFF")) {
        return std::unexpected(SqlError{code::read_only, takes_no_writes});
    }
    const auto shows = [&](std::size_t from_end, std::string_view value) {
        const auto& rows = (*answers)[answers->size() - from_end].rows;
        return !rows.empty() && rows[0][1] == value;
    };
    if (shows(3, "ON") && shows(2, "OFF")) {
        return std::unexpected(SqlError{code::read_only, has_no_quorum});
    }
    constexpr std::size_t packet_overhead = 16;
    largest_query_ = number_in(row[0]) - packet_overhead;
    const std::string name = row[2].value_or("");
    database_tag_ = is_plain_name(name) ? name : row[3].value_or("");
    return {};
}

SqlError Session::last_error() const {
    constexpr unsigned innodb_read_only = 1836;
    const unsigned number = mysql_errno(handle_);
    return {number == innodb_read_only ? code::read_only : number, mysql_error(handle_)};
}

std::expected<MysqlResult, SqlError> Session::read_result(bool keeps_rows) {
    const unsigned columns = mysql_field_count(handle_);
    if (columns == 0) {
        return MysqlResult{mysql_affected_rows(handle_), mysql_insert_id(handle_)};
    }
    const std::unique_ptr<MYSQL_RES, decltype(&mysql_free_result)> rows(mysql_use_result(handle_),
                                                                        mysql_free_result);
    if (!rows) {
        return std::unexpected(last_error());
    }
    MysqlResult result;
    std::size_t bytes = 0;
    while (char* const* const row = mysql_fetch_row(rows.get())) {
        ++result.affected_rows;
        if (!keeps_rows || bytes > most_result_bytes) {
            continue;
        }
        const unsigned long* const sizes = mysql_fetch_lengths(rows.get());
        auto& cells = result.rows.emplace_back(columns);
        for (unsigned column = 0; column < columns; ++column) {
            bytes += sizes[column] + sizeof(std::optional<std::string>);
            if (row[column] != nullptr) {
                cells[column].emplace(row[column], sizes[column]);
            }
        }
    }
    if (mysql_errno(handle_) != 0) {
        return std::unexpected(last_error());
    }
    if (bytes > most_result_bytes) {
        return std::unexpected(SqlError{0, "a result has more than 64 MiB: read it in parts"});
    }
    return result;
}

std::expected<MysqlResult, SqlError> Session::read_answer(const Query& query) {
    bool has_rows = mysql_field_count(handle_) > 0;
    auto answer = read_result(query.keeps_rows);
    // The results of a procedure end with one that has no columns.
    while ((answer || answer.error().code == 0) && query.is_call && has_rows) {
        if (mysql_next_result(handle_) != 0) {
            return std::unexpected(last_error());
        }
        has_rows = mysql_field_count(handle_) > 0;
        if (auto further = read_result(false); !further) {
            return further;
        }
    }
    return answer;
}

Answers Session::send(std::span<const Query> queries) {
    std::vector<MysqlResult> results;
    const auto fail = [&](SqlError error) {
        has_failed_ = true;
        error.at = results.size();
        const bool is_check =
            error.at < queries.size() && queries[error.at].sql == fails_if_read_only;
        // The XA statement has run, so its effect is unknown, as after a lost connection.
        is_lost_ =
            is_lost_ || (is_check && error.at > 0 && queries[error.at - 1].sql.starts_with("XA "));
        if (is_check && error.code == code::out_of_range) {
            error = {code::read_only, takes_no_writes, error.at};
        } else if (error.code == not_ready_for_queries) {
            error = {code::read_only, has_no_quorum, error.at};
        }
        return std::unexpected(std::move(error));
    };
    if (has_failed_ || is_lost_) {
        return fail({CR_SERVER_GONE_ERROR, "the connection to the database broke"});
    }
    for (const Query& query : queries) {
        if (query.sql.size() > largest_query_) {
            return fail(
                {code::packet_too_large, fmt::format("a statement of {} bytes exceeds the server's "
                                                     "max_allowed_packet: raise it, or send less",
                                                     query.sql.size())});
        }
    }
    while (results.size() < queries.size()) {
        std::string text = queries[results.size()].sql;
        std::size_t end = results.size() + 1;
        for (; end < queries.size() &&
               text.size() + separator.size() + queries[end].sql.size() <= largest_query_;
             ++end) {
            text.append(separator).append(queries[end].sql);
        }
        for (int status = mysql_real_query(handle_, text.data(), text.size());;
             status = mysql_next_result(handle_)) {
            auto result =
                status == 0 ? read_answer(queries[results.size()]) : std::unexpected(last_error());
            if (!result) {
                return fail(std::move(result.error()));
            }
            results.push_back(std::move(*result));
            if (results.size() == end) {
                break;
            }
        }
    }
    return results;
}

Answers Session::ask(const Queries& queries) {
    auto answers = send(queries);
    if (!answers) {
        SqlError& error = answers.error();
        error.is_lost = !reset();
        // After a switch-over the next connection may reach the new primary.
        is_lost_ = is_lost_ || error.code == code::read_only;
    }
    return answers;
}

void Session::post(const Query& query) {
    is_lost_ = mysql_send_query(handle_, query.sql.data(), query.sql.size()) != 0;
}

std::optional<std::expected<MysqlResult, SqlError>> Session::collect(const Query& query) {
    if (!is_lost_ && !has_input(handle_)) {
        return std::nullopt;
    }
    const bool is_read = !is_lost_ && mysql_read_query_result(handle_) == 0;
    return is_read ? read_answer(query) : std::unexpected(last_error());
}

std::expected<std::uint64_t, SqlError> Session::revision_of(const std::string& procedure,
                                                            std::uint64_t expected) {
    const auto now = std::chrono::steady_clock::now();
    if (now >= revisions_expire_ || revisions_[procedure] < expected) {
        const auto listed =
            send(Queries{{"SELECT routine_name FROM information_schema.routines WHERE "
                          "routine_schema = DATABASE() AND routine_name LIKE 'concordat%'"}});
        if (!listed) {
            return std::unexpected(listed.error());
        }
        revisions_.clear();
        for (const auto& row : listed->front().rows) {
            const std::string name = row[0].value_or("");
            const std::size_t mark = name.rfind('_');
            std::uint64_t& highest = revisions_[name.substr(0, mark)];
            highest = std::max(highest, number_in(name.substr(mark + 1)));
        }
        revisions_expire_ = now + std::chrono::seconds(30);
    }
    return revisions_[procedure];
}

bool Session::reset() {
    unsigned status = 0;
    mariadb_get_infov(handle_, MARIADB_CONNECTION_SERVER_STATUS, &status);
    // If the connection broke between two results, the library's reset would loop for ever.
    is_lost_ = is_lost_ || (status & SERVER_MORE_RESULTS_EXIST) != 0;
    if (!is_lost_ && (has_failed_ || (status & SERVER_STATUS_IN_TRANS) != 0)) {
        has_failed_ = false;
        is_lost_ = mysql_reset_connection(handle_) != 0 || !send(settings_);
    }
    return !is_lost_;
}

bool Session::was_closed() const {
    return has_input(handle_); // a server sends nothing unasked but its last words
}

} // namespace concordat::mysql
