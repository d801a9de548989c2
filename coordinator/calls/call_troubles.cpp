#include "coordinator/calls/call_troubles.hpp"

#include <charconv>
#include <chrono>
#include <string>

namespace concordat::calls {
namespace {

/// A participant that puts a decision off for so long is not merely busy.
constexpr std::chrono::seconds long_delay{1};

/// With 200, a batch has a failed part, whose own status begins the detail, or the body is wrong.
std::string kind_of_unknown(int status, std::string_view detail) {
    constexpr std::string_view before = "status ";
    if (status == 200 && detail.starts_with(before)) {
        std::from_chars(detail.data() + before.size(), detail.data() + detail.size(), status);
    }
    return status == 200 ? "unusable_answer" : "status_" + std::to_string(status);
}

} // namespace

std::optional<ParticipantTrouble> trouble_of(const core::CallResult& one,
                                             const transport::Client::Result& answer,
                                             const plain::Function* function) {
    using Error = transport::TransportError;
    ParticipantTrouble trouble;
    trouble.xid = one.key.xid.value();
    if (!answer) {
        trouble.kind = name(answer.error().kind);
        trouble.detail = answer.error().detail;
        return answer.error().kind == Error::Kind::stopped ? std::nullopt : std::optional(trouble);
    }
    if (const auto* unknown = std::get_if<core::CallResult::Unknown>(&one.answer)) {
        if (unknown->detail.ends_with("still running")) {
            return std::nullopt; // A library says this of slow work, so that its batch can go on.
        }
        trouble.kind = kind_of_unknown(answer->status, unknown->detail);
        trouble.detail = unknown->detail;
        return trouble;
    }
    if (answer->status == 401) {
        trouble.kind = "status_401";
        trouble.detail = "the participant does not accept this node's secret or certificate";
        return trouble;
    }
    if (function != nullptr && answer->status == 202 &&
        one.key.operation == core::Operation::commit_one_phase && !function->answers.covers_202()) {
        trouble.kind = "unlisted_202";
        trouble.detail = R"(202 counts as done, although the service may still refuse the work. )"
                         R"(Add {"202": "wait"} or {"202": "done"} to "answers")";
        return trouble;
    }
    if (const auto* decided = std::get_if<core::CallResult::Decided>(&one.answer);
        decided != nullptr && !decided->result) {
        trouble.kind = "unusable_result";
        trouble.detail = decided->result.error();
        return trouble;
    }
    if (one.key.operation != core::Operation::commit &&
        one.key.operation != core::Operation::abort) {
        return std::nullopt;
    }
    if (const auto* refused = std::get_if<core::CallResult::Refused>(&one.answer)) {
        trouble.kind = "refused_decision";
        trouble.detail = vocabulary::without_details(refused->reason);
        return trouble;
    }
    const auto* later = std::get_if<core::CallResult::Later>(&one.answer);
    if (later != nullptr && later->retry_after.value_or(core::Duration::zero()) >= long_delay) {
        trouble.kind = "postponed_decision";
        trouble.detail = later->detail;
        return trouble;
    }
    return std::nullopt;
}

} // namespace concordat::calls
