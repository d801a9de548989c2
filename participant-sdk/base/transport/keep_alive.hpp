// How long a client may keep an idle connection.
//
// Why: a server closes idle connections after a time of its own. A request that crosses the close
// on the way gets no answer, and its effect is unknown.
//
// Threading: pure functions. Source: RFC 2068 §19.7.1.1, draft-thomson-hybi-http-timeout.
#pragma once

#include <chrono>
#include <string_view>

namespace concordat::transport::detail {

// `field` is the value of Keep-Alive: "timeout=5, max=100". The result is at most `longest`, and
// ends early enough for a request to reach the server before the server's time-out.
[[nodiscard]] std::chrono::milliseconds idle_time(std::string_view field,
                                                  std::chrono::milliseconds longest) noexcept;

} // namespace concordat::transport::detail
