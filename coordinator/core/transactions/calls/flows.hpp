#pragma once

// A flow is the transactions of one caller with the same participants and a similar timeout. The
// leader shares participants and its own limits among flows, so that one job cannot stop others
// (docs/internals/places.md). Flows are not in the log, and end with the leadership.
//
//   Combination ──▶ its Flows ──▶ one Share for each participant ◀── the branches there

#include "coordinator/core/commands.hpp"
#include "coordinator/core/participant_health.hpp"
#include "coordinator/core/transactions/calls/flow_queue.hpp"

#include <cstddef>
#include <forward_list>
#include <map>
#include <string>
#include <vector>

namespace concordat::core {

struct CallLane;
struct Combination;
struct Flow;
struct LaneRoom;
struct QueuedCall;
struct VolatileBranch;
struct VolatileTransaction;

/// A flow at one participant. It is in CallLane::turns while it has queued calls.
struct Share : LinkedList<Share>::Link {
    Flow* flow = nullptr;
    CallLane* lane = nullptr;
    FlowQueue<QueuedCall> calls;
    std::size_t transactions = 0; ///< the unfinished ones that name the participant
    std::size_t approaching = 0;  ///< admitted branches that have not called it yet
    std::size_t owed = 0;         ///< the flow's part of LaneRoom::owed
    RecentWork recent_work;
};

/// Tells apart the flows with the same participants. Each kind of transaction has its own, because
/// in one FlowQueue, work that is never skipped would always go before the rest.
struct FlowKey {
    /// Timeouts are similar if their whole minutes lie between the same powers of two.
    void set(const std::string& new_caller, Mode new_mode, Duration timeout);
    /// Call it for each branch, after set().
    void add(const BranchSpec& branch) noexcept;
    [[nodiscard]] auto operator<=>(const FlowKey&) const = default;

    std::string caller;
    Mode mode = Mode::submit;
    std::size_t timeout_class = 0;
    bool has_steps = false;
    bool has_delay = false;
};

/// The WaitingRoom links a flow while its transactions wait, and Flows does while it has none.
struct Flow : LinkedList<Flow>::Link {
    const FlowKey* key = nullptr;
    Combination* combination = nullptr;
    std::forward_list<Share> shares;
    Duration timeout{};           ///< of its latest transaction
    Protocol protocol{};          ///< of that one too
    std::size_t transactions = 0; ///< unfinished ones
    std::size_t bytes = 0;        ///< their part of the MemoryBudget
    Pace pace;
    FlowQueue<VolatileTransaction> waiting; ///< for room
    std::size_t admitted = 0;               ///< transactions for which a participant owes an answer
    const CallLane* held_by = nullptr;      ///< the participant at which rule 4 or 5 stops it
};

/// Waiting flows that need the same room, so that the WaitingRoom looks only at the first of them.
struct Line : LinkedList<Line>::Link {
    Combination* combination = nullptr;
    bool is_small = false;
    LinkedList<Flow> flows;
    std::vector<LaneRoom*> booked; ///< participants that keep a place of their reserve for it
};

/// A set of participants. The bound on prepared branches holds for all its flows together.
struct Combination {
    std::vector<CallLane*> lanes; ///< in the order of their names
    std::map<FlowKey, Flow> flows;
    std::size_t admitted = 0; ///< the sum over its flows
    Line small;
    Line large;
};

class Flows {
public:
    /// Gives a transaction its flow, by the branches that it has now.
    void add(VolatileTransaction& transaction);
    /// For a branch that is enlisted later. The transaction stays in its flow.
    static void add(VolatileBranch& branch);
    /// The transaction has finished, and waits in no queue.
    void remove(VolatileTransaction& transaction);
    /// Null if there is no such flow.
    [[nodiscard]] const Flow* find(std::vector<CallLane*> lanes, const FlowKey& key) const;
    /// Lists the flows of each participant that an operator should see.
    void describe(ParticipantsHealth& health, Instant now) const;
    /// Forgets all flows. Their transactions must not be used any more.
    void clear();

private:
    [[nodiscard]] Flow& find_or_create();
    void forget(Flow& flow);

    std::map<std::vector<CallLane*>, Combination> combinations_;
    LinkedList<Flow> idle_; ///< The flow that has been idle longest is first.
    std::size_t idle_count_ = 0;
    // The flow that add() looks for. They are members so that it allocates nothing.
    std::vector<CallLane*> lanes_;
    FlowKey key_;
};

} // namespace concordat::core
