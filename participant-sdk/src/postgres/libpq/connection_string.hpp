#pragma once

// What a connection string leaves open, filled in; and what tells a server that takes no writes.
//
// Passwords change while services run: one that comes from a file is read for each connection.
//
// After a switchover an address, one of several hosts, or a session may be with a standby. Where
// several hosts are named libpq is told to look for the writable one. With a single host there is
// nothing to choose, and a pooler between may repeat what the server said of itself long ago: there
// the session itself is asked, with sql_takes_no_writes.
//
// Threading: any thread.

#include "participant-sdk/base/wire/passwords.hpp"
#include "participant-sdk/base/wire/text_file.hpp"
#include "participant-sdk/src/postgres/libpq/host_order.hpp"
#include "participant-sdk/src/postgres/libpq/silent_peers.hpp"
#include "participant-sdk/src/postgres/libpq/unreadable_string.hpp"

#include <libpq-fe.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <expected>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace concordat::postgres {

/// One row with one cell, "on" or "off". Outside a transaction.
inline constexpr const char* sql_takes_no_writes = "SHOW transaction_read_only";
inline constexpr const char* takes_no_writes =
    "the database takes no writes: a standby, or a primary that is set to read-only";

/// What libpq makes of `conninfo`, service files and the environment together.
[[nodiscard]] inline Keywords effective_options(const std::string& conninfo) {
    // The last value is none, which libpq finds when it has read everything else, and before it
    // speaks to a server.
    const std::array keywords{"dbname", "sslmode", static_cast<const char*>(nullptr)};
    const std::array values{conninfo.c_str(), "unconnected", static_cast<const char*>(nullptr)};
    const std::unique_ptr<PGconn, decltype(&PQfinish)> unconnected(
        PQconnectStartParams(keywords.data(), values.data(), 1), &PQfinish);
    const ConnectionOptions options(PQconninfo(unconnected.get()), &PQconninfoFree);
    Keywords found;
    for (const PQconninfoOption* option = options.get();
         option != nullptr && option->keyword != nullptr; ++option) {
        found[option->keyword] = option->val != nullptr ? option->val : "";
    }
    return found;
}

/// Whether libpq would look for any server among several hosts.
[[nodiscard]] inline bool takes_any_of_several_hosts(const std::string& conninfo) {
    Keywords options = effective_options(conninfo);
    const std::string& wanted = options["target_session_attrs"];
    return (wanted.empty() || wanted == "any") &&
           (options["host"].contains(',') || options["hostaddr"].contains(','));
}

/// `conninfo`, a libpq connection string or URL, with `defaults` for the keywords that it does not
/// name, and with `values` whatever it names. One that libpq cannot read comes back as it is.
[[nodiscard]] inline std::string with_defaults(const std::string& conninfo, Keywords defaults = {},
                                               Keywords values = {}) {
    const ConnectionOptions options(PQconninfoParse(conninfo.c_str(), nullptr), &PQconninfoFree);
    if (options == nullptr) {
        return conninfo;
    }
    for (const PQconninfoOption* option = options.get(); option->keyword != nullptr; ++option) {
        if (option->val != nullptr) {
            values.emplace(option->keyword, option->val);
        }
    }
    if (takes_any_of_several_hosts(conninfo)) {
        defaults.emplace("target_session_attrs", "read-write");
    }
    values.merge(defaults);
    std::string text;
    for (const auto& [keyword, value] : values) {
        text += keyword + "='";
        for (const char c : value) {
            if (c == '\'' || c == '\\') {
                text += '\\';
            }
            text += c;
        }
        text += "' ";
    }
    return text;
}

struct Server {
    std::string conninfo;      ///< libpq connection string or URL
    std::string password_file; ///< its first line is the password; empty: `conninfo` says it
};

/// What to connect with now: with_defaults(), the password, the hosts in the order of HostOrder,
/// and what notices within `patience` that the server has vanished. An error names the file that
/// cannot be read, or says what is wrong with `conninfo` without quoting it.
[[nodiscard]] inline std::expected<std::string, std::string>
connection_string(const Server& server, std::chrono::milliseconds patience = silence_limit,
                  Keywords defaults = {}) {
    if (const std::string why = postgres::why_unreadable(server.conninfo); !why.empty()) {
        return std::unexpected("the connection string " + why);
    }
    const auto seconds = [&](int share) {
        const auto part = std::chrono::ceil<std::chrono::seconds>(patience / share);
        return std::to_string(std::max<std::int64_t>(1, part.count()));
    };
    defaults.merge(Keywords{
        {"keepalives", "1"},
        {"keepalives_idle", seconds(2)},
        {"keepalives_interval", seconds(4)},
        {"tcp_user_timeout", std::to_string(patience.count())},
    });
    const std::string conninfo = with_defaults(server.conninfo, std::move(defaults));
    Keywords values = HostOrder::of_process().reorder(effective_options(conninfo));
    if (!server.password_file.empty()) {
        auto password = wire::read_first_line(server.password_file);
        if (!password) {
            return password;
        }
        values["password"] = *password;
    }
    return with_defaults(conninfo, {}, std::move(values));
}

/// As PQconnectdb(). After a success, connection_string() puts that host first.
[[nodiscard]] inline PGconn* connect_to(const std::string& conninfo) {
    PGconn* const connection = PQconnectdb(conninfo.c_str());
    if (PQstatus(connection) == CONNECTION_OK) {
        HostOrder::of_process().note(PQhost(connection), PQport(connection));
    }
    return connection;
}

/// For people: what libpq says of a connection that it could not open.
[[nodiscard]] inline std::string why_not_connected(PGconn* connection) {
    std::string why = PQerrorMessage(connection);
    why.erase(why.find_last_not_of('\n') + 1);
    return wire::without_passwords(std::move(why));
}

} // namespace concordat::postgres
