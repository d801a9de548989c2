#include "coordinator/calls/call_answers.hpp"

#include "coordinator/calls/plain/paths.hpp"
#include "participant-sdk/base/transport/retry_after.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/problem_document.hpp"
#include "participant-sdk/base/wire/refusal_text.hpp"

#include <ranges>
#include <string>

namespace concordat::calls {
namespace {

using Result = core::CallResult;

constexpr std::size_t longest_media_type = 100;
constexpr std::uint16_t misdirected_status = 421;

CallAnswer unknown(std::string detail) {
    return Result::Unknown{std::move(detail)};
}

std::string status_text(int status) {
    return "status " + std::to_string(status);
}

/// The `detail` or `title` of a server error's problem document; empty for all other responses. The
/// problem of a rejected request is left out, because it may quote the payload.
std::string reason_of_failure(const transport::Response& response) {
    constexpr std::size_t longest_reason = 300;
    if (response.status < 500 ||
        !response.headers.find("Content-Type").value_or("").starts_with(wire::problem_media_type)) {
        return {};
    }
    std::string title;
    std::string detail;
    wire::JsonReader reader(response.body);
    reader.lenient_object([&](std::string_view name) {
        if (name == "title" || name == "detail") {
            (name == "title" ? title : detail) = reader.string().value_or("");
        } else {
            reader.raw();
        }
    });
    return wire::plain_text(detail.empty() ? title : detail, longest_reason);
}

/// What follows the status in the description of a failed call.
std::string cause_in(const transport::Response& response) {
    const std::string reason = reason_of_failure(response);
    return reason.empty() ? redirect_in(response) + kind_of_body(response) : ": " + reason;
}

std::string no_answer(const transport::Response& response, const wire::WireError& error) {
    return status_text(response.status) + " with a body that is no answer (" + error.pointer +
           (error.pointer.empty() ? "" : " ") + error.detail + ")" + kind_of_body(response);
}

CallAnswer later(std::uint16_t status, std::optional<std::chrono::milliseconds> retry_after,
                 const std::string& reason) {
    if (status == 401) {
        const std::string next_step =
            reason.contains("certificate")
                ? "It must list the name in the node's certificate as a coordinator"
                : "Its secret file needs the output of `concordat participant secret NAME "
                  "--group-secret-file FILE`, and the nodes need that FILE as "
                  "participants.secret_file. "
                  "Without a file, the service must register with this cluster: its log says why "
                  "it has not";
        return Result::Later{retry_after,
                             "the service rejected the coordinator's credentials (HTTP 401). " +
                                 next_step};
    }
    return Result::Later{
        retry_after, reason.empty() ? "" : "the participant asks to come back later: " + reason};
}

std::expected<core::SharedBytes, std::string> result_of(const wire::BranchAnswer& answer) {
    if (answer.refused_result_bytes != 0) {
        return std::unexpected("the participant has committed, and its result has " +
                               std::to_string(answer.refused_result_bytes) + " bytes; at most " +
                               std::to_string(wire::max_result_bytes) + " are allowed");
    }
    return answer.result.empty() ? nullptr : std::make_shared<const std::string>(answer.result);
}

/// The only place at which a reason is read. The core acts on the kind alone. The reason gets the
/// mark of its kind, because the log stores only the text, and clients before 0.5.0 read it.
template <class Refusal>
Refusal with_reason(Refusal refusal, const wire::BranchAnswer& answer) {
    refusal.kind = answer.kind.value_or(vocabulary::kind_of_reason(answer.reason));
    refusal.reason = vocabulary::marked_reason(refusal.kind, answer.reason);
    if (refusal.kind == core::RefusalKind::service || refusal.kind == core::RefusalKind::conflict) {
        refusal.reason = wire::join_refusal({refusal.reason, answer.code, answer.details});
    }
    return refusal;
}

Result::Voted vote_in(const wire::BranchAnswer& answer, core::Vote vote) {
    if (vote == core::Vote::no) {
        return with_reason(Result::Voted{vote, {}}, answer);
    }
    return {.vote = vote, .reason = answer.reason, .result = result_of(answer).value_or(nullptr)};
}

Result::Decided outcome_in(const wire::BranchAnswer& answer, core::Outcome outcome) {
    Result::Decided decided{outcome, answer.reason, result_of(answer)};
    return outcome == core::Outcome::aborted ? with_reason(std::move(decided), answer) : decided;
}

CallAnswer from_done(core::Operation operation, const wire::BranchAnswer& answer) {
    switch (operation) {
    case core::Operation::prepare:
        if (answer.vote) {
            return vote_in(answer, *answer.vote);
        }
        if (answer.outcome) {
            return Result::Decided{*answer.outcome, {}};
        }
        return unknown("200 to prepare without a vote");
    case core::Operation::commit_one_phase:
        if (answer.outcome) {
            return outcome_in(answer, *answer.outcome);
        }
        if (answer.vote && *answer.vote != core::Vote::yes) {
            return vote_in(answer, *answer.vote);
        }
        return unknown("200 to commit-one-phase without an outcome");
    case core::Operation::seal:
        if (answer.outcome) {
            return outcome_in(answer, *answer.outcome);
        }
        return unknown("200 to seal without an outcome");
    case core::Operation::pre_commit:
    case core::Operation::learn:
        if (answer.outcome) {
            return Result::Decided{*answer.outcome, {}};
        }
        return Result::Done{};
    case core::Operation::commit:
        if (answer.outcome == core::Outcome::aborted) {
            return Result::Refused{"the participant reports the branch as aborted", answer.outcome};
        }
        return Result::Done{};
    case core::Operation::abort:
        if (answer.outcome == core::Outcome::committed) {
            return Result::Refused{"the participant reports the branch as committed",
                                   answer.outcome};
        }
        return Result::Done{};
    }
    return unknown("unknown operation");
}

bool asks_for_outcomes(core::Operation operation) noexcept {
    return operation == core::Operation::pre_commit || operation == core::Operation::learn ||
           operation == core::Operation::seal;
}

/// A service with only steps need not serve `learn`. One without `seal` breaks the contract, and
/// the operator is told so.
bool is_not_known(core::Operation operation, int status) noexcept {
    return (operation == core::Operation::seal || operation == core::Operation::learn) &&
           (status == 404 || status == 405 || status == 501);
}

bool is_later(std::uint16_t status, bool names_time) noexcept {
    // A 503 without Retry-After may come from a proxy that had already passed the request on.
    return status == 401 || status == 425 || status == 429 || (status == 503 && names_time);
}

/// "Later" without an answer of the contract. A proxy may send its own page with 503 and
/// Retry-After after it has passed the call on. A commit in one phase may then have happened.
CallAnswer put_off(core::Operation operation, const transport::Response& response,
                   std::optional<std::chrono::milliseconds> retry_after) {
    wire::JsonReader reader(response.body);
    const bool is_page = !response.body.empty() && !(reader.raw() && reader.finish());
    if (operation == core::Operation::commit_one_phase && response.status == 503 && is_page) {
        return Result::Unknown{status_text(response.status) + kind_of_body(response), retry_after};
    }
    return later(static_cast<std::uint16_t>(response.status), retry_after,
                 reason_of_failure(response));
}

CallAnswer from_stranger(const transport::Response& response) {
    const auto answer = wire::decode_answer(misdirected_status, response.body);
    if (!answer) { // a gateway's
        return unknown(status_text(response.status) + cause_in(response));
    }
    return Result::Unknown{
        status_text(response.status) + ": " + answer->reason, std::nullopt,
        parse_databases(response.headers.find(wire::database_header).value_or(""))
            .value_or(std::vector<core::DatabaseId>{})};
}

} // namespace

std::optional<core::FirstUse> first_use_in(const wire::BranchAnswer& answer) {
    if ((answer.state != BranchState::prepared && answer.state != BranchState::committed) ||
        (answer.status != 200 && answer.status != 409)) {
        return std::nullopt;
    }
    return core::parse_use(answer.use).transform([&answer](const core::Use& use) {
        return core::FirstUse{use, answer.state == BranchState::committed};
    });
}

std::optional<std::vector<core::DatabaseId>> parse_databases(std::string_view header) {
    constexpr std::size_t most_ids = 16;
    std::vector<core::DatabaseId> ids;
    for (const auto part : std::views::split(header, ',')) {
        const std::string_view text(part.begin(), part.end());
        const auto id = core::parse_database_id(text.substr(text.starts_with(' ') ? 1 : 0));
        if (!id || ids.size() == most_ids) {
            return std::nullopt;
        }
        ids.push_back(*id);
    }
    return ids;
}

std::string redirect_in(const transport::Response& response) {
    const auto location =
        response.status / 100 == 3 ? response.headers.find("Location") : std::nullopt;
    return location ? ", a redirect to " + plain::shown_address(*location) : "";
}

std::string kind_of_body(const transport::Response& response) {
    if (response.body.empty()) {
        return {};
    }
    const auto type = response.headers.find("Content-Type");
    const std::string_view media = type ? type->substr(0, type->find(';')) : "no content type";
    return ", " + wire::plain_text(media, longest_media_type) + ", " +
           std::to_string(response.body.size()) + " bytes";
}

CallAnswer answer_from(core::Operation operation, const wire::BranchAnswer& answer) {
    if (answer.status == 200) {
        return from_done(operation, answer);
    }
    if (answer.status == 409) {
        if (answer.outcome && asks_for_outcomes(operation)) {
            return outcome_in(answer, *answer.outcome);
        }
        return with_reason(Result::Refused{{}, answer.outcome}, answer);
    }
    if (is_later(answer.status, answer.retry_after.has_value())) {
        return later(answer.status, answer.retry_after, answer.reason);
    }
    return unknown(status_text(answer.status) +
                   (answer.reason.empty() ? "" : ": " + answer.reason));
}

CallAnswer answer_from(core::Operation operation, const transport::Response& response,
                       std::optional<core::FirstUse>* first_use) {
    const auto status = static_cast<std::uint16_t>(response.status);
    if (status == misdirected_status) {
        return from_stranger(response);
    }
    if (is_not_known(operation, response.status)) {
        return Result::NotKnown{};
    }
    const auto requested_delay = transport::retry_after(response.headers);
    if (status / 100 == 3) {
        return unknown(status_text(status) + cause_in(response));
    }
    auto answer = wire::decode_answer(status, response.body);
    if (!answer) {
        if (is_later(status, requested_delay.has_value())) {
            return put_off(operation, response, requested_delay);
        }
        return unknown(status == 200 || status == 409 ? no_answer(response, answer.error())
                                                      : status_text(status) + cause_in(response));
    }
    if (!answer->retry_after) {
        answer->retry_after = requested_delay;
    }
    if (answer->reason.empty()) {
        answer->reason = reason_of_failure(response);
    }
    if (first_use != nullptr) {
        *first_use = first_use_in(*answer);
    }
    return answer_from(operation, *answer);
}

CallAnswer answer_to_ballot(int status, std::string_view body) {
    const auto answer = wire::decode_ballot_answer(body);
    if (status != 200 || !answer) {
        return unknown(status_text(status) + " without an answer to the ballot");
    }
    if (answer->outcome) {
        return Result::Decided{*answer->outcome, {}};
    }
    Result::Balloted balloted{answer->granted, answer->promised};
    if (answer->accepted_ballot && answer->accepted_value) {
        balloted.accepted.emplace(*answer->accepted_ballot, *answer->accepted_value);
    }
    return balloted;
}

std::vector<CallAnswer> answers_from_batch(const std::vector<core::Operation>& operations,
                                           const transport::Response& response,
                                           std::span<std::optional<core::FirstUse>> first_uses) {
    std::vector<CallAnswer> out;
    out.reserve(operations.size());
    if (response.status == 200) {
        const auto answers = wire::decode_answer_batch(response.body);
        const bool complete = answers && answers->size() == operations.size();
        const std::string wrong = complete  ? ""
                                  : answers ? "a batch with the wrong number of answers"
                                            : "a batch: " + no_answer(response, answers.error());
        for (std::size_t i = 0; i < operations.size(); ++i) {
            out.push_back(complete ? answer_from(operations[i], (*answers)[i]) : unknown(wrong));
            if (complete && !first_uses.empty()) {
                first_uses[i] = first_use_in((*answers)[i]);
            }
        }
        return out;
    }
    // The batch as a whole was put off or failed; a refusal can only be told per operation.
    const auto requested_delay = transport::retry_after(response.headers);
    const auto status = static_cast<std::uint16_t>(response.status);
    for (std::size_t i = 0; i < operations.size(); ++i) {
        if (is_later(status, requested_delay.has_value())) {
            out.push_back(put_off(operations[i], response, requested_delay));
        } else if (status == misdirected_status) {
            out.push_back(from_stranger(response));
        } else {
            out.push_back(
                unknown(status_text(response.status) + " to a batch" + cause_in(response)));
        }
    }
    return out;
}

CallAnswer not_sent(core::Operation operation, const std::string& detail) {
    if (operation == core::Operation::commit_one_phase) {
        return core::CallResult::Later{std::nullopt, detail};
    }
    return core::CallResult::Unknown{detail};
}

} // namespace concordat::calls
