#include "participant-sdk/src/participant/call_headers.hpp"

#include "participant-sdk/base/transport/message.hpp"
#include "participant-sdk/base/wire/database_ids.hpp"

#include <concordat/call_headers.hpp>

#include <algorithm>
#include <array>

namespace concordat {
namespace {

thread_local const participant::CallHeaders* headers_of_this_thread = nullptr;

} // namespace

participant::CallHeaders participant::own_headers_of(const HttpRequest& request) {
    constexpr std::array<std::string_view, 8> usual{
        "Host",           "Content-Length",    "Content-Type",       "Authorization",
        "Concordat-Work", "Concordat-Results", "Concordat-Database", wire::secret_header};
    CallHeaders own;
    std::ranges::copy_if(request.headers, std::back_inserter(own), [&usual](const auto& header) {
        return std::ranges::none_of(usual, [&header](std::string_view name) {
            return transport::equals_ignoring_case(header.first, name);
        });
    });
    return own;
}

participant::CallScope::CallScope(const CallHeaders& headers) noexcept {
    headers_of_this_thread = &headers;
}

participant::CallScope::~CallScope() {
    headers_of_this_thread = nullptr;
}

std::optional<std::string> call_header(std::string_view name) {
    if (headers_of_this_thread != nullptr) {
        for (const auto& [known, value] : *headers_of_this_thread) {
            if (transport::equals_ignoring_case(known, name)) {
                return value;
            }
        }
    }
    return std::nullopt;
}

} // namespace concordat
