#pragma once

// How soon each end of a connection to a database gives up the other.
//
// A machine that loses power closes no connection. Linux then repeats an unacknowledged packet for
// 15 minutes, and probes an idle connection only after two hours. A peer that is only busy still
// acknowledges packets, so a short limit ends no slow statement and no slow handler. But the limit
// also counts while the peer's buffer is full, because it has stopped reading a large message.

#include <chrono>

namespace concordat::postgres {

/// A client gives up a server that has acknowledged nothing for this long. That leaves time for TCP
/// to send a packet five more times.
inline constexpr std::chrono::seconds silence_limit{8};

/// Rows of name and value: the settings by which the server gives up this session's client after
/// ten seconds, and so frees its locks. It omits those that have a value from any source, and all
/// of them if the client is on the server's machine.
inline constexpr const char* sql_missing_tcp_limits =
    "SELECT name, value FROM (VALUES ('tcp_keepalives_idle', '5'), "
    "('tcp_keepalives_interval', '2'), ('tcp_user_timeout', '10000')) AS wanted (name, value) "
    "JOIN pg_settings USING (name) "
    "WHERE source = 'default' AND inet_client_addr() <> inet_server_addr()";

} // namespace concordat::postgres
