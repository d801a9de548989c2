#pragma once

// What concordat::call_header() reads.

#include <concordat/http_message.hpp>

namespace concordat::participant {

using CallHeaders = decltype(HttpRequest::headers);

/// Without those that every call has, and without credentials.
[[nodiscard]] CallHeaders own_headers_of(const HttpRequest& request);

/// For as long as it lives, this thread works on a call with these headers.
class CallScope {
public:
    explicit CallScope(const CallHeaders& headers) noexcept;
    ~CallScope();
    CallScope(const CallScope&) = delete;
    CallScope& operator=(const CallScope&) = delete;
};

} // namespace concordat::participant
