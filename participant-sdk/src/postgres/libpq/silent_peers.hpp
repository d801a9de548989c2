#pragma once

// How soon each end of a connection to a database gives up the other.
//
// A machine that loses power closes no connection. Linux then repeats an unacknowledged packet for
// 15 minutes, and probes an idle connection only after two hours. A peer that is only busy still
// acknowledges packets, so a short limit ends no slow statement and no slow handler. But the limit
// also counts while the peer's buffer is full, even if the peer works through it steadily. So
// neither end may have that limit while it sends more than the other reads at once. Keepalives have
// no such drawback, but TCP sends them only when all data has been acknowledged.

#include <chrono>
#include <cstddef>

namespace concordat::postgres {

/// A client gives up a server that has acknowledged nothing for this long. That leaves time for TCP
/// to send a packet five more times.
inline constexpr std::chrono::seconds silence_limit{8};

/// A client sends at most this much behind a statement that may still be running. Linux's default
/// receive window holds twice as much.
inline constexpr std::size_t most_bytes_ahead = 32'768;

/// Rows of name and value: the settings by which the server gives up this session's client after
/// ten seconds, and so frees its locks. It omits those that have a value from any source, and all
/// of them if the client is on the server's machine.
inline constexpr const char* sql_missing_tcp_limits =
    "SELECT name, value FROM (VALUES ('tcp_keepalives_idle', '5'), "
    "('tcp_keepalives_interval', '2'), ('tcp_keepalives_count', '3'), "
    "('tcp_user_timeout', '10000')) AS wanted (name, value) "
    "JOIN pg_settings USING (name) "
    "WHERE source = 'default' AND inet_client_addr() <> inet_server_addr()";

} // namespace concordat::postgres
