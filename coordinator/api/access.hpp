#pragma once

// Who calls, and which role may use which route.
//
// What: bearer tokens and certificate names map to a name and a role; the route table says which
// roles a route is for. Tokens are kept as SHA-256 digests and compared in constant time.
// Why a file: secrets never travel in flags or the environment. One line per caller:
//
//   token <roles> <name> <sha256 of the token, 64 hex digits>
//   certificate <roles> <name in the verified client certificate>
//
// with the roles client, participant, operator, viewer, cut, several with commas between; '#'
// starts a comment. A line may end with locks=<prefixes>, with commas between: the caller may take
// locks whose names begin so, and no others.
//
// Threading: immutable after parsing. Errors: error() names the line; identify yields nothing.

#include "participant-sdk/base/transport/message.hpp"
#include "participant-sdk/include/concordat/vocabulary.hpp"

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::api {

using vocabulary::Role;
using RoleSet = std::uint8_t;

[[nodiscard]] constexpr RoleSet set_of(Role role) noexcept {
    return static_cast<RoleSet>(1U << static_cast<unsigned>(role));
}
[[nodiscard]] constexpr RoleSet operator|(RoleSet left, Role right) noexcept {
    return static_cast<RoleSet>(left | set_of(right));
}
[[nodiscard]] constexpr RoleSet operator|(Role left, Role right) noexcept {
    return set_of(left) | right;
}
[[nodiscard]] constexpr bool holds(RoleSet set, Role role) noexcept {
    return (set & set_of(role)) != 0;
}
[[nodiscard]] constexpr bool have_common(RoleSet left, RoleSet right) noexcept {
    return (left & right) != 0;
}

/// By what a caller is known; none: there is no access file, and everybody may do everything.
enum class Proof : std::uint8_t { none, certificate, token };

struct Identity {
    std::string name;
    RoleSet roles = 0;
    Proof proof = Proof::none;
    std::vector<std::string> lock_prefixes{}; ///< none: all locks
    bool operator==(const Identity&) const = default;

    /// Its name in the access file; empty without one.
    [[nodiscard]] std::string listed_name() const { return proof == Proof::none ? "" : name; }
};

class AccessTable {
public:
    /// No entries: every caller may do everything (a development set-up on loopback).
    AccessTable() = default;
    /// Skips broken lines, and names the first in error(). Without a caller, it refuses all.
    [[nodiscard]] static AccessTable parse(std::string_view text);
    /// Fails for a file that has a broken line, or names no caller.
    [[nodiscard]] static std::expected<AccessTable, std::string> load(const std::string& path);

    bool operator==(const AccessTable&) const = default;

    /// Callers that stand in the file twice, and which line counts. Sentences.
    [[nodiscard]] const std::vector<std::string>& warnings() const noexcept { return warnings_; }

    /// A sentence with the line number, never with the content of the line. Empty: all were taken.
    [[nodiscard]] const std::string& error() const noexcept { return error_; }

    [[nodiscard]] bool is_open() const noexcept { return is_open_; }
    [[nodiscard]] bool has_callers() const noexcept { return !entries_.empty(); }
    /// Nothing: the credentials are missing or wrong.
    [[nodiscard]] std::optional<Identity> identify(const transport::Request& request) const;
    /// Returns nothing if the file lists no certificate of this name.
    [[nodiscard]] std::optional<Identity> identify_certificate(std::string_view name) const;

private:
    struct Entry {
        Identity identity;
        std::optional<std::string> token; ///< its SHA-256; absent: a certificate name
        std::size_t line = 0;
        bool operator==(const Entry&) const = default;
        [[nodiscard]] bool is_same_caller(const Entry& other) const noexcept {
            return token == other.token && (token || identity.name == other.identity.name);
        }
    };
    /// Error: why the line is skipped.
    std::expected<void, std::string> add_line(const std::string& line, std::size_t number);
    void add(Entry entry);

    std::vector<Entry> entries_;
    std::vector<std::string> warnings_;
    std::string error_;
    bool is_open_ = true;
};

} // namespace concordat::api
