#include "coordinator/core/transactions/refusals.hpp"

#include <utility>

namespace concordat::core {
namespace {

constexpr Duration overload_retry_after = std::chrono::seconds{1};

} // namespace

Rejected rejected(RejectCode code, std::string detail) {
    return Rejected{code, std::move(detail), std::nullopt, std::nullopt, std::nullopt};
}

Rejected overloaded(Limit limit, std::string detail) {
    Rejected refusal = rejected(RejectCode::overloaded, std::move(detail));
    refusal.retry_after = overload_retry_after;
    refusal.limit = limit;
    return refusal;
}

bool belongs_to(const Begin& begin, const std::string& owner) noexcept {
    return owner.empty() || begin.caller.empty() || owner == begin.caller;
}

std::string already(const Decide& decision) {
    if (decision.outcome == Outcome::committed) {
        return "already committed";
    }
    const std::string why =
        decision.reason == DecisionReason::deadline_passed ? "its time was up" : decision.detail;
    return "already aborted" + (why.empty() ? "" : ": " + why);
}

} // namespace concordat::core
