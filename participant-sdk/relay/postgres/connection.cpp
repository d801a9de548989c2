#include "participant-sdk/relay/postgres/connection.hpp"

#include "participant-sdk/src/postgres/libpq/shared_sessions.hpp"

#include <arpa/inet.h>
#include <endian.h>
#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

namespace concordat::relay {
namespace {

// From the server's catalogue; fixed for built-in types.
constexpr Oid oid_bytea = 17;
constexpr Oid oid_int8 = 20;
constexpr Oid oid_int2 = 21;
constexpr Oid oid_int4 = 23;
constexpr Oid oid_text = 25;
constexpr Oid oid_int2_array = 1005;
constexpr Oid oid_int8_array = 1016;
constexpr Oid oid_text_array = 1009;
constexpr Oid oid_uuid = 2950;
constexpr Oid oid_uuid_array = 2951;
constexpr Oid oid_xid8 = 5069;
constexpr Oid oid_xid8_array = 271;

// Some connections have nothing to do for as long as no row comes. PostgreSQL 13 has no such
// setting.
constexpr const char* sql_may_rest = "SELECT set_config(name, '0', false) FROM pg_settings "
                                     "WHERE name = 'idle_session_timeout' AND setting <> '0'";

template <typename Integer>
void append_big_endian(std::string& out, Integer value) {
    for (int shift = static_cast<int>(sizeof(Integer)) * 8 - 8; shift >= 0; shift -= 8) {
        out.push_back(static_cast<char>(static_cast<std::uint64_t>(value) >> shift));
    }
}

// The header of a one-dimensional array without NULLs in the binary format.
std::string array_header(std::size_t size, Oid element) {
    std::string out;
    append_big_endian(out, static_cast<std::int32_t>(size == 0 ? 0 : 1));
    append_big_endian(out, std::int32_t{0});
    append_big_endian(out, static_cast<std::uint32_t>(element));
    if (size != 0) {
        append_big_endian(out, static_cast<std::int32_t>(size));
        append_big_endian(out, std::int32_t{1});
    }
    return out;
}

template <typename Integer>
std::string integer_array(std::span<const Integer> values, Oid element) {
    std::string out = array_header(values.size(), element);
    out.reserve(out.size() + values.size() * (4 + sizeof(Integer)));
    for (const Integer value : values) {
        append_big_endian(out, static_cast<std::int32_t>(sizeof(Integer)));
        append_big_endian(out, value);
    }
    return out;
}

std::string one_line(const char* message) {
    std::string line = message == nullptr ? "" : message;
    while (!line.empty() && (line.back() == '\n' || line.back() == ' ')) {
        line.pop_back();
    }
    std::ranges::replace(line, '\n', ' ');
    return line;
}

} // namespace

std::int16_t Result::int16(int row, int column) const noexcept {
    std::uint16_t raw = 0;
    std::memcpy(&raw, PQgetvalue(result_.get(), row, column), sizeof raw);
    return static_cast<std::int16_t>(be16toh(raw));
}

std::int32_t Result::int32(int row, int column) const noexcept {
    std::uint32_t raw = 0;
    std::memcpy(&raw, PQgetvalue(result_.get(), row, column), sizeof raw);
    return static_cast<std::int32_t>(be32toh(raw));
}

std::int64_t Result::int64(int row, int column) const noexcept {
    std::uint64_t raw = 0;
    std::memcpy(&raw, PQgetvalue(result_.get(), row, column), sizeof raw);
    return static_cast<std::int64_t>(be64toh(raw));
}

bool Result::boolean(int row, int column) const noexcept {
    return *PQgetvalue(result_.get(), row, column) != 0;
}

std::int64_t Result::affected_rows() const noexcept {
    const char* text = PQcmdTuples(result_.get());
    return *text == '\0' ? 0 : std::strtoll(text, nullptr, 10);
}

void Parameters::add(Oid type, std::string value) {
    types_.push_back(type);
    values_.emplace_back(std::move(value));
}

Parameters& Parameters::int16(std::int16_t value) {
    std::string out;
    append_big_endian(out, value);
    add(oid_int2, std::move(out));
    return *this;
}

Parameters& Parameters::int32(std::int32_t value) {
    std::string out;
    append_big_endian(out, value);
    add(oid_int4, std::move(out));
    return *this;
}

Parameters& Parameters::int64(std::int64_t value) {
    std::string out;
    append_big_endian(out, value);
    add(oid_int8, std::move(out));
    return *this;
}

Parameters& Parameters::text(std::string_view value) {
    add(oid_text, std::string(value));
    return *this;
}

Parameters& Parameters::bytes(std::optional<std::string_view> value) {
    types_.push_back(oid_bytea);
    values_.push_back(value ? std::optional<std::string>(*value) : std::nullopt);
    return *this;
}

Parameters& Parameters::int16_array(std::span<const std::int16_t> values) {
    add(oid_int2_array, integer_array(values, oid_int2));
    return *this;
}

Parameters& Parameters::int64_array(std::span<const std::int64_t> values) {
    add(oid_int8_array, integer_array(values, oid_int8));
    return *this;
}

Parameters& Parameters::xid8_array(std::span<const std::uint64_t> values) {
    add(oid_xid8_array, integer_array(values, oid_xid8));
    return *this;
}

Parameters& Parameters::uuid_array(std::span<const Uuid> values) {
    std::string out = array_header(values.size(), oid_uuid);
    for (const Uuid& value : values) {
        append_big_endian(out, static_cast<std::int32_t>(value.size()));
        out.append(value.data(), value.size());
    }
    add(oid_uuid_array, std::move(out));
    return *this;
}

Parameters& Parameters::text_array(std::span<const std::string> values) {
    std::string out = array_header(values.size(), oid_text);
    for (const std::string& value : values) {
        append_big_endian(out, static_cast<std::int32_t>(value.size()));
        out += value;
    }
    add(oid_text_array, std::move(out));
    return *this;
}

OrError<Connection> Connection::open(const postgres::Server& server,
                                     std::chrono::milliseconds timeout,
                                     std::span<const std::string> settings) {
    // libpq reads a whole second at least; 2 is its own minimum.
    const auto seconds = std::max<std::int64_t>(2, (timeout.count() + 999) / 1000);
    const auto conninfo = postgres::connection_string(
        server, timeout,
        {{"application_name", "concordat-relay"}, {"connect_timeout", std::to_string(seconds)}});
    if (!conninfo) {
        return std::unexpected(DatabaseError{.connection_lost = true, .detail = conninfo.error()});
    }
    Connection connection(postgres::connect_to(*conninfo));
    if (PQstatus(connection.connection_.get()) != CONNECTION_OK) {
        return std::unexpected(DatabaseError{
            .connection_lost = true,
            .detail = one_line(postgres::why_not_connected(connection.connection_.get()).c_str())});
    }
    if (postgres::shares_sessions(connection.connection_.get(), *conninfo)) {
        return std::unexpected(
            DatabaseError{.connection_lost = true, .detail = postgres::sessions_are_shared});
    }
    std::vector<std::string> commands{sql_may_rest};
    for (const std::string& setting : settings) {
        commands.push_back("SET " + setting);
    }
    commands.emplace_back(postgres::sql_takes_no_writes);
    for (const std::string& command : commands) {
        const std::unique_ptr<PGresult, void (*)(PGresult*)> result(
            PQexec(connection.connection_.get(), command.c_str()), PQclear);
        const auto status = PQresultStatus(result.get());
        if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK) {
            return std::unexpected(connection.error(result.get()));
        }
        if (command == postgres::sql_takes_no_writes &&
            std::string_view(PQgetvalue(result.get(), 0, 0)) == "on") {
            return std::unexpected(
                DatabaseError{.connection_lost = true, .detail = postgres::takes_no_writes});
        }
    }
    // Notices (a repeated LISTEN, say) are not for the operator's log.
    PQsetNoticeReceiver(connection.connection_.get(), [](void*, const PGresult*) {}, nullptr);
    if (PQsetnonblocking(connection.connection_.get(), 1) != 0) {
        return std::unexpected(connection.error(nullptr));
    }
    connection.timeout_ = timeout;
    return connection;
}

DatabaseError Connection::error(const PGresult* result) const {
    const bool lost = PQstatus(connection_.get()) != CONNECTION_OK;
    if (result == nullptr) {
        return {.connection_lost = lost, .detail = one_line(PQerrorMessage(connection_.get()))};
    }
    const char* const field = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    const std::string_view state = field != nullptr ? field : "";
    // 57P01..57P05: the server closes the connection. 25006: it takes no writes, and the next
    // connection may find the one that does. 08…: said by a pooler that has lost the server. 26000,
    // 42P05: it has gone on with another session, where our statements are not prepared.
    const bool is_over = state.starts_with("57P0") || state == "25006" || state.starts_with("08") ||
                         state == "26000" || state == "42P05";
    return {.connection_lost = lost || is_over, .detail = one_line(PQresultErrorMessage(result))};
}

OrError<> Connection::send(const char* sql, const Parameters& parameters) {
    const auto found = std::ranges::find(prepared_, sql);
    const auto number = found - prepared_.begin();
    if (found != prepared_.end()) {
        return run(number, parameters);
    }
    if (PQsendPrepare(connection_.get(), fmt::format("s{}", number).c_str(), sql,
                      static_cast<int>(parameters.types_.size()), parameters.types_.data()) != 1) {
        return std::unexpected(error(nullptr));
    }
    waits_.emplace(sql, parameters);
    mark_sent();
    return {};
}

OrError<> Connection::run(std::ptrdiff_t number, const Parameters& parameters) {
    std::vector<const char*> values;
    std::vector<int> lengths;
    for (const auto& value : parameters.values_) {
        values.push_back(value ? value->data() : nullptr);
        lengths.push_back(value ? static_cast<int>(value->size()) : 0);
    }
    const std::vector<int> formats(values.size(), 1);
    if (PQsendQueryPrepared(connection_.get(), fmt::format("s{}", number).c_str(),
                            static_cast<int>(values.size()), values.data(), lengths.data(),
                            formats.data(), 1) != 1) {
        return std::unexpected(error(nullptr));
    }
    mark_sent();
    return {};
}

void Connection::mark_sent() {
    busy_ = true;
    wants_write_ = PQflush(connection_.get()) == 1;
}

OrError<std::optional<Result>> Connection::advance() {
    if (wants_write_) {
        const int flushed = PQflush(connection_.get());
        if (flushed < 0) {
            return std::unexpected(error(nullptr));
        }
        wants_write_ = flushed == 1;
    }
    if (PQconsumeInput(connection_.get()) != 1) {
        return std::unexpected(error(nullptr));
    }
    while (PQisBusy(connection_.get()) == 0) {
        PGresult* next = PQgetResult(connection_.get());
        if (next != nullptr) {
            pending_.reset(next);
            continue;
        }
        busy_ = false;
        const auto waiting = std::exchange(waits_, std::nullopt);
        const auto status = PQresultStatus(pending_.get());
        if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK) {
            DatabaseError failure = error(pending_.get());
            pending_.reset();
            return std::unexpected(std::move(failure));
        }
        if (!waiting) {
            return std::optional<Result>(Result(pending_.release()));
        }
        pending_.reset();
        prepared_.push_back(waiting->first);
        if (const auto sent = run(std::ssize(prepared_) - 1, waiting->second); !sent) {
            return std::unexpected(sent.error());
        }
    }
    return std::optional<Result>{};
}

OrError<Result> Connection::execute(const char* sql, const Parameters& parameters) {
    if (const auto sent = send(sql, parameters); !sent) {
        return std::unexpected(sent.error());
    }
    const auto deadline = std::chrono::steady_clock::now() + timeout_;
    for (;;) {
        auto advanced = advance();
        if (!advanced) {
            return std::unexpected(advanced.error());
        }
        if (advanced->has_value()) {
            return std::move(**advanced);
        }
        pollfd wait{.fd = socket(),
                    .events = static_cast<short>(POLLIN | (wants_write_ ? POLLOUT : 0)),
                    .revents = 0};
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(
            deadline - std::chrono::steady_clock::now());
        if (left.count() <= 0) {
            return std::unexpected(
                DatabaseError{.connection_lost = true, .detail = "the statement timed out"});
        }
        ::poll(&wait, 1, static_cast<int>(left.count()));
    }
}

OrError<bool> Connection::take_notifications() {
    if (PQconsumeInput(connection_.get()) != 1) {
        return std::unexpected(error(nullptr));
    }
    bool any = false;
    while (PGnotify* notification = PQnotifies(connection_.get())) {
        PQfreemem(notification);
        any = true;
    }
    return any;
}

} // namespace concordat::relay
