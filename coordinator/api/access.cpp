#include "coordinator/api/access.hpp"

#include "coordinator/api/locks/lock_requests.hpp"
#include "participant-sdk/base/transport/sha256.hpp"
#include "participant-sdk/base/wire/equal_secrets.hpp"
#include "participant-sdk/base/wire/hex.hpp"
#include "participant-sdk/base/wire/text_file.hpp"

#include <algorithm>
#include <sstream>

namespace concordat::api {
namespace {

/// "client,participant". 0 when one of them is unknown.
RoleSet roles_from(std::string_view text) {
    RoleSet roles = 0;
    for (std::size_t begin = 0; begin <= text.size();) {
        const std::size_t end = std::min(text.find(',', begin), text.size());
        const auto role = vocabulary::word_from<Role>(text.substr(begin, end - begin));
        if (!role) {
            return 0;
        }
        roles = roles | *role;
        begin = end + 1;
    }
    return roles;
}

/// Of "locks=billing/,shared/": nothing when the text is no such list.
std::vector<std::string> lock_prefixes_from(const std::string& text) {
    static constexpr std::string_view key = "locks=";
    std::vector<std::string> prefixes;
    if (!text.starts_with(key)) {
        return prefixes;
    }
    std::istringstream rest{text.substr(key.size())};
    for (std::string prefix; std::getline(rest, prefix, ',');) {
        if (!is_lock_name(prefix)) {
            return {};
        }
        prefixes.push_back(std::move(prefix));
    }
    return prefixes;
}

std::optional<std::string_view> bearer_token(const transport::Headers& headers) {
    static constexpr std::string_view scheme = "Bearer ";
    const auto found = headers.find("Authorization");
    if (!found || headers.count("Authorization") != 1 || found->size() <= scheme.size() ||
        !transport::equals_ignoring_case(found->substr(0, scheme.size()), scheme)) {
        return std::nullopt;
    }
    return found->substr(scheme.size());
}

} // namespace

AccessTable AccessTable::parse(std::string_view text) {
    AccessTable table;
    table.is_open_ = false;
    std::istringstream lines{std::string(text)};
    std::string line;
    for (std::size_t number = 1; std::getline(lines, line); ++number) {
        if (const auto added = table.add_line(line, number); !added && table.error_.empty()) {
            table.error_ = "line " + std::to_string(number) + ": " + added.error();
        }
    }
    return table;
}

std::expected<void, std::string> AccessTable::add_line(const std::string& line,
                                                       std::size_t number) {
    std::istringstream words{line.substr(0, line.find('#'))};
    std::string kind;
    std::string role_names;
    Entry entry{.identity = {}, .token = {}, .line = number};
    if (!(words >> kind)) {
        return {};
    }
    if (kind != "token" && kind != "certificate") {
        return std::unexpected("must start with token or certificate");
    }
    if (!(words >> role_names >> entry.identity.name)) {
        return std::unexpected("role and name are missing");
    }
    entry.identity.roles = roles_from(role_names);
    if (entry.identity.roles == 0) {
        return std::unexpected("the role must be " + vocabulary::choice_of<Role>() +
                               ", or several of them with commas between");
    }
    entry.identity.proof = kind == "token" ? Proof::token : Proof::certificate;
    std::string rest;
    if (kind == "token") {
        words >> rest;
        entry.token = wire::from_hex(rest);
        if (!entry.token || entry.token->size() != transport::sha256_bytes) {
            return std::unexpected("a token is given as the 64 hex digits of its SHA-256");
        }
    }
    if (words >> rest) {
        entry.identity.lock_prefixes = lock_prefixes_from(rest);
        if (entry.identity.lock_prefixes.empty() || words >> rest) {
            return std::unexpected("unexpected text at the end: only locks= may stand there, with "
                                   "the beginnings of names of locks and commas between them");
        }
    }
    add(std::move(entry));
    return {};
}

/// Of two lines for a token the last one counts, of two for a certificate the first.
void AccessTable::add(Entry entry) {
    const auto known = std::ranges::find_if(
        entries_, [&entry](const Entry& other) { return other.is_same_caller(entry); });
    if (known == entries_.end()) {
        entries_.push_back(std::move(entry));
        return;
    }
    const bool is_token = entry.token.has_value();
    warnings_.push_back(
        "lines " + std::to_string(known->line) + " and " + std::to_string(entry.line) +
        " are for the same " +
        (is_token ? "token: the last one counts" : "certificate: the first counts"));
    if (is_token) {
        *known = std::move(entry);
    }
}

std::expected<AccessTable, std::string> AccessTable::load(const std::string& path) {
    const auto text = wire::read_text_file(path);
    if (!text) {
        return std::unexpected(text.error());
    }
    auto table = parse(*text);
    if (!table.error().empty()) {
        return std::unexpected(path + " " + table.error());
    }
    if (!table.has_callers()) {
        return std::unexpected(
            path + (text->empty() ? std::string(wire::is_empty) : std::string(" names no caller")));
    }
    return table;
}

std::optional<Identity> AccessTable::identify(const transport::Request& request) const {
    if (is_open()) {
        return Identity{request.peer_identity.empty() ? "anonymous" : request.peer_identity,
                        set_of(Role::operations)};
    }
    if (const auto token = bearer_token(request.headers)) {
        const std::string digest = transport::sha256(*token);
        const Entry* match = nullptr;
        // All entries are compared, so that the time says nothing about which one was close.
        for (const Entry& entry : entries_) {
            if (entry.token && wire::are_equal_secrets(*entry.token, digest)) {
                match = &entry;
            }
        }
        return match != nullptr ? std::optional(match->identity) : std::nullopt;
    }
    return identify_certificate(request.peer_identity);
}

std::optional<Identity> AccessTable::identify_certificate(std::string_view name) const {
    for (const Entry& entry : entries_) {
        if (!name.empty() && !entry.token && entry.identity.name == name) {
            return entry.identity;
        }
    }
    return std::nullopt;
}

} // namespace concordat::api
