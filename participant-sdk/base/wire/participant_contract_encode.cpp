#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/json_text.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace concordat::wire {

namespace {

void append_reason(ObjectWriter& object, const std::string& reason) {
    if (!reason.empty()) {
        object.text("reason",
                    first_bytes(plain_text(reason, max_reason_characters), max_reason_bytes));
    }
}

void append_peers(std::string& out, const std::vector<Peer>& peers) {
    out += '[';
    for (const Peer& peer : peers) {
        if (out.back() != '[') {
            out += ',';
        }
        ObjectWriter object(out);
        object.number("branch", peer.branch);
        object.text("participant", peer.participant);
        object.text("base_url", peer.base_url);
        if (!peer.database.empty()) {
            object.text("database", peer.database);
        }
        object.end();
    }
    out += ']';
}

template <class Map>
void append_map(std::string& out, ObjectWriter& object, std::string_view name, const Map& map) {
    if (map.empty()) {
        return;
    }
    object.key(name);
    char separator = '{';
    for (const auto& [key, stored] : map) {
        out += std::exchange(separator, ',');
        append_json_string(out, key);
        out += ':';
        if (const std::optional<std::string_view> value = stored) {
            append_json_string(out, *value);
        } else {
            out += "null";
        }
    }
    out += '}';
}

void append_request(std::string& out, const BranchRequest& request, bool with_key) {
    ObjectWriter object(out);
    if (with_key) {
        object.text("xid", request.xid);
        object.number("branch", request.branch);
    }
    object.text("operation", name_of(request.operation));
    object.number("epoch", request.epoch);
    object.number("attempt", request.attempt);
    object.text("protocol", name_of(request.protocol));
    if (!request.participant.empty()) {
        object.text("participant", request.participant);
    }
    if (!request.payload.empty()) {
        object.key("payload");
        out += request.payload;
    }
    if (!request.participants.empty()) {
        object.key("participants");
        append_peers(out, request.participants);
    }
    if (request.quorum != 0) {
        object.number("quorum", request.quorum);
    }
    if (request.coordinator_is_acceptor) {
        object.boolean("coordinator_is_acceptor", true);
    }
    if (request.joined) {
        object.boolean("joined", true);
    }
    if (!request.capability.empty()) {
        object.text("capability", request.capability);
    }
    if (!request.coordinators.empty()) {
        object.key("coordinators");
        out += '[';
        for (const std::string& url : request.coordinators) {
            if (out.back() != '[') {
                out += ',';
            }
            append_json_string(out, url);
        }
        out += ']';
    }
    append_reason(object, request.reason);
    if (!request.use.empty()) {
        object.text("use", request.use);
    }
    if (request.step_age && request.step_age->count() >= 0) {
        object.number("step_age", static_cast<std::uint64_t>(request.step_age->count()));
    }
    if (request.wants_result) {
        object.boolean("wants_result", true);
    }
    append_map(out, object, "metadata", request.metadata);
    append_map(out, object, "headers", request.headers);
    object.end();
}

std::size_t approximate_bytes(const BranchRequest& request) {
    return request.payload.size() + 400 + 128 * request.participants.size();
}

void append_answer(std::string& out, const BranchAnswer& answer) {
    ObjectWriter object(out);
    object.number("status", answer.status);
    if (answer.vote) {
        object.text("vote", name_of(*answer.vote));
    }
    if (answer.outcome) {
        object.text("outcome", name_of(*answer.outcome));
    }
    append_reason(object, answer.reason);
    if (answer.kind) {
        object.text("kind", name_of(*answer.kind));
    }
    if (!answer.code.empty()) {
        object.text("code", answer.code);
    }
    if (!answer.details.empty()) {
        object.key("details");
        out += answer.details;
    }
    if (!answer.result.empty()) {
        object.key("result");
        out += answer.result;
    }
    if (answer.retry_after && answer.retry_after->count() >= 0) {
        object.number("retry_after_ms", static_cast<std::uint64_t>(answer.retry_after->count()));
    }
    if (!answer.use.empty()) {
        object.text("use", answer.use);
    }
    if (answer.state) {
        object.text("state", name_of(*answer.state));
    }
    object.end();
}

void append_ballot(std::string& out, const Ballot& ballot) {
    ObjectWriter object(out);
    object.number("round", ballot.round);
    object.number("proposer", ballot.proposer);
    object.end();
}

constexpr std::array<bool, 256> is_xid_character = [] {
    std::array<bool, 256> table{};
    std::fill(&table['a'], &table['z'] + 1, true);
    std::fill(&table['A'], &table['Z'] + 1, true);
    std::fill(&table['0'], &table['9'] + 1, true);
    table['.'] = table['_'] = table['-'] = true;
    return table;
}();

// No branch depends on a digit: random digits would defeat the processor's prediction.
bool are_16_hex_digits(const char* digits) noexcept {
    unsigned count = 0;
    for (const char c : std::string_view(digits, 16)) {
        count += static_cast<unsigned>(static_cast<unsigned char>(c - '0') < 10) +
                 static_cast<unsigned>(static_cast<unsigned char>(c - 'a') < 6);
    }
    return count == 16;
}

} // namespace

bool is_xid(std::string_view text) noexcept {
    return !text.empty() && text.size() <= 64 && std::all_of(text.begin(), text.end(), [](char c) {
        return is_xid_character[static_cast<unsigned char>(c)];
    });
}

bool is_participant_name(std::string_view text) noexcept {
    return !text.empty() && text.size() <= 63 && std::all_of(text.begin(), text.end(), [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-';
    });
}

bool is_database_id(std::string_view text) noexcept {
    return text.size() == 16 && are_16_hex_digits(&text.front());
}

bool is_use(std::string_view text) noexcept {
    return text.size() == 67 && text[16] == '-' && text[33] == '.' && text[50] == '.' &&
           are_16_hex_digits(&text.front()) && are_16_hex_digits(&text[17]) &&
           are_16_hex_digits(&text[34]) && are_16_hex_digits(&text[51]);
}

std::string target_of(const BranchRequest& request) {
    std::string target = "/v1/branches/";
    target += request.xid;
    target += '/';
    append_json_number(target, request.branch);
    target += '/';
    target += name_of(request.operation);
    return target;
}

std::string encode(const BranchName& name) {
    return std::to_string(name.branch) + ' ' + name.participant;
}

std::string encode(const BranchRequest& request) {
    std::string out;
    out.reserve(approximate_bytes(request));
    append_request(out, request, false);
    return out;
}

std::string encode_batch(const std::vector<BranchRequest>& requests) {
    std::string out;
    std::size_t bytes = 32;
    for (const BranchRequest& request : requests) {
        bytes += approximate_bytes(request);
    }
    out.reserve(bytes);
    out += "{\"operations\":[";
    for (const BranchRequest& request : requests) {
        if (out.back() != '[') {
            out += ',';
        }
        append_request(out, request, true);
    }
    out += "]}";
    return out;
}

std::string encode(const BranchAnswer& answer) {
    std::string out;
    append_answer(out, answer);
    return out;
}

std::string encode_batch(const std::vector<BranchAnswer>& answers) {
    std::string out = "{\"answers\":[";
    for (const BranchAnswer& answer : answers) {
        if (out.back() != '[') {
            out += ',';
        }
        append_answer(out, answer);
    }
    out += "]}";
    return out;
}

std::string encode(const BallotRequest& request) {
    std::string out;
    ObjectWriter object(out);
    object.key("ballot");
    append_ballot(out, request.ballot);
    if (request.value) {
        object.text("value", name_of(*request.value));
    }
    object.text("capability", request.capability);
    object.end();
    return out;
}

std::string encode(const BallotAnswer& answer) {
    std::string out;
    ObjectWriter object(out);
    object.number("status", answer.status);
    object.boolean("granted", answer.granted);
    object.key("promised");
    append_ballot(out, answer.promised);
    if (answer.accepted_ballot) {
        object.key("accepted_ballot");
        append_ballot(out, *answer.accepted_ballot);
    }
    if (answer.accepted_value) {
        object.text("accepted_value", name_of(*answer.accepted_value));
    }
    if (answer.outcome) {
        object.text("outcome", name_of(*answer.outcome));
    }
    append_reason(object, answer.reason);
    object.end();
    return out;
}

std::string encode(const BranchStatus& status) {
    std::string out;
    ObjectWriter object(out);
    object.text("state", name_of(status.state));
    object.end();
    return out;
}

} // namespace concordat::wire
