#pragma once

// An operator decides a transaction that the group cannot.
//
//   ask the participants ──▶ log the decision ──▶ deliver it once ──▶ reply
//
// The group does not know the branches of a lost transaction. So it asks every participant about
// each branch number, until some numbers in a row have no outcome. A branch with an outcome may be
// a step of a saga, so it asks about the undo too.

#include "coordinator/core/registry.hpp"
#include "coordinator/core/transactions/histories/wait_list.hpp"
#include "coordinator/core/transactions/two_phase/driver.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace concordat::core {

/// Calls of resolutions count from here, and stay below recheck_attempt.
inline constexpr std::uint32_t first_resolution_attempt = 0x7FF0'0000;

class Resolutions : LeaderContext {
public:
    Resolutions(const LeaderContext& context, WaitList& waits, TwoPhaseDriver& driver,
                Registry& registry)
        : LeaderContext(context), waits_(waits), driver_(driver), registry_(registry) {}

    void serve(RequestToken token, ResolveRequest&& request);
    [[nodiscard]] bool is_running(const Xid& xid) const { return jobs_.contains(xid); }
    void take_calls(std::vector<ParticipantCall>& calls);
    void answered(const CallResult& result);
    void end_leadership();

private:
    struct Job {
        RequestToken token;
        ResolveRequest request;
        ResolveReply reply;
        std::map<std::uint32_t, BranchPlace> calls{}; ///< in flight, by attempt
        std::map<Outcome, BranchPlace> witnesses{};
        std::size_t asked_below = 0; ///< a branch number, as the next
        std::size_t known_below = 0;
        Instant asked_at{}; ///< When the latest round of questions began.
        bool is_proposed = false;
        bool is_held = false; ///< a cut holds the commit back
        bool is_rerouting = false;
    };

    [[nodiscard]] std::optional<Outcome> logged_outcome(const Xid& xid) const;
    [[nodiscard]] std::optional<Rejected> objection(const Job& job) const;
    [[nodiscard]] bool may_be_later_use(const Xid& xid) const;
    void reroute(RequestToken token, ResolveRequest&& request, VolatileTransaction& live);
    void finish_rerouting(Job& job);
    void ask(Job& job);
    void ask_all(Job& job, BranchNumber number);
    void note_outcome(Job& job, const BranchPlace& place, Outcome outcome);
    void decide(Job& job);
    void deliver(Job& job);
    /// False: the participant cannot be called.
    bool call(Job& job, const BranchPlace& place, Operation operation);
    void finish(const Job& job, Reply reply);

    WaitList& waits_;
    TwoPhaseDriver& driver_;
    Registry& registry_;
    std::map<Xid, Job> jobs_;
    std::vector<ParticipantCall> unsent_;
    std::uint16_t attempts_ = 0;
};

} // namespace concordat::core
