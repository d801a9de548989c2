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

std::string why_paused(const ParticipantName& name, PauseCause cause) {
    const std::string who = "participant '" + name.value() + "'";
    const std::string resume = "run `concordat participant resume " + name.value() + "`";
    if (cause == PauseCause::none) {
        return "an operator has paused " + who;
    }
    if (cause == PauseCause::lost_cluster) {
        return who +
               " is paused, because it has worked with another cluster, whose transactions and "
               "locks this one lacks. Bring back the nodes' disks, or a backup with --restore. To "
               "go on without them, " +
               resume;
    }
    return who +
           " is paused, because its database has lost commits. If a service on a copy has taken "
           "its address, stop that service first. List the losses with `concordat participant "
           "recheck " +
           name.value() + "`, repair the data, record that with `participant repaired`, and " +
           resume;
}

bool belongs_to(const Begin& begin, const std::string& owner) noexcept {
    return owner.empty() || begin.caller.empty() || owner == begin.caller;
}

std::string already(const Decide& decision) {
    if (decision.outcome == Outcome::committed) {
        return "already committed";
    }
    const std::string why = decision.reason == DecisionReason::deadline_passed
                                ? "its time was up"
                                : std::string(vocabulary::without_details(decision.detail));
    return "already aborted" + (why.empty() ? "" : ": " + why);
}

bool is_of_other_caller(Turn& turn, RequestToken token, const Begin& begin,
                        const std::string& owner) {
    if (belongs_to(begin, owner)) {
        return false;
    }
    turn.reject(token, RejectCode::forbidden,
                "the transaction belongs to the caller " + begin.caller +
                    ". Processes that share a transaction need one name in the access file",
                begin.xid);
    return true;
}

} // namespace concordat::core
