#include "participant-sdk/src/store/service_work.hpp"

#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/json_value.hpp"
#include "participant-sdk/base/wire/log_lines.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/base/wire/refusal_text.hpp"

#include <algorithm>
#include <chrono>

namespace concordat::store {
namespace {

// Behind the first line libraries quote what they were given.
std::string_view first_line(std::string_view text) {
    return text.substr(0, text.find('\n'));
}

bool is_result(std::string_view text) {
    return text.empty() ||
           (text.size() <= wire::max_result_bytes && wire::why_no_value(text).empty());
}

} // namespace

void tell(const ErrorSink& errors, const BranchKey& key, const std::string& text) {
    const std::string error(vocabulary::without_details(text)); // they may be personal data
    if (!errors) {
        // Most are refusals, which the client is told.
        wire::log({LogLevel::info, "branch_refused", error, key.xid.value()});
        return;
    }
    try {
        errors(key, error);
    } catch (...) { // NOLINT(bugprone-empty-catch): the service's own, and nothing depends on it
    }
}

std::optional<wire::UndoOrder> undo_in(const BranchKey& key, std::string_view payload) {
    return key.branch < wire::first_undo_branch ? std::nullopt : wire::decode_undo(payload);
}

WorkOrder work_order(const PrepareOrder& order, const std::optional<wire::UndoOrder>& undo) {
    return {.key = order.key,
            .payload = undo ? undo->payload : order.payload,
            .result = undo ? undo->result : std::string_view(),
            .is_step = order.is_step,
            .context = &order.context,
            .wants_result = order.wants_result,
            .keeps_result = order.wants_result || order.is_step};
}

bool is_same_payload(std::string_view left, std::string_view right) {
    return left == right || (!left.empty() && !right.empty() &&
                             wire::canonical_value(left) == wire::canonical_value(right));
}

VoteCast checked(const ErrorSink& errors, const BranchKey& key, VoteCast vote, bool needs_result) {
    if (vote.vote != Vote::no && !is_result(vote.result)) {
        if (needs_result) {
            tell(errors, key, "not a result: " + std::to_string(vote.result.size()) + " bytes");
            return vote_no("the result of the work is not JSON text of at most 16 KiB");
        }
        vote.result.clear();
    }
    if (const std::string_view line = first_line(vote.reason); line != vote.reason) {
        tell(errors, key, vote.reason);
        vote.reason.resize(line.size());
    }
    return vote;
}

std::string text_of(const std::exception& error) {
    const std::string_view line = first_line(error.what());
    const std::string text(line.empty() ? "the branch's work failed" : line);
    if (dynamic_cast<const Conflict*>(&error) != nullptr) {
        return std::string(vocabulary::conflict_mark) + text;
    }
    // The text may quote a payload or another service. Control characters travel as spaces.
    const bool looks_like_conflict =
        wire::plain_text(text, wire::max_reason_characters).starts_with(vocabulary::conflict_mark);
    return looks_like_conflict && dynamic_cast<const Refusal*>(&error) == nullptr
               ? "refused: " + text
               : text;
}

VoteCast vote_after(const std::exception& error) {
    wire::RefusalText refusal;
    if (dynamic_cast<const Refusal*>(&error) != nullptr) {
        refusal = wire::split_refusal(error.what());
    }
    return vote_no(text_of(error), std::move(refusal.code), std::move(refusal.details));
}

NotDone answer_to(const TryLater& wish) {
    constexpr std::chrono::milliseconds longest = std::chrono::hours(1);
    return {.kind = NotDone::Kind::later,
            .reason = text_of(wish),
            .retry_after = std::clamp(wish.pause(), {}, longest)};
}

} // namespace concordat::store
