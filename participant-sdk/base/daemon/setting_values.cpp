#include "participant-sdk/base/daemon/setting_values.hpp"

#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/duration_text.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <system_error>
#include <utility>

namespace concordat::daemon {
namespace {

constexpr std::chrono::hours longest_setting{24 * 365 * 30};

/// Nothing unless all of the text is the number.
template <class Number>
bool read_number(std::string_view text, Number& out) {
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), out);
    return error == std::errc{} && end == text.data() + text.size();
}

/// Words of settings have ASCII letters only.
bool is_same_word(std::string_view left, std::string_view right) {
    const auto lower = [](char c) {
        return c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c;
    };
    return std::ranges::equal(left, right, {}, lower, lower);
}

} // namespace

std::expected<std::uint64_t, std::string> parse_number(std::string_view text, std::uint64_t least,
                                                       std::uint64_t most) {
    std::uint64_t value = 0;
    if (!read_number(text, value)) {
        return std::unexpected("is not a whole number: " + std::string(text));
    }
    if (value < least || value > most) {
        return std::unexpected("must be between " + std::to_string(least) + " and " +
                               std::to_string(most));
    }
    return value;
}

std::expected<bool, std::string> parse_bool(std::string_view text) {
    const auto word = parse_choice(text, {"true", "false"});
    return word ? std::expected<bool, std::string>(*word == "true")
                : std::unexpected("must be true or false");
}

std::expected<std::chrono::nanoseconds, std::string> parse_duration(std::string_view text) {
    if (const auto parsed = wire::parse_duration(text, longest_setting)) {
        return *parsed;
    }
    return std::unexpected("is not a duration such as 250ms, 5s, 2m or 1h");
}

std::expected<std::size_t, std::string> parse_size(std::string_view text) {
    constexpr std::array<std::pair<std::string_view, unsigned>, 5> shifts{
        {{"", 0}, {"B", 0}, {"KiB", 10}, {"MiB", 20}, {"GiB", 30}}};
    constexpr std::size_t most = 1UL << 44;
    std::size_t count = 0;
    const auto digits = std::min(text.find_first_not_of("0123456789"), text.size());
    const auto* const shift = std::ranges::find(shifts, text.substr(digits),
                                                &std::pair<std::string_view, unsigned>::first);
    if (!read_number(text.substr(0, digits), count) || shift == shifts.end() ||
        count > (most >> shift->second)) {
        return std::unexpected("is not a size such as 512, 64KiB, 64MiB or 1GiB");
    }
    return count << shift->second;
}

std::expected<HostPort, std::string> parse_host_port(std::string_view text) {
    const auto colon = text.rfind(':');
    const std::string wrong = "is not host:port";
    if (colon == std::string_view::npos || colon == 0) {
        return std::unexpected(wrong);
    }
    std::string_view host = text.substr(0, colon);
    if (host.starts_with('[') && host.ends_with(']')) {
        host = host.substr(1, host.size() - 2);
    } else if (host.find(':') != std::string_view::npos) {
        return std::unexpected(wrong + "; write an IPv6 address in brackets");
    }
    std::uint16_t port = 0;
    if (!read_number(text.substr(colon + 1), port)) {
        return std::unexpected(wrong);
    }
    return HostPort{std::string(host), port};
}

std::expected<std::string, std::string> parse_http_url(std::string_view text) {
    if (text.empty() || text.starts_with("http://") || text.starts_with("https://")) {
        return std::string(text);
    }
    return std::unexpected("must begin with http:// or https://");
}

std::expected<double, std::string> parse_share(std::string_view text) {
    double share = -1;
    if (!read_number(text, share) || !(share >= 0 && share <= 1)) {
        return std::unexpected("must be a number from 0 to 1");
    }
    return share;
}

std::expected<std::string, std::string>
parse_choice(std::string_view text, std::initializer_list<std::string_view> choices) {
    const auto* const found = std::ranges::find_if(
        choices, [text](std::string_view each) { return is_same_word(each, text); });
    if (found != choices.end()) {
        return std::string(*found);
    }
    std::string all;
    for (const std::string_view choice : choices) {
        if (!choice.empty()) {
            all += (all.empty() ? "" : ", ") + std::string(choice);
        }
    }
    return std::unexpected("must be one of " + all);
}

std::expected<std::string, std::string> parse_log_level(std::string_view text) {
    if (is_same_word(text, "warn")) { // as many programs have it
        return "warning";
    }
    return parse_choice(text, {"trace", "debug", "info", "warning", "error"});
}

std::expected<std::string, std::string> parse_log_format(std::string_view text) {
    return parse_choice(text, {"json", "text", "auto"});
}

std::vector<std::string> split_list(std::string_view text) {
    std::vector<std::string> items;
    while (!text.empty()) {
        const auto comma = text.find_first_of(",;");
        if (const std::string_view item = wire::trimmed(text.substr(0, comma)); !item.empty()) {
            items.emplace_back(item);
        }
        text = comma == std::string_view::npos ? std::string_view{} : text.substr(comma + 1);
    }
    return items;
}

} // namespace concordat::daemon
