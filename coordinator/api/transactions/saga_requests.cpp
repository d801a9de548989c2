#include "coordinator/api/transactions/saga_requests.hpp"

#include "coordinator/core/transactions/saga/plan.hpp"
#include "participant-sdk/base/transport/sha256.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/json_text.hpp"
#include "participant-sdk/base/wire/json_value.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"

#include <algorithm>

namespace concordat::api {
namespace {

using wire::JsonReader;

constexpr std::size_t max_name_bytes = 32;
constexpr std::size_t max_callers = 16;
constexpr std::size_t max_endpoint_bytes = 200;
constexpr std::uint64_t most_requests_of_a_part = 999'999'999;

bool is_step_name(std::string_view text) {
    return !text.empty() && text.size() <= max_name_bytes && std::ranges::all_of(text, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-';
    });
}

void read_participant(JsonReader& reader, core::ParticipantName& out) {
    const auto text = reader.string();
    if (auto name = core::parse_participant_name(text.value_or(""))) {
        out = std::move(*name);
    } else if (text) {
        reader.complain("must match [a-z0-9-]{1,63}");
    }
}

void read_payload(JsonReader& reader, core::SharedBytes& out) {
    if (const auto raw = reader.raw()) {
        out = std::make_shared<const std::string>(*raw);
    }
}

/// Nothing at all, if the member is null.
std::optional<core::Undo> read_undo(JsonReader& reader) {
    if (reader.next() == 'n') {
        reader.raw();
        return std::nullopt;
    }
    core::Undo undo;
    bool writes_unset_fields = false;
    reader.object({"payload", "participant", "timeout"}, [&](std::string_view key) {
        if (key != "payload" && reader.next() == 'n') {
            reader.raw();
            writes_unset_fields = true;
        } else if (key == "participant") {
            read_participant(reader, undo.participant);
        } else if (key == "payload") {
            read_payload(reader, undo.payload);
        } else if (key == "timeout") {
            read_duration(reader, undo.call_timeout);
        } else {
            reader.unknown_member();
        }
    });
    if (writes_unset_fields && undo.payload && *undo.payload == "null") {
        reader.complain_about("payload", "is null among other nulls: leave it out to send the "
                                         "step's payload, or leave the others out to send null");
    }
    return undo;
}

std::shared_ptr<const core::JoinedRequest> read_joined(JsonReader& reader) {
    core::JoinedRequest request;
    reader.object([&](std::string_view key) {
        if (key == "callers") {
            reader.array([&](std::size_t index) {
                core::ParticipantName caller;
                read_participant(reader, caller);
                if (index < max_callers) {
                    request.callers.push_back(std::move(caller));
                } else if (index == max_callers) {
                    reader.complain("is one too many: a step names at most 16 callers");
                }
            });
        } else if (key == "endpoint") {
            read_text(reader, request.endpoint, max_endpoint_bytes);
        } else {
            reader.unknown_member();
        }
    });
    return std::make_shared<const core::JoinedRequest>(std::move(request));
}

class StepReader {
public:
    /// `alone`: of an interactive saga, whose request has further members.
    StepReader(JsonReader& reader, std::vector<core::BranchSpec>& steps, core::StepRequest* alone)
        : reader_(reader), steps_(steps), alone_(alone) {}

    void read() {
        const std::size_t place = steps_.size();
        core::BranchSpec branch;
        core::Step step;
        has_after_ = false;
        has_compensation_ = false;
        const bool is_object =
            reader_.object({"payload", "compensation"},
                           [&](std::string_view key) { read_member(key, branch, step); });
        if (!is_object) {
            return;
        }
        if (!has_after_ && place > 0) {
            step.after |= core::step_bit(place - 1);
        }
        step.after |= step.uses;
        if (step.joined) {
            if (branch.payload && *branch.payload != "null") {
                reader_.complain_about("payload",
                                       "is not for a joined step: its request has done the work");
            }
            branch.payload = std::make_shared<const std::string>("null");
            step.hold = true;
        } else if (alone_ != nullptr && (!alone_->counts.empty() || !alone_->failure.empty())) {
            reader_.complain_about(alone_->counts.empty() ? "failure" : "counts",
                                   "is only for a joined step");
        }
        if (branch.wants_result && step.joined) {
            reader_.complain_about("result", "is not for a joined step: its response carries that");
        }
        branch.wants_result &= step.hold; // other steps always return theirs
        check(branch, step);
        has_pivot_ |= step.pivot;
        branch.step = std::make_shared<const core::Step>(std::move(step));
        steps_.push_back(std::move(branch));
    }

private:
    void read_member(std::string_view key, core::BranchSpec& branch, core::Step& step) {
        if (key == "name") {
            read_name(step.name);
        } else if (key == "participant") {
            read_participant(reader_, branch.participant);
        } else if (key == "payload") {
            read_payload(reader_, branch.payload);
        } else if (key == "timeout") {
            read_duration(reader_, branch.call_timeout);
        } else if (key == "compensation") {
            has_compensation_ = true;
            step.undo = read_undo(reader_);
            if (alone_ != nullptr && step.undo && !step.undo->participant.empty()) {
                reader_.complain_about("participant", "must be the step's own");
            }
        } else if (key == "result") {
            branch.wants_result = reader_.boolean().value_or(false);
        } else if (key == "hold") {
            step.hold = reader_.boolean().value_or(false);
        } else if (key == "joined" && alone_ != nullptr) {
            step.joined = read_joined(reader_);
        } else if (key == "counts" && alone_ != nullptr) {
            read_counts(reader_, alone_->counts);
        } else if (key == "failure" && alone_ != nullptr) {
            read_text(reader_, alone_->failure, max_reason_length);
        } else if (alone_ != nullptr || !read_place(key, step)) {
            reader_.unknown_member();
        }
    }

    /// Where it stands among the others. False when the member is none of these.
    bool read_place(std::string_view key, core::Step& step) {
        if (key == "after") {
            has_after_ = true;
            step.after = read_earlier();
        } else if (key == "uses") {
            step.uses = read_earlier();
            for (std::size_t i = 0; i < steps_.size(); ++i) {
                steps_[i].wants_result |=
                    (step.uses & core::step_bit(i)) != 0 && steps_[i].step->hold;
            }
        } else if (key == "delay") {
            std::optional<core::Duration> delay;
            read_duration(reader_, delay);
            step.delay = delay.value_or(core::Duration::zero());
        } else if (key == "pivot") {
            step.pivot = reader_.boolean().value_or(false);
        } else {
            return false;
        }
        return true;
    }

    void read_name(std::string& out) {
        const auto text = reader_.string();
        if (!text) {
            return;
        }
        if (!is_step_name(*text)) {
            reader_.complain("must match [a-z0-9-]{1,32}");
        } else if (find(*text) != 0) {
            reader_.complain("is the name of an earlier step as well");
        }
        out = *text;
    }

    core::StepSet read_earlier() {
        core::StepSet found = 0;
        reader_.array([&](std::size_t) {
            const auto name = reader_.string();
            const core::StepSet step = name ? find(*name) : 0;
            if (name && step == 0) {
                reader_.complain("is not the name of an earlier step");
            }
            found |= step;
        });
        return found;
    }

    [[nodiscard]] core::StepSet find(std::string_view name) const {
        for (std::size_t i = 0; i < steps_.size(); ++i) {
            if (steps_[i].step->name == name) {
                return core::step_bit(i);
            }
        }
        return 0;
    }

    void check(const core::BranchSpec& branch, const core::Step& step) {
        if (step.name.empty()) {
            reader_.complain_about("name", "is missing");
        }
        if (branch.participant.empty()) {
            reader_.complain_about("participant", "is missing");
        }
        if (!branch.payload) {
            reader_.complain_about("payload", "is missing");
        }
        if (step.hold) {
            check_hold(step);
        } else if (step.pivot && has_pivot_) {
            reader_.complain_about("pivot", "is true for an earlier step already");
        } else if ((step.pivot || has_pivot_) && step.undo) {
            reader_.complain_about("compensation", "never happens: once the pivot is done, the "
                                                   "saga only goes forward");
        } else if (!step.pivot && !has_pivot_ && !has_compensation_) {
            reader_.complain_about("compensation", "is missing: {} sends the step's own payload to "
                                                   "its participant; say null if there is nothing "
                                                   "to undo");
        }
    }

    void check_hold(const core::Step& step) {
        if (has_pivot_ || step.pivot) {
            reader_.complain_about("hold",
                                   "is for steps before the pivot: here the saga is decided "
                                   "already, so say false");
        } else if (step.delay != core::Duration::zero()) {
            reader_.complain_about("delay", "is not for a step on hold: delay the step before it");
        } else if (step.undo) {
            reader_.complain_about("compensation",
                                   "never happens: what is on hold is released when "
                                   "the saga fails; leave it out");
        }
    }

    JsonReader& reader_;
    std::vector<core::BranchSpec>& steps_;
    core::StepRequest* const alone_;
    bool has_pivot_ = false;
    bool has_after_ = false;
    bool has_compensation_ = false;
};

} // namespace

void read_steps(JsonReader& reader, std::vector<core::BranchSpec>& out) {
    StepReader steps(reader, out, nullptr);
    reader.array([&](std::size_t index) {
        if (index < core::max_steps) {
            steps.read();
        } else {
            reader.raw();
            if (index == core::max_steps) {
                reader.complain("is one too many: a saga has at most 64 steps");
            }
        }
    });
    if (!out.empty() &&
        std::ranges::all_of(out, [](const auto& step) { return step.step->hold; })) {
        reader.complain("are all on hold: send them as \"branches\" of protocol "
                        "\"2pc\", which reserves them side by side");
    }
}

void read_counts(JsonReader& reader, core::PartCounts& out) {
    reader.object([&](std::string_view key) {
        const std::string name{key};
        const auto count = reader.integer(1, most_requests_of_a_part).value_or(1);
        if (!is_step_name(name)) {
            reader.complain("is not the name of a step");
        }
        out.emplace(name, static_cast<std::uint32_t>(count));
    });
}

Decoded<core::StepRequest> decode_step(std::string_view body) {
    JsonReader reader(body);
    std::vector<core::BranchSpec> steps;
    core::StepRequest request;
    StepReader(reader, steps, &request).read();
    if (!reader.finish()) {
        return std::unexpected(reader.take_complaints());
    }
    core::BranchSpec& branch = steps.front();
    std::string content;
    append_field(content, branch.participant.value());
    append_field(content, wire::canonical_value(*branch.payload));
    append_field(content, branch.call_timeout ? std::to_string(branch.call_timeout->count())
                                              : std::string());
    content += branch.wants_result ? "r" : "";
    append_step(content, *branch.step);
    core::Step step = *branch.step;
    step.digest = transport::sha256(content);
    branch.step = std::make_shared<const core::Step>(std::move(step));
    request.branch = std::move(branch);
    return request;
}

void append_step(std::string& out, const core::Step& step) {
    append_field(out, step.name);
    wire::append_json_number(out, step.after);
    out += ',';
    wire::append_json_number(out, step.uses);
    out += step.pivot ? 'p' : '-';
    out += step.undo ? 'u' : step.hold ? 'h' : '-';
    out += step.joined ? "j" : "";
    if (step.delay != core::Duration::zero()) {
        out += 'd';
        append_field(out, std::to_string(step.delay.count()));
    }
    if (step.undo) {
        append_field(out, step.undo->participant.value());
        append_field(out, step.undo->payload ? wire::canonical_value(*step.undo->payload) : "");
        append_field(out, step.undo->call_timeout ? std::to_string(step.undo->call_timeout->count())
                                                  : std::string());
    }
}

Decoded<SettleBody> decode_settle(std::string_view body) {
    JsonReader reader(body);
    SettleBody out;
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "step") {
            read_text(reader, out.step, max_name_bytes);
        } else if (key == "reason") {
            read_text(reader, out.reason, max_reason_length);
        } else if (key == "force") {
            out.force = reader.boolean().value_or(false);
        } else {
            reader.unknown_member();
        }
    });
    if (is_object && out.step.empty()) {
        reader.complain_about("step", "is missing");
    }
    if (is_object && wire::is_blank(out.reason)) {
        reader.complain_about("reason", "is missing: the audit trail keeps it");
    }
    return finished(reader, std::move(out));
}

Decoded<core::AnswerRequest> decode_answer(std::string_view body) {
    JsonReader reader(body);
    core::AnswerRequest out;
    std::optional<bool> is_done;
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "step") {
            read_text(reader, out.step, max_name_bytes);
        } else if (key == "undo") {
            out.undo = reader.boolean().value_or(false);
        } else if (key == "call") {
            out.call = reader.integer(0, INT64_MAX);
        } else if (key == "done") {
            is_done = reader.boolean().value_or(false);
        } else if (key == "result") {
            read_payload(reader, out.result);
        } else if (key == "reason") {
            read_text(reader, out.why, max_reason_length);
        } else {
            reader.unknown_member();
        }
    });
    out.is_done = is_done.value_or(false);
    if (is_object && out.step.empty()) {
        reader.complain_about("step", "is missing");
    }
    if (is_object && !is_done) {
        reader.complain_about("done", "is missing: say whether the call has happened");
    } else if (out.result && (!out.is_done || out.undo)) {
        reader.complain_about("result", "is only for a step that is done: leave it out");
    } else if (out.result && out.result->size() > wire::max_result_bytes) {
        reader.complain_about("result", "has at most 16 KiB");
    }
    if (is_object && wire::is_blank(out.why)) {
        reader.complain_about("reason", "is missing: the audit trail keeps it");
    }
    return finished(reader, std::move(out));
}

} // namespace concordat::api
