#include "participant-sdk/base/daemon/trace_choice.hpp"

#include <algorithm>
#include <charconv>
#include <memory>

namespace concordat::daemon {
namespace {

/// Without regard to case, as the specification has it.
bool says(std::string_view value, std::string_view word) {
    return std::ranges::equal(value, word, [](char c, char wanted) {
        return (c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c) == wanted;
    });
}

std::string url_below(std::string_view base) {
    constexpr std::string_view path = "/v1/traces";
    const std::size_t last = base.find_last_not_of('/');
    base = base.substr(0, last == std::string_view::npos ? 0 : last + 1);
    return std::string(base).append(base.ends_with(path) ? "" : path);
}

/// "traceidratio" has its share in a second variable; what cannot be read counts as 1.
double share_of(std::string_view sampler, std::string_view argument) {
    if (sampler.ends_with("always_off")) {
        return 0;
    }
    double share = 1;
    if (sampler.ends_with("traceidratio")) {
        const char* const end = std::to_address(argument.end());
        const auto [rest, error] = std::from_chars(std::to_address(argument.begin()), end, share);
        share = error == std::errc{} && rest == end && share >= 0 && share <= 1 ? share : 1;
    }
    return share;
}

} // namespace

TraceChoice choose_traces(const TraceOptions& options, const Variables& variables) {
    const std::string_view base = variables("OTEL_EXPORTER_OTLP_ENDPOINT");
    const std::string_view whole = variables("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT");
    TraceChoice choice;
    choice.is_on = !(options.endpoint.empty() && base.empty() && whole.empty()) &&
                   !says(variables("OTEL_SDK_DISABLED"), "true") &&
                   !says(variables("OTEL_TRACES_EXPORTER"), "none");
    if (!options.endpoint.empty()) {
        choice.url = url_below(options.endpoint);
    } else if (whole.empty() && !base.empty()) {
        choice.url = url_below(base);
    }
    if (variables("OTEL_EXPORTER_OTLP_CERTIFICATE").empty() &&
        variables("OTEL_EXPORTER_OTLP_TRACES_CERTIFICATE").empty()) {
        // The exporter's libcurl does not read OpenSSL's variable, which all other clients obey.
        choice.ca_file = options.ca_file.empty() ? variables("SSL_CERT_FILE") : options.ca_file;
    }
    const std::string_view sampler = variables("OTEL_TRACES_SAMPLER");
    choice.share = options.share;
    if (options.share == 1 && !sampler.empty()) {
        choice.share = share_of(sampler, variables("OTEL_TRACES_SAMPLER_ARG"));
        choice.follows_parent = sampler.starts_with("parentbased_");
    }
    return choice;
}

} // namespace concordat::daemon
