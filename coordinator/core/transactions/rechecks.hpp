#pragma once

// Finds the commits that a participant has lost, because its database was restored or has failed
// over. A probe asks for the outcome of a branch, which changes nothing. Unless the answer is
// "committed", it repeats the COMMIT. A branch that came back prepared then commits. For a lost one
// the participant answers 409, and records an alarm.
//
//   spot check   when a participant commits again after a pause, its last commits before the pause
//   recheck      all of its commits in the records; an operator or a failed spot check starts it
//
// These calls use only the slots of a lane that transactions leave free. The findings live in the
// leader's memory.

#include "coordinator/core/registry.hpp"
#include "coordinator/core/transactions/branch_calls.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace concordat::core {

/// The attempt number of all probes. BranchCalls never gets as far.
inline constexpr std::uint32_t recheck_attempt = 0x7FFF'FFFF;

class Rechecks : LeaderContext {
public:
    Rechecks(const LeaderContext& context, BranchCalls& calls, Registry& registry)
        : LeaderContext(context), calls_(calls), registry_(registry) {}

    void serve(RequestToken token, RecheckRequest&& request);

    /// Gets the answer to each current call of a transaction.
    void observe(const VolatileBranch& branch, const CallResult& result);
    /// Appends the calls that may leave now.
    void take_calls(std::vector<ParticipantCall>& calls);
    /// Gets the answers with recheck_attempt.
    void answered(const CallResult& result);

    [[nodiscard]] std::vector<LostCommit> take_losses() { return std::exchange(losses_, {}); }
    [[nodiscard]] std::optional<Instant> next_timer() const;
    void end_leadership();

private:
    using BranchName = std::pair<Xid, BranchNumber>;
    struct Probe {
        CommittedBranch commit;
        Metadata metadata;          ///< a gateway may route by its headers
        bool was_prepared = false;  ///< so its participant serves COMMIT
        bool may_be_undone = false; ///< before the probe arrives
        Operation operation = Operation::learn;
        int failures = 0; ///< a spot check gives up, and a recheck does not
    };
    /// The probes of one participant. It exists only while it has any.
    struct Work {
        std::deque<Probe> waiting;
        std::size_t in_flight = 0;
        Instant not_before{};
        std::uint64_t recheck = 0; ///< the number of the recheck; 0 for spot checks
    };
    struct Sent {
        ParticipantName participant;
        Probe probe;
        std::uint64_t recheck = 0;
    };
    struct Report {
        RecheckReply progress; ///< without the losses
        std::map<BranchName, CommittedBranch> lost;
    };

    void add_probes(const ParticipantName& participant, const TransactionRecord& record,
                    std::deque<Probe>& probes) const;
    void spot_check(CallLane& lane);
    void start_recheck(const ParticipantName& participant);
    void clear(const ParticipantName& participant);
    void send(const ParticipantName& participant, Work& work, std::vector<ParticipantCall>& calls);
    /// Goes on to COMMIT, or to the next run of a step. False: the answer is final, or a failure.
    [[nodiscard]] static bool follow_up(Probe& probe, Work& work, const CallResult& result);
    void try_again(Sent&& sent, Work& work, const CallResult& result);
    void note(const Sent& sent, bool is_lost);
    [[nodiscard]] RecheckReply report_of(const ParticipantName& participant) const;

    BranchCalls& calls_;
    Registry& registry_;
    std::map<ParticipantName, Work> work_;
    std::multimap<BranchName, Sent> sent_;
    std::map<ParticipantName, Report> reports_;
    std::vector<LostCommit> losses_;
    std::uint64_t rechecks_ = 0;
};

} // namespace concordat::core
