#pragma once

// A flow is the transactions of one caller with the same participants and a similar timeout. The
// leader shares participants and its own limits among flows, so that one job cannot stop others
// (docs/internals/places.md). Flows are not in the log, and end with the leadership.
//
//   Combination ──▶ its Flows ──▶ one Share for each participant ◀── the branches there
//                        │                        │
//                     Caller ─────▶ one CallerShare for each participant

#include "coordinator/core/commands.hpp"
#include "coordinator/core/participant_health.hpp"
#include "coordinator/core/transactions/calls/flow_queue.hpp"
#include "coordinator/core/transactions/calls/turns.hpp"

#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <map>
#include <string>
#include <vector>

namespace concordat::core {

struct CallLane;
struct Combination;
struct Flow;
struct QueuedCall;
struct Share;
struct VolatileBranch;
struct VolatileTransaction;

/// The part of the node's limits that the unfinished transactions of a flow or a caller take.
struct Usage {
    std::size_t transactions = 0;
    std::size_t bytes = 0; ///< of the MemoryBudget
};

/// The queued ending calls of a flow at one participant.
struct Endings : LinkedList<Endings>::Link {
    LinkedList<QueuedCall> decisions; ///< They go first, and before the flow's work too.
    LinkedList<QueuedCall> others;
};

/// A caller at one participant. It is in LaneRoom::callers while its flows wait for room there.
struct CallerShare : LinkedList<CallerShare>::Link {
    std::size_t flows = 0; ///< those that have a Share there
    Turns<Share>::OfCaller work;
    Turns<Endings>::OfCaller endings;
    LinkedList<Flow> small; ///< the flows that wait for room
    LinkedList<Flow> large;
    std::size_t owed = 0;     ///< its part of LaneRoom::owed
    std::size_t reserved = 0; ///< its part of LaneRoom::reserved

    /// It is in LaneRoom::with_small_flows while `small` has any.
    struct SmallTurn : LinkedList<SmallTurn>::Link {
        const CallerShare* caller = nullptr;
    } small_turn;
};

struct Caller {
    Usage usage;
    std::size_t flows = 0;
    std::map<const CallLane*, CallerShare> shares;
};

/// A flow at one participant. It is in CallLane::work while it has queued work that may leave.
struct Share : LinkedList<Share>::Link {
    Flow* flow = nullptr;
    CallLane* lane = nullptr;
    CallerShare* caller = nullptr;
    FlowQueue<QueuedCall> work;
    Endings endings;
    std::size_t transactions = 0; ///< the unfinished ones that name the participant
    std::size_t approaching = 0;  ///< admitted branches that have not called it yet
    std::size_t owed = 0;         ///< the flow's part of LaneRoom::owed
    bool is_booked = false;       ///< It keeps a place of the reserve while it waits elsewhere.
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
    bool has_hold = false;
};

/// The WaitingRoom links a flow while its transactions wait, and Flows does while it has none.
struct Flow : LinkedList<Flow>::Link {
    void add_bytes(std::size_t bytes) noexcept {
        usage.bytes += bytes;
        caller->usage.bytes += bytes;
    }
    void remove_bytes(std::size_t bytes) noexcept {
        usage.bytes -= bytes;
        caller->usage.bytes -= bytes;
    }

    const FlowKey* key = nullptr;
    Caller* caller = nullptr;
    Combination* combination = nullptr;
    std::forward_list<Share> shares;
    std::vector<Share*> named; ///< the shares at the participants of its combination
    Duration timeout{};        ///< of its latest transaction
    Protocol protocol{};       ///< of that one too
    Usage usage;
    Pace pace;

    // Its state in the WaitingRoom.
    enum class Size : std::uint8_t { none, small, large };
    FlowQueue<VolatileTransaction> waiting;
    std::size_t admitted = 0;          ///< transactions that count against the bound
    const CallLane* held_by = nullptr; ///< the participant at which rule 4 or 5 stops it
    Size waits_as = Size::none;        ///< none: it is held, or has no waiting transaction
    Share* waits_at = nullptr;         ///< the participant at which it waits for its turn
};

/// A set of participants. The bound on prepared branches holds for all its flows together.
/// The WaitingRoom links it once it has reached that bound.
struct Combination : LinkedList<Combination>::Link {
    std::vector<CallLane*> lanes; ///< in the order of their names
    std::map<FlowKey, Flow> flows;
    std::size_t admitted = 0; ///< the sum over its flows
    LinkedList<Flow> at_bound;
    // Only a few small flows compete for room at a time, and the others wait behind them.
    std::size_t competing = 0;
    LinkedList<Flow> behind;
};

class Flows {
public:
    /// Gives a transaction its flow, by the branches that it has now.
    void add(VolatileTransaction& transaction);
    /// For a branch that is enlisted later. The transaction stays in its flow.
    static void add(VolatileBranch& branch);
    /// The transaction has finished, and waits in no queue.
    void remove(VolatileTransaction& transaction);
    [[nodiscard]] Usage usage_of(std::vector<CallLane*> lanes, const FlowKey& key) const;
    [[nodiscard]] Usage usage_of(const std::string& caller) const;
    /// Lists the flows of each participant that an operator should see.
    void describe(ParticipantsHealth& health, Instant now) const;
    /// Forgets all flows. Their transactions must not be used any more.
    void clear();

private:
    [[nodiscard]] Flow& find_or_create();
    void forget(Flow& flow);

    std::map<std::vector<CallLane*>, Combination> combinations_;
    std::map<std::string, Caller> callers_;
    LinkedList<Flow> idle_; ///< The flow that has been idle longest is first.
    std::size_t idle_count_ = 0;
    // The flow that add() looks for. They are members so that it allocates nothing.
    std::vector<CallLane*> lanes_;
    FlowKey key_;
};

} // namespace concordat::core
