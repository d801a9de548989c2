#include "participant-sdk/src/participant/header_value.hpp"

#include "participant-sdk/base/transport/message.hpp"

namespace concordat {

std::optional<std::string> participant::header_value(const decltype(HttpRequest::headers)& headers,
                                                     std::string_view name) {
    std::optional<std::string> all;
    for (const auto& [known, value] : headers) {
        if (transport::equals_ignoring_case(known, name)) {
            all = all ? *all + ',' + value : value;
        }
    }
    return all;
}

std::optional<std::string> HttpRequest::header(std::string_view name) const {
    return participant::header_value(headers, name);
}

} // namespace concordat
