#include "coordinator/api/request_headers.hpp"

#include "coordinator/api/query_reading.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/json_text.hpp"

#include <algorithm>

namespace concordat::api {
namespace {

void complain(std::vector<Complaint>& complaints, Complaint::Place place, std::string_view where,
              std::string detail) {
    complaints.push_back({place, std::string(where), std::move(detail)});
}

std::optional<core::CarriedVote> parse_vote(std::string_view text) {
    const std::size_t dot = std::min(text.find('.'), text.size());
    const auto epoch = parse_number<std::uint64_t>(text.substr(0, dot));
    const auto branch = parse_number<std::uint16_t>(text.substr(std::min(dot + 1, text.size())));
    if (!epoch || !branch) {
        return std::nullopt;
    }
    return core::CarriedVote{core::Epoch{*epoch}, core::BranchNumber{*branch}};
}

} // namespace

std::string preference_for(const core::CarriedVote& vote) {
    return "voted=" + std::to_string(vote.epoch.value()) + '.' +
           std::to_string(vote.branch.value());
}

Preferences parse_prefer(const transport::Headers& headers, std::vector<Complaint>& complaints) {
    Preferences preferences;
    for (const transport::Header header : headers) {
        if (!transport::equals_ignoring_case(header.name, "Prefer")) {
            continue;
        }
        std::string_view rest = header.value;
        while (!rest.empty()) {
            const std::size_t comma = std::min(rest.find(','), rest.size());
            std::string_view preference = wire::trimmed(rest.substr(0, comma));
            rest.remove_prefix(std::min(comma + 1, rest.size()));
            preference = wire::trimmed(preference.substr(0, preference.find(';')));
            const std::size_t equals = std::min(preference.find('='), preference.size());
            const std::string_view name = wire::trimmed(preference.substr(0, equals));
            const std::string_view value =
                wire::trimmed(preference.substr(std::min(equals + 1, preference.size())));
            if (transport::equals_ignoring_case(name, "respond-async")) {
                preferences.respond_async = true;
            } else if (transport::equals_ignoring_case(name, "carry-vote")) {
                preferences.carries_vote = true;
            } else if (transport::equals_ignoring_case(name, "stay-open")) {
                preferences.stays_open = true;
            } else if (transport::equals_ignoring_case(name, "voted")) {
                preferences.vote = parse_vote(value);
            } else if (transport::equals_ignoring_case(name, "wait") && !preferences.wait) {
                const auto seconds = parse_number<std::uint32_t>(value);
                if (seconds) {
                    preferences.wait = std::chrono::seconds{*seconds};
                } else {
                    complain(complaints, Complaint::Place::header, "Prefer",
                             "wait must be a number of seconds");
                }
            }
        }
    }
    return preferences;
}

std::string idempotency_key(const transport::Headers& headers, std::vector<Complaint>& complaints) {
    const auto found = headers.find("Idempotency-Key");
    if (!found) {
        return {};
    }
    std::string_view key = wire::trimmed(*found);
    if (key.size() >= 2 && key.front() == '"' && key.back() == '"') {
        key = key.substr(1, key.size() - 2);
    }
    const bool visible =
        std::all_of(key.begin(), key.end(), [](char c) { return c > 0x20 && c < 0x7F; });
    if (key.empty() || key.size() > max_idempotency_key_bytes || !visible ||
        headers.count("Idempotency-Key") != 1) {
        complain(complaints, Complaint::Place::header, "Idempotency-Key",
                 "must be one value of 1 to 255 visible ASCII characters");
        return {};
    }
    return std::string(key);
}

std::string entity_tag(core::LogIndex index) {
    std::string tag = "\"";
    wire::append_json_number(tag, index.value());
    tag += '"';
    return tag;
}

bool matches_entity_tag(const transport::Headers& headers, core::LogIndex index) {
    return has_entity_tag(headers, entity_tag(index));
}

bool has_entity_tag(const transport::Headers& headers, std::string_view tag) {
    for (const transport::Header header : headers) {
        std::string_view rest = header.value;
        if (!transport::equals_ignoring_case(header.name, "If-None-Match")) {
            continue;
        }
        while (!rest.empty()) { // tags of this server have no commas
            const std::size_t comma = std::min(rest.find(','), rest.size());
            std::string_view candidate = wire::trimmed(rest.substr(0, comma));
            rest.remove_prefix(std::min(comma + 1, rest.size()));
            if (candidate.starts_with("W/")) {
                candidate.remove_prefix(2);
            }
            if (candidate == tag || candidate == "*") {
                return true;
            }
        }
    }
    return false;
}

bool wants_only_new(const transport::Headers& headers) {
    const auto found = headers.find("If-None-Match");
    return found && wire::trimmed(*found) == "*" && headers.count("If-None-Match") == 1;
}

void refuse_conditions(const transport::Headers& headers, bool may_be_new,
                       std::vector<Complaint>& complaints) {
    if (headers.contains("If-None-Match") && !(may_be_new && wants_only_new(headers))) {
        complain(complaints, Complaint::Place::header, "If-None-Match",
                 "is evaluated with GET and, as *, with PUT");
    }
    for (const std::string_view name : {"If-Match", "If-Unmodified-Since"}) {
        if (headers.contains(name)) {
            complain(complaints, Complaint::Place::header, name,
                     "is not evaluated where something changes; a decided outcome never does, so "
                     "the request is safe without it");
        }
    }
}

} // namespace concordat::api
