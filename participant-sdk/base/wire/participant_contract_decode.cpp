#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>
#include <utility>

namespace concordat::wire {

namespace {

constexpr std::size_t usual_batch = 32;
constexpr std::uint64_t max_retry_after_ms = 24UL * 3600 * 1000;

// The first complaint ends the reading and is the one that counts: none has to rule out another.

template <class Word>
Word read_word(JsonReader& reader) {
    std::string decoded;
    const auto word = vocabulary::word_from<Word>(reader.string(decoded).value_or(""));
    if (!word) {
        reader.complain("is not a known name");
    }
    return word.value_or(Word{});
}

template <class Number>
void read_number(JsonReader& reader, Number& out) {
    constexpr Number most = std::numeric_limits<Number>::max();
    out = static_cast<Number>(reader.integer(0, most).value_or(0));
}

void read_string(JsonReader& reader, std::string& out) {
    std::string decoded;
    out.clear();
    out.append(reader.string(decoded).value_or("")); // cheaper than an assignment
}

void read_text(JsonReader& reader, std::string& out, std::size_t max_bytes) {
    read_string(reader, out);
    if (out.size() > max_bytes) {
        reader.complain("is too long");
    }
}

// Which members an object had: finds duplicates and missing ones.
class Members {
public:
    void seen(JsonReader& reader, unsigned member) {
        const std::uint32_t bit = 1U << member;
        if ((bits_ & bit) != 0) {
            reader.complain("occurs twice");
        }
        bits_ |= bit;
    }
    [[nodiscard]] bool has(unsigned member) const noexcept { return (bits_ & (1U << member)) != 0; }

private:
    std::uint32_t bits_ = 0;
};

// Null is a value only where any JSON may stand. Elsewhere it is what many serializers write for a
// member that they leave out.
bool is_left_out(JsonReader& reader, std::string_view name) {
    return reader.next() == 'n' && name != "payload" && name != "result";
}

// Reads an object: `read(index)` for each member that is one of `names`. Others are of a later
// version and passed over.
template <std::size_t N, class Read>
Members read_object(JsonReader& reader, const std::array<std::string_view, N>& names, Read read) {
    Members members;
    const auto* usual = names.begin(); // most senders write the members in this order
    reader.lenient_object([&](std::string_view name) {
        const auto* const found = usual != names.end() && *usual == name
                                      ? usual
                                      : std::find(names.begin(), names.end(), name);
        if (found == names.end() || is_left_out(reader, name)) {
            reader.raw();
            return;
        }
        usual = found + 1;
        const auto member = static_cast<unsigned>(found - names.begin());
        members.seen(reader, member);
        read(member);
    });
    return members;
}

// More elements than `limit` are not read.
template <class Element, class Read>
void read_list(JsonReader& reader, std::vector<Element>& out, std::size_t limit, Read read) {
    reader.array([&](std::size_t index) {
        if (index == limit) {
            reader.complain("exceeds the limit of " + std::to_string(limit));
        } else {
            read(reader, out.emplace_back());
        }
    });
}

std::unexpected<WireError> first_error(const JsonReader& reader) {
    const Complaint& first = reader.complaints().front();
    return std::unexpected(WireError{.pointer = first.where, .detail = first.detail});
}

// Moves from `value`.
template <class Value>
std::expected<Value, WireError> finished(JsonReader& reader, Value& value) {
    if (!reader.finish()) {
        return first_error(reader);
    }
    return std::move(value);
}

void read_participant_name(JsonReader& reader, std::string& out) {
    read_string(reader, out);
    if (!is_participant_name(out)) {
        reader.complain("is not a participant name");
    }
}

void read_peer(JsonReader& reader, Peer& peer) {
    static constexpr std::array<std::string_view, 4> names{"branch", "participant", "base_url",
                                                           "database"};
    const Members members = read_object(reader, names, [&](unsigned member) {
        switch (member) {
        case 0:
            read_number(reader, peer.branch);
            break;
        case 1:
            read_participant_name(reader, peer.participant);
            break;
        case 2:
            read_text(reader, peer.base_url, max_url_bytes);
            break;
        default:
            read_string(reader, peer.database);
            if (!is_database_id(peer.database)) {
                reader.complain("is not a database id");
            }
            break;
        }
    });
    if (!members.has(0) || !members.has(1) || !members.has(2)) {
        reader.complain("needs branch, participant and base_url");
    }
}

void read_url(JsonReader& reader, std::string& url) {
    read_text(reader, url, max_url_bytes);
}

void read_use(JsonReader& reader, std::string& use) {
    read_string(reader, use);
    if (!is_use(use)) {
        reader.complain("is not GROUP-RUN.NONCE.DIGEST");
    }
}

std::string read_reason(JsonReader& reader) {
    return plain_text(reader.string().value_or(""), max_reason_characters);
}

void read_metadata(JsonReader& reader, BranchRequest& request) {
    reader.lenient_object([&](std::string_view key) {
        auto& value = request.metadata[std::string(key)];
        if (reader.next() == 'n') {
            reader.raw();
        } else {
            value = reader.string();
        }
    });
}

void read_headers(JsonReader& reader, BranchRequest& request) {
    reader.lenient_object(
        [&](std::string_view name) { read_string(reader, request.headers[std::string(name)]); });
}

enum RequestMember : unsigned {
    m_operation,
    m_epoch,
    m_attempt,
    m_protocol,
    m_participant,
    m_payload,
    m_participants,
    m_quorum,
    m_coordinator_is_acceptor,
    m_capability,
    m_coordinators,
    m_xid,
    m_branch,
    m_reason,
    m_joined,
    m_use,
    m_step_age,
    m_wants_result,
    m_metadata,
    m_headers
};
constexpr std::array<std::string_view, 20> request_members{
    "operation",    "epoch",        "attempt",
    "protocol",     "participant",  "payload",
    "participants", "quorum",       "coordinator_is_acceptor",
    "capability",   "coordinators", "xid",
    "branch",       "reason",       "joined",
    "use",          "step_age",     "wants_result",
    "metadata",     "headers"};

void read_request_member(JsonReader& reader, unsigned member, BranchRequest& request) {
    switch (static_cast<RequestMember>(member)) {
    case m_operation:
        request.operation = read_word<Operation>(reader);
        break;
    case m_epoch:
        read_number(reader, request.epoch);
        break;
    case m_attempt:
        read_number(reader, request.attempt);
        break;
    case m_protocol:
        request.protocol = read_word<Protocol>(reader);
        if (request.protocol == Protocol::saga) {
            reader.complain("is not a protocol of participants");
        }
        break;
    case m_participant:
        read_participant_name(reader, request.participant);
        break;
    case m_payload:
        request.payload = reader.raw().value_or("");
        break;
    case m_participants:
        read_list(reader, request.participants, max_peers, read_peer);
        break;
    case m_quorum:
        read_number(reader, request.quorum);
        break;
    case m_coordinator_is_acceptor:
        request.coordinator_is_acceptor = reader.boolean().value_or(false);
        break;
    case m_capability:
        read_text(reader, request.capability, max_capability_bytes);
        break;
    case m_coordinators:
        read_list(reader, request.coordinators, max_coordinators, read_url);
        break;
    case m_xid:
        read_string(reader, request.xid);
        if (!is_xid(request.xid)) {
            reader.complain("is not a transaction id");
        }
        break;
    case m_branch:
        read_number(reader, request.branch);
        break;
    case m_joined:
        request.joined = reader.boolean().value_or(false);
        break;
    case m_reason:
        request.reason = read_reason(reader);
        break;
    case m_use:
        read_use(reader, request.use);
        break;
    case m_step_age:
        request.step_age = std::chrono::seconds(reader.integer(0, INT64_MAX).value_or(0));
        break;
    case m_wants_result:
        request.wants_result = reader.boolean().value_or(false);
        break;
    case m_metadata:
        read_metadata(reader, request);
        break;
    case m_headers:
        read_headers(reader, request);
        break;
    }
}

// `with_key`: xid and branch stand in the body (a batch); otherwise they stand in the path only.
void read_request(JsonReader& reader, BranchRequest& request, bool with_key) {
    const Members members = read_object(reader, request_members, [&](unsigned member) {
        if (!with_key && (member == m_xid || member == m_branch)) {
            reader.complain("belongs into the path");
            return;
        }
        read_request_member(reader, member, request);
    });
    if (!members.has(m_operation) || !members.has(m_epoch) || !members.has(m_attempt)) {
        reader.complain("needs operation, epoch and attempt");
    }
    if (with_key && (!members.has(m_xid) || !members.has(m_branch))) {
        reader.complain("needs xid and branch");
    }
}

std::uint16_t read_status(JsonReader& reader) {
    return static_cast<std::uint16_t>(reader.integer(100, 599).value_or(0));
}

/// Released participants may use newer names for something else, so other values are no error.
std::string read_if_string(JsonReader& reader) {
    if (reader.next() != '"') {
        reader.raw();
        return {};
    }
    return reader.string().value_or("");
}

void read_answer(JsonReader& reader, BranchAnswer& answer) {
    static constexpr std::array<std::string_view, 11> names{
        "status",         "vote", "outcome", "reason", "result", "kind",
        "retry_after_ms", "use",  "state",   "code",   "details"};
    const Members members = read_object(reader, names, [&](unsigned member) {
        switch (member) {
        case 0:
            answer.status = read_status(reader);
            break;
        case 1:
            answer.vote = read_word<Vote>(reader);
            break;
        case 2:
            answer.outcome = read_word<Outcome>(reader);
            break;
        case 3:
            answer.reason = read_reason(reader);
            break;
        case 4:
            answer.result = reader.raw().value_or("");
            if (answer.result.size() > max_result_bytes) {
                answer.refused_result_bytes = answer.result.size();
                answer.result.clear();
            }
            break;
        case 5:
            answer.kind = vocabulary::word_from<vocabulary::RefusalKind>(read_if_string(reader));
            break;
        case 6:
            answer.retry_after = std::chrono::milliseconds(
                std::min(reader.integer(0, UINT64_MAX).value_or(0), max_retry_after_ms));
            break;
        case 7:
            answer.use = read_if_string(reader);
            break;
        case 8:
            answer.state = vocabulary::word_from<BranchState>(read_if_string(reader));
            break;
        case 9:
            answer.code = read_if_string(reader);
            break;
        default:
            answer.details = reader.raw().value_or("");
            break;
        }
    });
    if (!members.has(0)) {
        reader.complain("needs status");
    }
    if (!is_use(answer.use) ||
        (answer.state != BranchState::prepared && answer.state != BranchState::committed)) {
        answer.use.clear();
        answer.state.reset();
    }
}

Ballot read_ballot(JsonReader& reader) {
    static constexpr std::array<std::string_view, 2> names{"round", "proposer"};
    Ballot ballot;
    const Members members = read_object(reader, names, [&](unsigned member) {
        if (member == 0) {
            read_number(reader, ballot.round);
        } else {
            read_number(reader, ballot.proposer);
        }
    });
    if (!members.has(0) || !members.has(1)) {
        reader.complain("needs round and proposer");
    }
    return ballot;
}

// Reads the list `member: [...]` of a body.
template <class Element, class Read>
std::expected<std::vector<Element>, WireError> decode_list(std::string_view body,
                                                           std::string_view member, Read read) {
    JsonReader reader(body);
    std::vector<Element> elements;
    elements.reserve(usual_batch);
    const Members members = read_object(reader, std::array{member}, [&](unsigned) {
        read_list(reader, elements, max_batch, read);
    });
    if (!members.has(0)) {
        reader.complain("needs " + std::string(member));
    }
    return finished(reader, elements);
}

} // namespace

std::optional<BranchName> decode_branch_name(std::string_view text) {
    BranchName name;
    const char* const end = text.data() + text.size();
    const auto [rest, error] = std::from_chars(text.data(), end, name.branch);
    if (error != std::errc{} || rest == end || *rest != ' ') {
        return std::nullopt;
    }
    name.participant.assign(rest + 1, end);
    return is_participant_name(name.participant) ? std::optional{std::move(name)} : std::nullopt;
}

std::optional<UndoOrder> decode_undo(std::string_view payload) {
    static constexpr std::array<std::string_view, 4> names{"compensates", "branch", "payload",
                                                           "result"};
    UndoOrder order;
    JsonReader reader(payload);
    const Members members = read_object(reader, names, [&](unsigned member) {
        switch (member) {
        case 1:
            read_number(reader, order.branch);
            break;
        case 2:
            order.payload = reader.raw().value_or("");
            break;
        case 3:
            order.result = reader.raw().value_or("");
            break;
        default:
            reader.raw();
            break;
        }
    });
    const bool is_whole = members.has(0) && members.has(1) && members.has(2) && members.has(3);
    return reader.finish() && is_whole ? std::optional{std::move(order)} : std::nullopt;
}

std::expected<BranchRequest, WireError> decode_request(std::string_view xid, std::uint16_t branch,
                                                       std::string_view body) {
    std::expected<BranchRequest, WireError> request; // it is large, so it is read in place
    if (!is_xid(xid)) {
        request = std::unexpected(WireError{"", "the path does not name a transaction id"});
        return request;
    }
    request->xid = xid;
    request->branch = branch;
    JsonReader reader(body);
    read_request(reader, *request, false);
    if (!reader.finish()) {
        request = first_error(reader);
    }
    return request;
}

std::expected<std::vector<BranchRequest>, WireError> decode_request_batch(std::string_view body) {
    return decode_list<BranchRequest>(
        body, "operations",
        [](JsonReader& reader, BranchRequest& request) { read_request(reader, request, true); });
}

std::expected<BranchAnswer, WireError> decode_answer(std::uint16_t status, std::string_view body) {
    BranchAnswer answer;
    // A server that is too busy to run anything answers without a body.
    if (body.empty() && (status == 425 || status == 429 || status == 503)) {
        answer.status = status;
        return answer;
    }
    JsonReader reader(body);
    read_answer(reader, answer);
    if (answer.status != status) {
        reader.complain_about("status", "differs from the HTTP status");
    }
    return finished(reader, answer);
}

std::expected<std::vector<BranchAnswer>, WireError> decode_answer_batch(std::string_view body) {
    return decode_list<BranchAnswer>(body, "answers", read_answer);
}

std::expected<BallotRequest, WireError>
decode_ballot_request(std::string_view xid, std::uint16_t branch, std::string_view body) {
    static constexpr std::array<std::string_view, 3> names{"ballot", "value", "capability"};
    if (!is_xid(xid)) {
        return std::unexpected(WireError{"", "the path does not name a transaction id"});
    }
    BallotRequest request;
    request.xid = xid;
    request.branch = branch;
    JsonReader reader(body);
    const Members members = read_object(reader, names, [&](unsigned member) {
        switch (member) {
        case 0:
            request.ballot = read_ballot(reader);
            if (request.ballot.round == 0 || request.ballot.proposer == 0) {
                reader.complain("round and proposer must be at least 1");
            }
            break;
        case 1:
            request.value = read_word<Outcome>(reader);
            break;
        default:
            read_text(reader, request.capability, max_capability_bytes);
            break;
        }
    });
    if (!members.has(0) || !members.has(2)) {
        reader.complain("needs ballot and capability");
    }
    return finished(reader, request);
}

std::expected<BallotAnswer, WireError> decode_ballot_answer(std::string_view body) {
    static constexpr std::array<std::string_view, 7> names{
        "status", "granted", "promised", "accepted_ballot", "accepted_value", "outcome", "reason"};
    BallotAnswer answer;
    JsonReader reader(body);
    const Members members = read_object(reader, names, [&](unsigned member) {
        switch (member) {
        case 0:
            answer.status = read_status(reader);
            break;
        case 1:
            answer.granted = reader.boolean().value_or(false);
            break;
        case 2:
            answer.promised = read_ballot(reader);
            break;
        case 3:
            answer.accepted_ballot = read_ballot(reader);
            break;
        case 4:
            answer.accepted_value = read_word<Outcome>(reader);
            break;
        case 5:
            answer.outcome = read_word<Outcome>(reader);
            break;
        default:
            answer.reason = read_reason(reader);
            break;
        }
    });
    if (!members.has(0) || !members.has(1) || !members.has(2)) {
        reader.complain("needs status, granted and promised");
    }
    if (members.has(3) != members.has(4)) {
        reader.complain("needs accepted_ballot and accepted_value together");
    }
    return finished(reader, answer);
}

std::expected<BranchStatus, WireError> decode_status(std::string_view body) {
    static constexpr std::array<std::string_view, 1> names{"state"};
    BranchStatus status;
    JsonReader reader(body);
    const Members members = read_object(
        reader, names, [&](unsigned) { status.state = read_word<BranchState>(reader); });
    if (!members.has(0)) {
        reader.complain("needs state");
    }
    return finished(reader, status);
}

} // namespace concordat::wire
