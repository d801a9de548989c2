#include "coordinator/core/ids.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>

namespace concordat::core {
namespace {

constexpr std::string_view hex_digits = "0123456789abcdef";
constexpr std::size_t group_id_digits = 16;

/// Counted from the highest digit. After the last one they begin again.
std::size_t digit_of(GroupId group, std::size_t place) noexcept {
    return (group.value() >> (4 * (group_id_digits - 1 - place % group_id_digits))) & 0xfU;
}

bool is_digit(char c) noexcept {
    return c >= '0' && c <= '9';
}

bool is_lower(char c) noexcept {
    return c >= 'a' && c <= 'z';
}

bool is_xid_character(char c) noexcept {
    return is_digit(c) || is_lower(c) || (c >= 'A' && c <= 'Z') || c == '.' || c == '_' || c == '-';
}

bool is_name_character(char c) noexcept {
    return is_digit(c) || is_lower(c) || c == '-';
}

/// Reads a number without sign and without leading zero from the front of `text`.
std::optional<std::uint64_t> take_number(std::string_view& text) {
    if (text.empty() || !is_digit(text.front()) ||
        (text.front() == '0' && text.size() > 1 && is_digit(text[1]))) {
        return std::nullopt;
    }
    std::uint64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc{}) {
        return std::nullopt;
    }
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    return number;
}

bool take_character(std::string_view& text, char expected) {
    if (text.empty() || text.front() != expected) {
        return false;
    }
    text.remove_prefix(1);
    return true;
}

/// Between the numbers of a stamp, and of a use.
constexpr std::string_view separators = "-..";

/// Each number has 16 digits. Every call has such texts, so this writes two digits at a time.
template <std::size_t count>
std::string hex_text(std::array<std::uint64_t, count> numbers) {
    static constexpr auto pairs = [] {
        std::array<std::array<char, 2>, 256> all{};
        for (std::size_t i = 0; i < all.size(); ++i) {
            all[i] = {hex_digits[i / 16], hex_digits[i % 16]};
        }
        return all;
    }();
    std::array<char, count*(group_id_digits + 1) - 1> text{};
    char* out = text.data();
    for (std::size_t i = 0; i < count; ++i) {
        if (i > 0) {
            *out++ = separators[i - 1];
        }
        for (int shift = 56; shift >= 0; shift -= 8) {
            out = std::copy_n(pairs[numbers[i] >> shift & 0xffU].data(), 2, out);
        }
    }
    return {text.data(), text.size()};
}

/// Nothing unless hex_text() makes this text.
template <std::size_t count>
std::optional<std::array<std::uint64_t, count>> hex_numbers(std::string_view text) {
    if (text.size() != count * (group_id_digits + 1) - 1) {
        return std::nullopt;
    }
    std::array<std::uint64_t, count> numbers{};
    for (std::size_t i = 0; i < count; ++i) {
        if (i > 0 && !take_character(text, separators[i - 1])) {
            return std::nullopt;
        }
        for (const char c : text.substr(0, group_id_digits)) {
            if (!is_digit(c) && (c < 'a' || c > 'f')) {
                return std::nullopt;
            }
            numbers[i] =
                numbers[i] << 4U | static_cast<unsigned>(is_digit(c) ? c - '0' : c - 'a' + 10);
        }
        text.remove_prefix(group_id_digits);
    }
    return numbers;
}

} // namespace

const Xid::Shared Xid::none{};

Xid::Xid(std::string value) {
    if (!value.empty()) {
        const std::size_t hash = std::hash<std::string>{}(value);
        shared_ = std::make_shared<const Shared>(std::move(value), hash);
    }
}

std::optional<Xid> parse_xid(std::string_view text) {
    if (text.empty() || text.size() > max_xid_bytes ||
        !std::all_of(text.begin(), text.end(), is_xid_character)) {
        return std::nullopt;
    }
    return Xid{std::string{text}};
}

std::optional<ParticipantName> parse_participant_name(std::string_view text) {
    if (text.empty() || text.size() > max_participant_name_bytes ||
        !std::all_of(text.begin(), text.end(), is_name_character)) {
        return std::nullopt;
    }
    return ParticipantName{std::string{text}};
}

std::string to_text(GroupId group) {
    return hex_text<1>({group.value()});
}

std::string to_text(DatabaseId database) {
    return hex_text<1>({database.value()});
}

std::string to_text(const Stamp& stamp) {
    return hex_text<2>({stamp.group.value(), stamp.run.value()});
}

std::string to_text(const Use& use) {
    return hex_text<4>({use.stamp.group.value(), use.stamp.run.value(), use.nonce, use.digest});
}

std::optional<DatabaseId> parse_database_id(std::string_view text) {
    const DatabaseId id{hex_numbers<1>(text).value_or(std::array<std::uint64_t, 1>{}).front()};
    return id == DatabaseId{} || id == impossible_database ? std::nullopt : std::optional{id};
}

std::optional<Stamp> parse_stamp(std::string_view text) {
    const auto [group, run] = hex_numbers<2>(text).value_or(std::array<std::uint64_t, 2>{});
    return run == 0 ? std::nullopt : std::optional{Stamp{GroupId{group}, RunId{run}}};
}

std::optional<Use> parse_use(std::string_view text) {
    return hex_numbers<4>(text).transform([](const auto& numbers) {
        const auto [group, run, nonce, digest] = numbers;
        return Use{{GroupId{group}, RunId{run}}, nonce, digest};
    });
}

Xid make_server_xid(std::uint16_t group, Epoch epoch, std::uint64_t sequence) {
    // 'g', three numbers and two dashes; 20 digits hold any 64-bit number.
    char buffer[48];
    char* const end = buffer + sizeof buffer;
    char* position = buffer;
    *position++ = 'g';
    position = std::to_chars(position, end, group).ptr;
    *position++ = '-';
    position = std::to_chars(position, end, epoch.value()).ptr;
    *position++ = '-';
    position = std::to_chars(position, end, sequence).ptr;
    return Xid{std::string(buffer, position)};
}

std::optional<ServerXid> parse_server_xid(const Xid& xid) {
    std::string_view text = xid.value();
    if (!take_character(text, 'g')) {
        return std::nullopt;
    }
    const auto group = take_number(text);
    if (!group || *group > std::numeric_limits<std::uint16_t>::max() ||
        !take_character(text, '-')) {
        return std::nullopt;
    }
    const auto epoch = take_number(text);
    if (!epoch || !take_character(text, '-')) {
        return std::nullopt;
    }
    const auto sequence = take_number(text);
    if (!sequence || !text.empty()) {
        return std::nullopt;
    }
    return ServerXid{static_cast<std::uint16_t>(*group), Epoch{*epoch}, *sequence};
}

Xid make_key_xid(std::string_view request, std::string_view caller) {
    std::string text = "k-" + std::string{request};
    if (!caller.empty()) {
        text.append("-").append(caller);
    }
    return Xid{std::move(text)};
}

KeyXid split_key_xid(const Xid& xid) noexcept {
    constexpr std::size_t request_bytes = 42;
    constexpr std::size_t whole_bytes = 51;
    const std::string_view text = xid.value();
    const bool has_caller = text.size() == whole_bytes && text[request_bytes] == '-';
    if (!text.starts_with("k-") || (text.size() != request_bytes && !has_caller)) {
        return {};
    }
    return {text.substr(0, request_bytes),
            has_caller ? text.substr(request_bytes + 1) : std::string_view{}};
}

/// The digits are a hash already, so an exclusive or with the id is enough.
Xid key_xid_in(GroupId group, const Xid& key_xid) {
    constexpr std::size_t prefix_bytes = 2;
    const std::size_t end = split_key_xid(key_xid).request.size();
    std::string text = key_xid.value();
    for (std::size_t at = prefix_bytes; at < end; ++at) {
        if (const std::size_t digit = hex_digits.find(text[at]); digit != std::string_view::npos) {
            text[at] = hex_digits[digit ^ digit_of(group, at - prefix_bytes)];
        }
    }
    return Xid{std::move(text)};
}

} // namespace concordat::core
