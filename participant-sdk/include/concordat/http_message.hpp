#pragma once

// HTTP messages as values, so that a Participant can stand behind any HTTP server.

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace concordat {

struct HttpRequest {
    std::string method{}; ///< "GET", case-sensitive
    std::string target{}; ///< path and query as they came in, undecoded
    std::vector<std::pair<std::string, std::string>> headers{};
    std::string body{};

    /// Returns a header's value, whatever the case of its name. Commas join repeated headers.
    [[nodiscard]] std::optional<std::string> header(std::string_view name) const;
};

struct HttpResponse {
    int status = 200;
    std::vector<std::pair<std::string, std::string>> headers{};
    std::string body{}; ///< JSON unless a Content-Type header says otherwise
};

/// May block; must not throw (what it throws becomes a 500 without its text). Called from several
/// threads.
using HttpHandler = std::function<HttpResponse(const HttpRequest&)>;

/// Answers one request, from any thread and at any time. Only the first call counts. If the last
/// copy is destroyed without a call, the answer is a 500.
using Respond = std::function<void(HttpResponse)>;
/// An HttpHandler that may return before it answers. The request lives only during the call.
using AsyncHttpHandler = std::function<void(const HttpRequest&, Respond)>;

} // namespace concordat
