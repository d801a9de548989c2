#include "coordinator/api/transactions/transaction_requests.hpp"

#include "coordinator/api/access.hpp"
#include "coordinator/api/locks/lock_requests.hpp"
#include "coordinator/api/query_reading.hpp"
#include "coordinator/api/transactions/saga_requests.hpp"
#include "coordinator/core/transactions/views.hpp"
#include "participant-sdk/base/transport/sha256.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/duration_text.hpp"
#include "participant-sdk/base/wire/hex.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/json_text.hpp"
#include "participant-sdk/base/wire/json_value.hpp"

#include <algorithm>
#include <set>

namespace concordat::api {
namespace {

using wire::JsonReader;

constexpr std::uint64_t highest_round = UINT32_MAX;
constexpr std::uint64_t highest_proposer = UINT16_MAX;

void read_wait_for(JsonReader& reader, std::optional<core::WaitFor>& out) {
    const auto text = reader.string();
    if (!text) {
        return;
    }
    if (*text == "begun") {
        out = core::WaitFor::begun;
    } else if (*text == "decision") {
        out = core::WaitFor::decision;
    } else if (*text == "completion") {
        out = core::WaitFor::completion;
    } else {
        reader.complain("must be begun, decision or completion");
    }
}

core::BranchSpec read_branch(JsonReader& reader) {
    core::BranchSpec branch;
    bool named = false;
    const bool is_object = reader.object({"payload"}, [&](std::string_view key) {
        if (key == "participant") {
            named = true;
            const auto text = reader.string();
            auto name = text ? core::parse_participant_name(*text) : std::nullopt;
            if (name) {
                branch.participant = std::move(*name);
            } else if (text) {
                reader.complain("must match [a-z0-9-]{1,63}");
            }
        } else if (key == "payload") {
            if (const auto raw = reader.raw()) {
                branch.payload = std::make_shared<const std::string>(*raw);
            }
        } else if (key == "timeout") {
            read_duration(reader, branch.call_timeout);
        } else if (key == "result") {
            branch.wants_result = reader.boolean().value_or(false);
        } else {
            reader.unknown_member();
        }
    });
    if (is_object && !named) {
        reader.complain_about("participant", "is missing");
    }
    if (is_object && !branch.payload) {
        reader.complain_about("payload", "is missing");
    }
    return branch;
}

void read_branches(JsonReader& reader, std::vector<core::BranchSpec>& out) {
    reader.array([&](std::size_t) {
        if (out.size() == max_branches_read) {
            reader.raw();
            return;
        }
        out.push_back(read_branch(reader));
    });
}

Decoded<DecideBody> decode_decide(std::string_view body, bool may_explain) {
    JsonReader reader(or_empty_object(body));
    DecideBody out;
    reader.object([&](std::string_view key) {
        if (key == "wait_for") {
            read_wait_for(reader, out.wait_for);
        } else if (key == "reason" && may_explain) {
            read_text(reader, out.reason, max_reason_length);
        } else if (key == "by_operator" && may_explain) {
            out.by_operator = reader.boolean().value_or(false);
        } else if (key == "steps" && !may_explain) {
            out.steps.emplace();
            reader.array([&](std::size_t) {
                read_text(reader, out.steps->emplace_back(), max_reason_length);
            });
        } else if (key == "counts" && !may_explain) {
            read_counts(reader, out.counts);
        } else {
            reader.unknown_member();
        }
    });
    if (!reader.broken() && out.by_operator && wire::is_blank(out.reason)) {
        reader.complain_about("reason", "is required of an operator");
    }
    return finished(reader, std::move(out));
}

void read_ballot(JsonReader& reader, core::Ballot& out) {
    bool has_round = false;
    bool has_proposer = false;
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "round") {
            has_round = true;
            out.round = static_cast<std::uint32_t>(reader.integer(1, highest_round).value_or(1));
        } else if (key == "proposer") {
            has_proposer = true;
            out.proposer =
                static_cast<std::uint16_t>(reader.integer(1, highest_proposer).value_or(1));
        } else {
            reader.unknown_member();
        }
    });
    if (is_object && !has_round) {
        reader.complain_about("round", "is missing");
    }
    if (is_object && !has_proposer) {
        reader.complain_about("proposer", "is missing");
    }
}

Decoded<BallotBody> decode_ballot(std::string_view body, bool with_value) {
    JsonReader reader(body);
    BallotBody out;
    std::set<std::string_view> missing{"ballot", "capability"};
    if (with_value) {
        missing.insert("value");
    }
    const bool is_object = reader.object([&](std::string_view key) {
        missing.erase(key);
        if (key == "ballot") {
            read_ballot(reader, out.ballot);
        } else if (key == "capability") {
            read_text(reader, out.capability, max_capability_bytes);
        } else if (key == "value" && with_value) {
            read_word(reader, out.value);
        } else {
            reader.unknown_member();
        }
    });
    if (is_object && !reader.broken()) {
        for (const std::string_view member : missing) {
            reader.complain_about(member, "is missing");
        }
    }
    return finished(reader, std::move(out));
}

void append_duration(std::string& out, std::optional<core::Duration> duration) {
    append_field(out, duration ? std::to_string(duration->count()) : std::string());
}

/// `form` says which payloads are the same. `content` is a buffer.
template <class Form>
std::string digest_with(const core::BeginRequest& request, std::string& content, const Form& form) {
    constexpr std::size_t usual_bytes = 128;
    content.clear();
    content.reserve(usual_bytes);
    content += "concordat-begin-1;";
    constexpr std::string_view letters = "23s"; // by Protocol
    content += letters[static_cast<std::size_t>(request.protocol)];
    content += request.mode == core::Mode::interactive ? (request.joined ? 'j' : 'i') : 's';
    append_duration(content, request.timeout);
    append_field(content, std::to_string(request.metadata.size()));
    for (const auto& [key, value] : request.metadata) {
        append_field(content, key);
        append_field(content, value);
    }
    append_field(content, std::to_string(request.branches.size()));
    transport::Sha256 digest;
    for (const core::BranchSpec& branch : request.branches) {
        append_field(content, branch.participant.value());
        const auto& payload = form(*branch.payload);
        wire::append_json_number(content, payload.size());
        content += ':';
        digest.add(content);
        digest.add(payload); // which may be large
        content.clear();
        append_duration(content, branch.call_timeout);
        content += branch.wants_result ? "r" : "";
        if (branch.step) {
            append_step(content, *branch.step);
        }
    }
    // Not the tokens: whoever repeats a request may hold the locks anew.
    for (const core::LockWish& lock : request.locks) {
        content += lock.is_shared ? "s" : "x";
        content += lock.slots > 0 ? std::to_string(lock.slots) : "";
        append_field(content, lock.name);
    }
    digest.add(content);
    return digest.finish();
}

constexpr const char* not_a_duration = "must be a duration such as 250ms, 10s, 5m or 1h";

std::string get_parameter(core::GetRequest& request, std::string_view name,
                          const std::string& value) {
    if (name == "consistency") {
        if (value != "stale" && value != "linearizable") {
            return "must be linearizable or stale";
        }
        request.stale_allowed = value == "stale";
    } else if (name == "wait_index") {
        const auto index = parse_number<std::uint64_t>(value);
        if (!index) {
            return "must be a log index";
        }
        request.wait_index = core::LogIndex{*index};
    } else if (name == "wait") {
        request.wait_limit = wire::parse_duration(value);
        return request.wait_limit ? "" : not_a_duration;
    } else {
        return unknown_parameter;
    }
    return {};
}

} // namespace

Decoded<core::BeginRequest> decode_begin(std::string_view body, bool* has_wait_for) {
    JsonReader reader(body);
    core::BeginRequest out;
    std::optional<core::WaitFor> wait_for;
    std::vector<core::BranchSpec> steps;
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "branches") {
            read_branches(reader, out.branches);
        } else if (key == "steps") {
            read_steps(reader, steps);
        } else if (key == "protocol") {
            read_word(reader, out.protocol);
        } else if (key == "mode") {
            read_word(reader, out.mode);
        } else if (key == "joined") {
            out.joined = reader.boolean().value_or(false);
        } else if (key == "timeout") {
            read_duration(reader, out.timeout);
        } else if (key == "metadata") {
            read_metadata(reader, out.metadata);
        } else if (key == "wait_for") {
            read_wait_for(reader, wait_for);
        } else if (key == "locks") {
            read_locks_of_transaction(reader, out.locks);
        } else {
            reader.unknown_member();
        }
    });
    out.wait_for = wait_for.value_or(core::WaitFor::decision);
    if (has_wait_for != nullptr) {
        *has_wait_for = wait_for.has_value();
    }
    // Generated clients send empty lists where nothing was said.
    const bool is_saga = out.protocol == core::Protocol::saga;
    const std::string_view own = is_saga ? "steps" : "branches";
    const std::string_view others = is_saga ? "branches" : "steps";
    const bool has_others = !(is_saga ? out.branches : steps).empty();
    if (is_saga) {
        out.branches = std::move(steps);
    }
    if (out.joined && (!is_saga || out.mode != core::Mode::interactive)) {
        reader.complain_about("joined", "needs the protocol saga and the mode interactive");
    } else if (is_object && has_others) {
        reader.complain_about(others, is_saga ? "must be empty: a saga has steps instead"
                                              : "must be empty: only the protocol saga has steps");
    } else if (is_object && out.branches.empty() && out.mode == core::Mode::submit) {
        reader.complain_about(own, "must not be empty");
    } else if (is_object && is_saga && !out.branches.empty() &&
               out.mode == core::Mode::interactive) {
        reader.complain_about(own, "come one by one in mode interactive: POST "
                                   "/v1/transactions/{xid}/steps");
    }
    return finished(reader, std::move(out));
}

Decoded<core::BranchSpec> decode_branch(std::string_view body) {
    JsonReader reader(body);
    core::BranchSpec branch = read_branch(reader);
    return finished(reader, std::move(branch));
}

Decoded<DecideBody> decode_commit(std::string_view body) {
    return decode_decide(body, false);
}

Decoded<DecideBody> decode_abort(std::string_view body) {
    return decode_decide(body, true);
}

Decoded<BallotBody> decode_promise(std::string_view body) {
    return decode_ballot(body, false);
}

Decoded<BallotBody> decode_accept(std::string_view body) {
    return decode_ballot(body, true);
}

core::Digest digest_of(const core::BeginRequest& request) {
    std::string buffer;
    return {digest_with(request, buffer,
                        [](const std::string& payload) -> const std::string& { return payload; }),
            digest_with(request, buffer,
                        [](const std::string& payload) { return wire::canonical_value(payload); })};
}

std::uint64_t enlist_key_of(std::string_view key, const core::BranchSpec& branch) {
    if (key.empty()) {
        return 0;
    }
    std::string content;
    append_field(content, key);
    append_field(content, branch.participant.value());
    append_field(content, wire::canonical_value(*branch.payload));
    std::uint64_t hash = 0;
    for (const char byte : transport::sha256(content).substr(0, sizeof hash)) {
        hash = hash << 8U | static_cast<unsigned char>(byte);
    }
    return hash | 1U;
}

core::Xid xid_of_key(std::string_view key, const core::Digest& digest, std::string_view caller) {
    constexpr std::size_t request_digits = 40;
    constexpr std::size_t caller_digits = 8;
    const auto digits_of = [](std::string_view text) {
        return wire::to_hex(transport::sha256(text));
    };
    return core::make_key_xid(digits_of(digest.value + std::string{key}).substr(0, request_digits),
                              caller.empty() ? std::string{}
                                             : digits_of(caller).substr(0, caller_digits));
}

void parse_get_query(std::string_view query, core::GetRequest& request,
                     std::vector<Complaint>& complaints) {
    for_each_parameter(query, complaints, [&](const std::string& name, const std::string& value) {
        return get_parameter(request, name, value);
    });
}

} // namespace concordat::api
