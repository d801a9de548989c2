#include "coordinator/api/locks/lock_requests.hpp"

#include "coordinator/api/query_reading.hpp"
#include "coordinator/core/locks/lock_table.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/duration_text.hpp"

#include <algorithm>
#include <charconv>
#include <system_error>
#include <utility>

namespace concordat::api {
namespace {

using wire::JsonReader;

constexpr std::size_t most_locks = 64; ///< of a claim
constexpr int hexadecimal = 16;
constexpr core::Duration shortest_lease = std::chrono::seconds{1};
constexpr core::Duration usual_lease = std::chrono::seconds{15};
constexpr const char* not_a_name = "must match [A-Za-z0-9._:/-]{1,128}";
constexpr const char* not_an_id = "must match [A-Za-z0-9._-]{8,64}; take a random one";

bool is_of(std::string_view text, std::string_view marks, std::size_t shortest,
           std::size_t longest) {
    return text.size() >= shortest && text.size() <= longest &&
           std::ranges::all_of(text, [marks](char c) {
               return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                      marks.find(c) != std::string_view::npos;
           });
}

void read_name(JsonReader& reader, std::string& out) {
    const auto text = reader.string();
    if (text && !is_lock_name(*text)) {
        reader.complain(not_a_name);
    }
    out = text.value_or("");
}

void read_id(JsonReader& reader, std::string& out) {
    const auto text = reader.string();
    if (text && !is_claim_id(*text)) {
        reader.complain(not_an_id);
    }
    out = text.value_or("");
}

/// One of the same session, or of another one, whose id then stands before it with a slash.
void read_outer(JsonReader& reader, std::string& out) {
    const std::string text = reader.string().value_or("");
    const std::size_t slash = text.find('/');
    const bool is_own = slash == std::string::npos;
    const std::string_view claim = std::string_view(text).substr(is_own ? 0 : slash + 1);
    if (!text.empty() &&
        (!is_claim_id(claim) || (!is_own && !is_of(text.substr(0, slash), "._-", 1, 128)))) {
        reader.complain("must be a claim, or a session, a slash and its claim");
    }
    out = text;
}

void read_lease(JsonReader& reader, core::Duration& out) {
    std::optional<core::Duration> ttl;
    read_duration(reader, ttl);
    if (ttl && (*ttl < shortest_lease || *ttl > core::longest_lease)) {
        reader.complain("must be from 1s to 60s");
    }
    out = ttl.value_or(usual_lease);
}

void read_delay(JsonReader& reader, core::Duration& out) {
    const auto text = reader.string();
    const auto delay = wire::parse_duration(text.value_or("0s"));
    if (!delay || *delay > core::longest_delay) {
        reader.complain("must be a duration of at most 60s");
    }
    out = delay.value_or(core::Duration::zero());
}

/// False when the member is none of these.
bool read_session_member(JsonReader& reader, std::string_view key,
                         core::OpenSessionRequest& session) {
    if (key == "owner") {
        read_name(reader, session.owner);
    } else if (key == "key") {
        read_id(reader, session.key);
    } else if (key == "ttl") {
        read_lease(reader, session.ttl);
    } else if (key == "delay") {
        read_delay(reader, session.delay);
    } else if (key == "metadata") {
        read_metadata(reader, session.metadata);
    } else {
        return false;
    }
    return true;
}

void read_lock(JsonReader& reader, std::vector<core::LockWish>& locks, bool may_join) {
    core::LockWish lock;
    std::optional<std::string> mode;
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "name") {
            read_name(reader, lock.name);
        } else if (key == "mode") {
            mode = reader.string();
            if (mode && *mode != "shared" && *mode != "exclusive") {
                reader.complain("must be exclusive or shared");
            }
        } else if (key == "slots") {
            lock.slots =
                static_cast<std::uint32_t>(reader.integer(1, core::most_slots).value_or(1));
        } else if (key == "token" && may_join) {
            lock.token = reader.integer(0, UINT64_MAX >> 1U).value_or(0);
        } else {
            reader.unknown_member();
        }
    });
    if (lock.slots > 1 && mode == "exclusive") {
        reader.complain_about("slots", "are shared: leave out the mode");
    }
    lock.is_shared = lock.slots > 1 || (lock.slots == 0 && mode == "shared");
    lock.slots = lock.slots == 1 ? 0 : lock.slots; // which is an exclusive lock
    if (is_object && lock.name.empty()) {
        reader.complain_about("name", "is missing");
    } else if (std::ranges::find(locks, lock.name, &core::LockWish::name) != locks.end()) {
        reader.complain_about("name", "is there already");
    }
    locks.push_back(std::move(lock));
}

void read_locks(JsonReader& reader, std::vector<core::LockWish>& locks, bool may_join = false) {
    reader.array([&](std::size_t index) {
        if (index < most_locks) {
            read_lock(reader, locks, may_join);
        } else {
            reader.raw();
            if (index == most_locks) {
                reader.complain("is one too many: at most 64 locks go together");
            }
        }
    });
    if (locks.empty() && !may_join) {
        reader.complain("must name a lock");
    }
}

std::string read_place(std::string& out, const std::string& value) {
    out = value;
    return is_lock_name(value) ? "" : not_a_cursor;
}

std::string read_owner(std::string& out, const std::string& value) {
    out = value;
    return is_lock_name(value) ? "" : not_a_name;
}

std::string read_version(std::uint64_t& out, const std::string& value) {
    const auto [end, error] =
        std::from_chars(value.data(), value.data() + value.size(), out, hexadecimal);
    const bool is_number = error == std::errc{} && end == value.data() + value.size();
    return is_number ? "" : "must be the version of a lock";
}

std::string read_token(std::uint64_t& out, const std::string& value) {
    const auto token = parse_number<std::uint64_t>(value);
    out = token.value_or(0);
    return token ? "" : "must be the token of a lock";
}

} // namespace

bool is_lock_name(std::string_view text) {
    return is_of(text, "._:/-", 1, 128);
}

std::optional<Problem> objection_to_locks(const Identity& caller,
                                          const std::vector<core::LockWish>& locks) {
    const std::vector<std::string>& prefixes = caller.lock_prefixes;
    for (const core::LockWish& lock : locks) {
        if (prefixes.empty() || std::ranges::any_of(prefixes, [&lock](const std::string& prefix) {
                return lock.name.starts_with(prefix);
            })) {
            continue;
        }
        std::string allowed;
        for (const std::string& prefix : prefixes) {
            allowed += (allowed.empty() ? "" : " or ") + prefix;
        }
        return Problem{.code = ProblemCode::forbidden,
                       .detail = caller.name + " may take locks whose names begin with " + allowed +
                                 ", and not " + lock.name};
    }
    return std::nullopt;
}

bool is_claim_id(std::string_view text) {
    return is_of(text, "._-", 8, 64);
}

void read_locks_of_transaction(JsonReader& reader, std::vector<core::LockWish>& locks) {
    read_locks(reader, locks, true);
    const auto joins = [](const core::LockWish& lock) { return lock.token != 0; };
    if (std::ranges::any_of(locks, joins) && !std::ranges::all_of(locks, joins)) {
        reader.complain("need a token each, or none: a transaction waits for locks, or joins those "
                        "that you hold");
    }
}

Decoded<core::OpenSessionRequest> decode_session(std::string_view body) {
    JsonReader reader(body);
    core::OpenSessionRequest session;
    session.ttl = usual_lease;
    const bool is_object = reader.object([&](std::string_view key) {
        if (!read_session_member(reader, key, session)) {
            reader.unknown_member();
        }
    });
    if (is_object && session.owner.empty()) {
        reader.complain_about("owner", "is missing: who asks?");
    }
    return finished(reader, std::move(session));
}

Decoded<core::Metadata> decode_description(std::string_view body) {
    JsonReader reader(body);
    std::optional<core::Metadata> metadata;
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "metadata") {
            read_metadata(reader, metadata.emplace());
        } else {
            reader.unknown_member();
        }
    });
    if (is_object && !metadata) {
        reader.complain_about("metadata", "is missing; {} takes it away");
    }
    return finished(reader, metadata.value_or(core::Metadata{}));
}

Decoded<std::string> decode_done(std::string_view body) {
    JsonReader reader(body);
    std::string name;
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "name") {
            read_name(reader, name);
        } else {
            reader.unknown_member();
        }
    });
    if (is_object && name.empty()) {
        reader.complain_about("name", "is missing: of what is done");
    }
    return finished(reader, std::move(name));
}

Decoded<core::ClaimRequest> decode_claim(std::string_view body) {
    JsonReader reader(body);
    core::ClaimRequest claim;
    core::OpenSessionRequest session;
    session.ttl = usual_lease;
    bool has_locks = false;
    bool opens = false;
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "session") {
            claim.session = core::SessionId{reader.string().value_or("")};
        } else if (key == "claim") {
            read_id(reader, claim.claim);
        } else if (key == "under") {
            read_outer(reader, claim.under);
        } else if (key == "locks") {
            has_locks = true;
            read_locks(reader, claim.locks);
        } else if (key == "queue") {
            claim.may_wait = reader.boolean().value_or(true);
        } else if (read_session_member(reader, key, session)) {
            opens = true;
        } else {
            reader.unknown_member();
        }
    });
    if (!is_object) {
        return finished(reader, std::move(claim));
    }
    if (claim.claim.empty()) {
        reader.complain_about("claim", "is missing: a random id, so that this request can be "
                                       "repeated when its answer is lost");
    }
    if (!has_locks) {
        reader.complain_about("locks", "is missing");
    }
    if (claim.session.empty() == !opens) {
        reader.complain(opens ? "has a session: leave out what opens another one"
                              : "needs session or owner");
    } else if (opens && session.owner.empty()) {
        reader.complain_about("owner", "is missing: who asks?");
    }
    if (opens) {
        session.key = session.key.empty() ? claim.claim : session.key;
        claim.opens = std::move(session);
    }
    return finished(reader, std::move(claim));
}

void parse_lock_query(std::string_view query, core::GetLockRequest& request,
                      std::vector<Complaint>& complaints) {
    for_each_parameter(query, complaints, [&](const std::string& name, const std::string& value) {
        if (name == "unless_token") {
            return read_token(request.unless_token.emplace(), value);
        }
        return name == "unless_version" ? read_version(request.unless_version.emplace(), value)
                                        : std::string(unknown_parameter);
    });
}

std::string parse_done_query(std::string_view query, std::vector<Complaint>& complaints) {
    std::string done;
    for_each_parameter(query, complaints, [&](const std::string& name, const std::string& value) {
        return name == "name" ? read_owner(done, value) : std::string(unknown_parameter);
    });
    if (complaints.empty() && done.empty()) {
        complaints.push_back({Complaint::Place::query, "name", "is missing: of what was done"});
    }
    return done;
}

void parse_free_query(std::string_view query, core::FreeLockRequest& request,
                      std::vector<Complaint>& complaints) {
    for_each_parameter(query, complaints, [&](const std::string& name, const std::string& value) {
        if (name == "token") {
            return read_token(request.token, value);
        }
        if (name != "reason") {
            return std::string(unknown_parameter);
        }
        request.why = value;
        return std::string(wire::count_characters(value) > max_reason_length
                               ? "must be at most 1024 characters"
                               : "");
    });
    if (complaints.empty() && request.token == 0) {
        complaints.push_back({Complaint::Place::query, "token",
                              "is missing: that of the hold to end, as GET says it"});
    }
}

void parse_locks_query(std::string_view query, core::ListLocksRequest& request,
                       std::vector<Complaint>& complaints) {
    for_each_parameter(query, complaints, [&](const std::string& name, const std::string& value) {
        if (name == "name_prefix") {
            return read_owner(request.prefix, value);
        }
        if (name == "contended") {
            request.only_contended = value == "true";
            return std::string(value == "true" || value == "false" ? "" : "must be true or false");
        }
        if (name == "owner") {
            return read_owner(request.owner, value);
        }
        if (name == "cursor") {
            return read_place(request.after, value);
        }
        return name == "limit" ? page_limit(request.limit, value) : std::string(unknown_parameter);
    });
}

void parse_sessions_query(std::string_view query, core::ListSessionsRequest& request,
                          std::vector<Complaint>& complaints) {
    for_each_parameter(query, complaints, [&](const std::string& name, const std::string& value) {
        if (name == "owner") {
            return read_owner(request.owner, value);
        }
        if (name == "cursor") {
            return read_place(request.after, value);
        }
        return name == "limit" ? page_limit(request.limit, value) : std::string(unknown_parameter);
    });
}

core::SessionId parse_claim_query(std::string_view query, std::vector<Complaint>& complaints) {
    core::SessionId session;
    for_each_parameter(query, complaints, [&](const std::string& name, const std::string& value) {
        if (name != "session") {
            return std::string(unknown_parameter);
        }
        session = core::SessionId{value};
        return std::string();
    });
    if (complaints.empty() && session.empty()) {
        complaints.push_back({Complaint::Place::query, "session", "is missing"});
    }
    return session;
}

} // namespace concordat::api
