#include "participant-sdk/src/client/documents.hpp"

#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/json_text.hpp"

#include <charconv>
#include <ctime>

namespace concordat::client {

namespace {

using wire::JsonReader;
using wire::ObjectWriter;

void append_branch(std::string& out, const BranchOrder& branch) {
    ObjectWriter object(out);
    object.text("participant", branch.participant);
    object.key("payload");
    out += branch.payload.empty() ? "null" : branch.payload;
    if (branch.timeout) {
        object.text("timeout", write_duration(*branch.timeout));
    }
    if (branch.result) {
        object.boolean("result", true);
    }
    object.end();
}

template <class Item>
void append_list(std::string& out, ObjectWriter& object, std::string_view name,
                 const std::vector<Item>& items, void (*append)(std::string&, const Item&)) {
    object.key(name);
    out += '[';
    for (const Item& item : items) {
        if (out.back() != '[') {
            out += ',';
        }
        append(out, item);
    }
    out += ']';
}

void append_names(std::string& out, const std::vector<std::string>& names) {
    out += '[';
    for (const std::string& name : names) {
        if (out.back() != '[') {
            out += ',';
        }
        wire::append_json_string(out, name);
    }
    out += ']';
}

void append_compensation(std::string& out, const Compensation& compensation) {
    ObjectWriter object(out);
    if (!compensation.participant.empty()) {
        object.text("participant", compensation.participant);
    }
    if (!compensation.payload.empty()) {
        object.key("payload");
        out += compensation.payload;
    }
    if (compensation.timeout) {
        object.text("timeout", write_duration(*compensation.timeout));
    }
    object.end();
}

void append_step(std::string& out, const StepOrder& step) {
    ObjectWriter object(out);
    object.text("name", step.name);
    object.text("participant", step.participant);
    object.key("payload");
    out += step.payload.empty() ? "null" : step.payload;
    if (step.timeout) {
        object.text("timeout", write_duration(*step.timeout));
    }
    if (step.after) {
        object.key("after");
        append_names(out, *step.after);
    }
    if (!step.uses.empty()) {
        object.key("uses");
        append_names(out, step.uses);
    }
    if (step.delay) {
        object.text("delay", write_duration(*step.delay));
    }
    if (step.result) {
        object.boolean("result", true);
    }
    if (step.pivot) {
        object.boolean("pivot", true);
    }
    if (step.compensation) {
        object.key("compensation");
        append_compensation(out, *step.compensation);
    } else if (step.hold) {
        object.key("hold");
        out += "true";
    } else if (step.nothing_to_undo) {
        object.key("compensation");
        out += "null";
    }
    object.end();
}

void append_lock(std::string& out, const TransactionLock& lock) {
    ObjectWriter object(out);
    object.text("name", lock.name);
    if (lock.shared) {
        object.text("mode", "shared");
    }
    if (lock.token != 0) {
        object.number("token", lock.token);
    }
    object.end();
}

// `begun` is asked for by the header Prefer, and `brief_completion` by a second request.
const char* first_wait(WaitFor wait_for) {
    return wait_for == WaitFor::completion ? "completion" : "decision";
}

std::string read_text(JsonReader& reader) {
    if (reader.next() == 'n') { // null
        reader.raw();
        return {};
    }
    return reader.string().value_or("");
}

BranchStatus read_branch(JsonReader& reader) {
    BranchStatus branch;
    reader.lenient_object([&](std::string_view name) {
        if (name == "participant") {
            branch.participant = read_text(reader);
        } else if (name == "phase") {
            branch.state = read_text(reader);
        } else if (name == "last_error") {
            branch.last_error = read_text(reader);
        } else if (name == "step") {
            branch.step = read_text(reader);
        } else if (name == "result") {
            branch.result = reader.raw().value_or("");
        } else if (name == "refusal_code") {
            branch.code = read_text(reader);
        } else if (name == "details") {
            branch.details = reader.raw().value_or("");
        } else {
            reader.raw();
        }
    });
    return branch;
}

void read_outcome(JsonReader& reader, std::optional<Outcome>& outcome) {
    const std::string text = read_text(reader);
    outcome = vocabulary::word_from<Outcome>(text);
    if (!outcome && !text.empty()) {
        reader.complain("is not an outcome");
    }
}

/// The JSON text of one member; empty if the document lacks it.
std::string raw_member(std::string_view document, std::string_view wanted) {
    JsonReader reader(document);
    std::string text;
    reader.lenient_object([&](std::string_view name) {
        if (name == wanted) {
            text = reader.raw().value_or("");
        } else {
            reader.raw();
        }
    });
    return reader.finish() ? text : std::string();
}

} // namespace

std::string write_duration(std::chrono::milliseconds duration) {
    return std::to_string(duration.count()) + "ms";
}

std::string check_payload(std::string_view payload) {
    if (payload.empty()) {
        return {};
    }
    const std::string why = wire::why_no_value(payload);
    return why.empty() ? why : "a payload " + why;
}

std::string check_payloads(const Submission& submission) {
    std::string wrong;
    const auto check = [&wrong](const std::string& payload) {
        if (wrong.empty()) {
            wrong = check_payload(payload);
        }
    };
    for (const BranchOrder& branch : submission.branches) {
        check(branch.payload);
    }
    for (const StepOrder& step : submission.steps) {
        check(step.payload);
        check(step.compensation ? step.compensation->payload : std::string{});
    }
    return wrong;
}

std::string write_submission(const Submission& submission, Mode mode, bool joined) {
    std::string out;
    ObjectWriter object(out);
    const bool is_saga = submission.protocol == Protocol::saga || !submission.steps.empty();
    object.text("protocol", name_of(is_saga ? Protocol::saga : submission.protocol));
    object.text("mode", name_of(mode));
    if (joined) {
        object.boolean("joined", true);
    }
    if (!submission.steps.empty()) {
        append_list(out, object, "steps", submission.steps, append_step);
    }
    if (!is_saga || !submission.branches.empty()) {
        append_list(out, object, "branches", submission.branches, append_branch);
    }
    if (submission.timeout) {
        object.text("timeout", write_duration(*submission.timeout));
    }
    if (!submission.metadata.empty()) {
        object.key("metadata");
        out += '{';
        for (const auto& [key, value] : submission.metadata) {
            if (out.back() != '{') {
                out += ',';
            }
            wire::append_json_string(out, key);
            out += ':';
            wire::append_json_string(out, value);
        }
        out += '}';
    }
    object.text("wait_for", first_wait(submission.wait_for));
    if (!submission.locks.empty()) {
        append_list(out, object, "locks", submission.locks, append_lock);
    }
    object.end();
    return out;
}

std::string write_branch(const BranchOrder& branch) {
    std::string out;
    append_branch(out, branch);
    return out;
}

std::string write_step(const StepOrder& step) {
    std::string out;
    append_step(out, step);
    return out;
}

std::string write_commit(const std::vector<std::string>& steps, WaitFor wait_for) {
    std::string out;
    ObjectWriter object(out);
    object.key("steps");
    append_names(out, steps);
    object.text("wait_for", first_wait(wait_for));
    object.end();
    return out;
}

std::string write_wait_for(WaitFor wait_for) {
    return std::string(R"({"wait_for":")") + first_wait(wait_for) + "\"}";
}

std::string write_registration(const ParticipantRegistration& where, bool wants_secret) {
    std::string out;
    ObjectWriter object(out);
    object.text("base_url", where.base_url);
    if (where.call_timeout) {
        object.text("call_timeout", write_duration(*where.call_timeout));
    }
    if (where.max_concurrent_calls) {
        object.number("max_concurrent_calls", *where.max_concurrent_calls);
    }
    if (!where.metadata_keys.empty()) {
        object.key("metadata_keys");
        append_names(out, where.metadata_keys);
    }
    if (wants_secret) {
        object.boolean("wants_secret", true);
    }
    object.end();
    return out;
}

ClientResult<TransactionStatus> read_transaction(std::string_view body) {
    TransactionStatus status;
    JsonReader reader(body);
    reader.lenient_object([&](std::string_view name) {
        if (name == "xid") {
            status.xid = read_text(reader);
        } else if (name == "state") {
            status.state = read_text(reader);
        } else if (name == "outcome") {
            read_outcome(reader, status.outcome);
        } else if (name == "reason") {
            status.reason = read_text(reader);
        } else if (name == "detail") {
            status.detail = read_text(reader);
        } else if (name == "refusal_code") {
            status.code = read_text(reader);
        } else if (name == "details") {
            status.details = reader.raw().value_or("");
        } else if (name == "details_expired") {
            status.details_expired = reader.boolean().value_or(false);
        } else if (name == "conflict") {
            status.conflict = reader.boolean();
        } else if (name == "log_index") {
            status.changed_index = reader.integer(0, UINT64_MAX).value_or(0);
        } else if (name == "waits_for_locks") {
            status.waits_for_locks = reader.boolean().value_or(false);
        } else if (name == "branches") {
            reader.array([&](std::size_t) { status.branches.push_back(read_branch(reader)); });
        } else {
            reader.raw();
        }
    });
    if (status.xid.empty() || status.state.empty()) {
        reader.complain("needs xid and state");
    }
    if (!reader.finish()) {
        return std::unexpected(ClientError{
            "bad-answer", "the answer is not a transaction: " + reader.complaints().front().detail,
            Effect::unknown, false, 0, status.xid});
    }
    return status;
}

ClientResult<BranchStatus> read_step(std::string_view body) {
    JsonReader reader(body);
    BranchStatus status = read_branch(reader);
    if (status.state.empty()) {
        reader.complain("needs phase");
    }
    if (!reader.finish()) {
        return std::unexpected(
            ClientError{"bad-answer",
                        "the answer is not a step: " + reader.complaints().front().detail,
                        Effect::unknown,
                        false,
                        0,
                        {}});
    }
    return status;
}

ClientResult<std::uint16_t> read_branch_number(std::string_view step) {
    const std::string text = raw_member(step, "branch");
    if (const auto number = JsonReader(text).integer(0, UINT16_MAX)) {
        return static_cast<std::uint16_t>(*number);
    }
    return std::unexpected(
        ClientError{"bad-answer", "the step has no branch", Effect::unknown, false, 0, {}});
}

std::chrono::system_clock::time_point read_creation_time(std::string_view transaction) {
    const std::string text = raw_member(transaction, "created_at"); // "2026-01-31T08:00:00.000Z"
    std::tm utc{};
    const char* const rest = ::strptime(text.c_str(), "\"%Y-%m-%dT%H:%M:%S", &utc);
    if (rest == nullptr) {
        return {};
    }
    double fraction = 0;
    std::from_chars(rest, text.data() + text.size(), fraction);
    return std::chrono::system_clock::from_time_t(::timegm(&utc)) +
           std::chrono::round<std::chrono::milliseconds>(std::chrono::duration<double>(fraction));
}

ClientError read_problem(int status, std::string_view body) {
    // Without a problem document nobody knows what a server, or a proxy before it, has done.
    ClientError error{.code = "bad-answer",
                      .detail = "HTTP status " + std::to_string(status),
                      .effect = Effect::unknown,
                      .retryable = status == 429 || status >= 500,
                      .http_status = status,
                      .xid = {}};
    JsonReader reader(body);
    ClientError parsed = error;
    std::string effect;
    reader.lenient_object([&](std::string_view name) {
        if (name == "code") {
            parsed.code = read_text(reader);
        } else if (name == "detail") {
            parsed.detail = read_text(reader);
        } else if (name == "effect") {
            effect = read_text(reader);
        } else if (name == "retryable") {
            parsed.retryable = reader.boolean().value_or(false);
        } else if (name == "xid") {
            parsed.xid = read_text(reader);
        } else {
            reader.raw();
        }
    });
    if (!reader.finish() || effect.empty()) {
        return error;
    }
    parsed.effect = vocabulary::word_from<Effect>(effect).value_or(Effect::unknown);
    return parsed;
}

} // namespace concordat::client
