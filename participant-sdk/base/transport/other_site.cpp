#include "participant-sdk/base/transport/other_site.hpp"

#include <algorithm>
#include <array>

namespace concordat::transport {

bool comes_from_another_site(const BrowserFields& fields) noexcept {
    if (!fields.fetch_site.empty()) {
        // "none": somebody typed the address.
        return fields.fetch_site != "same-origin" && fields.fetch_site != "none";
    }
    if (!fields.origin.empty()) {
        const std::size_t scheme_end = fields.origin.find("://");
        return scheme_end == std::string_view::npos ||
               !equals_ignoring_case(fields.origin.substr(scheme_end + 3), fields.host);
    }
    // Of an image or a link over http:// browsers say nothing but what they are.
    return fields.method == "GET" && fields.user_agent.starts_with("Mozilla/");
}

bool comes_from_another_site(const Request& request) noexcept {
    const auto field = [&request](std::string_view name) {
        return request.headers.find(name).value_or(std::string_view{});
    };
    const std::string_view fetch_site = field("Sec-Fetch-Site");
    const std::string_view origin = field("Origin");
    if (fetch_site.empty() && origin.empty() && request.method != "GET") {
        return false; // nearly all of them
    }
    return comes_from_another_site({.method = request.method,
                                    .fetch_site = fetch_site,
                                    .origin = origin,
                                    .host = field("Host"),
                                    .user_agent = field("User-Agent")});
}

std::string_view host_named_in(const Request& request) noexcept {
    const std::string_view host = request.headers.find("Host").value_or(std::string_view{});
    return host.substr(0, host.starts_with('[') ? host.find(']') + 1 : host.find(':'));
}

bool names_local_host(const Request& request) noexcept {
    std::string_view host = host_named_in(request);
    host = host.substr(0, host.find_last_not_of('.') + 1);
    const std::string_view last = host.substr(host.rfind('.') + 1);
    static constexpr std::array<std::string_view, 4> private_domains{"localhost", "local",
                                                                     "internal", "test"};
    return host.starts_with('[') || last == host ||
           last.find_first_not_of("0123456789") == std::string_view::npos ||
           std::ranges::any_of(private_domains, [last](std::string_view domain) {
               return equals_ignoring_case(last, domain);
           });
}

} // namespace concordat::transport
