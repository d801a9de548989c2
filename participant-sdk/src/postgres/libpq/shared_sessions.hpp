#pragma once

// Finds out whether a pooler before the database gives one session to several clients, as PgBouncer
// does in the modes "transaction" and "statement".
//
// Why before anything else is said to the server: a setting would stay in the sessions of others,
// synchronous_commit = off among them.
//
// Threading: any thread.

#include <libpq-fe.h>
#include <poll.h>

#include <array>
#include <charconv>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <random>
#include <string>

namespace concordat::postgres {

inline constexpr const char* sessions_are_shared =
    "a pooler before the database gives one session to several clients: it must pool whole "
    "sessions (PgBouncer: pool_mode = session), or be left out by a direct connection";

/// The process that serves this connection now; 0 when it does not say so within a second.
[[nodiscard]] inline int serving_process(PGconn* connection) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(1);
    int process = 0;
    if (PQsendQuery(connection, "SELECT pg_backend_pid()") == 0) {
        return 0;
    }
    for (;;) {
        while (PQisBusy(connection) != 0) {
            const auto left = std::chrono::ceil<std::chrono::milliseconds>(
                deadline - std::chrono::steady_clock::now());
            pollfd socket{.fd = PQsocket(connection), .events = POLLIN, .revents = 0};
            if (left.count() <= 0 || ::poll(&socket, 1, static_cast<int>(left.count())) == 0 ||
                PQconsumeInput(connection) == 0) {
                return 0;
            }
        }
        const std::unique_ptr<PGresult, decltype(&PQclear)> result(PQgetResult(connection),
                                                                   &PQclear);
        if (result == nullptr) {
            return process;
        }
        if (PQresultStatus(result.get()) == PGRES_TUPLES_OK) {
            const char* const text = PQgetvalue(result.get(), 0, 0);
            std::from_chars(text, text + PQgetlength(result.get(), 0, 0), process);
        }
    }
}

/// A server names its process when it takes a connection, and a pooler makes that up. True when
/// there is no pooler, and when the connection does not answer.
[[nodiscard]] inline bool is_direct(PGconn* connection) {
    const int process = serving_process(connection);
    return process == 0 || process == PQbackendPID(connection);
}

/// `conninfo` as for PQconnectdb(). Nothing when the server is away, and when there is no room for
/// two connections.
[[nodiscard]] inline std::optional<bool> shares_sessions(const std::string& conninfo) {
    using Handle = std::unique_ptr<PGconn, decltype(&PQfinish)>;
    const Handle one(PQconnectdb(conninfo.c_str()), &PQfinish);
    const int first = serving_process(one.get());
    if (first == 0 || first == PQbackendPID(one.get())) {
        return first == 0 ? std::nullopt : std::optional(false);
    }
    const Handle other(PQconnectdb(conninfo.c_str()), &PQfinish);
    const std::array handles{one.get(), other.get()};
    std::array processes{first, serving_process(other.get())};
    // While nobody else uses the pooler the two meet at once. Else they are moved about: in turn,
    // if others ask in turn as well, and then the same two would always have the same.
    constexpr int attempts = 40;
    std::random_device random;
    for (int attempt = 0; attempt < attempts; ++attempt) {
        if (processes[0] == 0 || processes[1] == 0) {
            return std::nullopt;
        }
        const std::size_t which = random() % 2;
        const int process = serving_process(handles[which]);
        if (process != 0 && (process != processes[which] || processes[0] == processes[1])) {
            return true;
        }
        processes[which] = process;
    }
    return false;
}

/// The same for the server of a connection that is there. Doubt counts as no.
[[nodiscard]] inline bool shares_sessions(PGconn* connection, const std::string& conninfo) {
    return !is_direct(connection) && shares_sessions(conninfo) == true;
}

} // namespace concordat::postgres
