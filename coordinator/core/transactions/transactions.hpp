#pragma once

// Owns all parts of the work on transactions, and gives each request and event to its part. It
// serves the requests that all protocols share. What follows from them is the work of the Driver of
// the protocol, of WaitingClients and BranchCalls.
//
//   transactions.cpp: events of the log, of time, of leadership; begin.cpp: a new transaction, or
//   one that has come before; requests.cpp: enlist, decide, retry; reads.cpp: get

#include "coordinator/core/applied.hpp"
#include "coordinator/core/random.hpp"
#include "coordinator/core/registry.hpp"
#include "coordinator/core/transactions/calls/branch_calls.hpp"
#include "coordinator/core/transactions/cuts/cuts.hpp"
#include "coordinator/core/transactions/histories/resolutions.hpp"
#include "coordinator/core/transactions/inquiries.hpp"
#include "coordinator/core/transactions/leader_context.hpp"
#include "coordinator/core/transactions/lists/transaction_lists.hpp"
#include "coordinator/core/transactions/lists/wait_census.hpp"
#include "coordinator/core/transactions/quorum/acceptor.hpp"
#include "coordinator/core/transactions/rechecks/rechecks.hpp"
#include "coordinator/core/transactions/saga/step_requests.hpp"
#include "coordinator/core/transactions/two_phase/driver.hpp"
#include "coordinator/core/transactions/waiting_clients.hpp"

#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace concordat::core {

class Transactions {
public:
    Transactions(Turn& turn, Registry& registry, const ReplicatedState& state,
                 const CoordinatorOptions& options, CapabilitySource& capabilities,
                 MemoryBudget& budget);

    // Requests. For `confirmed`, see unknown_xid.hpp.

    void serve(RequestToken token, BeginRequest&& request);
    void serve(RequestToken token, EnlistRequest&& request, bool confirmed = false);
    void serve(RequestToken token, DecideRequest&& request, bool confirmed = false);
    void serve(RequestToken token, RetryRequest&& request, bool confirmed = false);
    void serve(RequestToken token, GetRequest&& request, bool confirmed = false);
    void serve(RequestToken token, ListWaitsRequest&&) { turn_.reply(token, waits_.list()); }
    void serve(RequestToken token, const SummaryRequest& request, const std::deque<Xid>& aborts) {
        lists_.serve(token, request, aborts, census_);
    }
    /// Any other request goes to the part that takes its type.
    template <class Request>
    void serve(RequestToken token, Request&& request) {
        serve_by(token, std::forward<Request>(request), steps_, inquiries_, ballots_, lists_, cuts_,
                 rechecks_, resolutions_);
    }
    void forget(RequestToken token);

    // Events.

    void advance();
    void answered(CallResult& result);
    /// Leader only: a command of this kind (kind_of) has been applied.
    void applied(std::size_t kind, const Applied& effect);
    /// The same: it has got them now.
    void has_locks(const Xid& xid);
    void entry_applied();
    /// Everything before the own epoch is known, so everything that is unfinished now is this
    /// leader's to finish.
    void begin_leadership();
    void end_leadership();

    // Once a turn, in this order.

    [[nodiscard]] std::vector<ParticipantCall> take_calls();
    void propose_late_ends() {
        sagas_.propose_late_notes();
        life_.propose_late_ends();
    }

    void advance_lists(bool beside_work) { lists_.advance(beside_work); }
    [[nodiscard]] std::vector<Abort> take_aborts() { return life_.take_aborts(); }
    [[nodiscard]] std::vector<SagaAlarm> take_alarms() { return life_.take_alarms(); }
    [[nodiscard]] std::vector<LostCommit> take_losses() { return rechecks_.take_losses(); }

    [[nodiscard]] std::optional<Instant> next_timer() const;
    [[nodiscard]] CoordinatorFigures figures() const;
    [[nodiscard]] ParticipantsHealth health();
    [[nodiscard]] RecheckWindow recheck_window() const { return rechecks_.window(); }
    [[nodiscard]] WaitCensus& census() noexcept { return census_; }
    [[nodiscard]] bool is_idle() const noexcept { return live_.count() == 0; }
    /// An unfinished one.
    [[nodiscard]] bool has_branch_of(const ParticipantName& participant) const;
    void configure(const ParticipantName& participant, const ParticipantDefinition& definition) {
        calls_.configure(participant, definition);
        rechecks_.configure(participant, definition);
    }

private:
    template <class Request, class Part, class... Others>
    static void serve_by(RequestToken token, Request&& request, Part& part, Others&... others) {
        if constexpr (requires { part.serve(token, std::forward<Request>(request)); }) {
            part.serve(token, std::forward<Request>(request));
        } else {
            serve_by(token, std::forward<Request>(request), others...);
        }
    }

    void fire(const TransactionTimer& timer);
    [[nodiscard]] Driver& driver_of(Protocol protocol) noexcept;

    [[nodiscard]] std::optional<Rejected> check_begin(const BeginRequest& request);
    /// The limit that refuses a flow with this many transactions, or by default a large flow.
    [[nodiscard]] std::optional<Rejected> reached_limit(std::size_t of_flow = SIZE_MAX,
                                                        std::size_t of_caller = SIZE_MAX) const;
    [[nodiscard]] Usage usage_of_flow(const BeginRequest& request, Duration timeout);
    [[nodiscard]] std::optional<Rejected> check_locks(const std::vector<LockWish>& locks) const;
    [[nodiscard]] bool answer_known_key(RequestToken token, const BeginRequest& request);
    [[nodiscard]] std::optional<Xid> remembered_xid(const Xid& key_xid, const Digest& digest) const;
    [[nodiscard]] bool answer_known_xid(RequestToken token, const BeginRequest& request);
    void answer_from_memory(RequestToken token, const BeginRequest& request, const Xid& xid,
                            const Ending& ending);
    void attach_begin(RequestToken token, const BeginRequest& request, const Xid& xid,
                      bool same_request, RejectCode mismatch);
    void create(RequestToken token, BeginRequest&& request);
    [[nodiscard]] Xid next_server_xid();

    void decide_live(RequestToken token, DecideRequest&& request, VolatileTransaction& transaction);
    void abort_on_request(VolatileTransaction& transaction, const DecideRequest& request);

    [[nodiscard]] LeaderContext leader_context() {
        return {turn_, state_, options_, budget_, live_, timers_, figures_};
    }

    Turn& turn_;
    Registry& registry_;
    const ReplicatedState& state_;
    const CoordinatorOptions& options_;
    CapabilitySource& capabilities_;
    MemoryBudget& budget_;
    CoordinatorFigures figures_;
    TransactionTimers timers_;
    LiveTransactions live_;
    WaitingClients clients_;
    BranchCalls calls_;
    Lifecycle life_;
    TwoPhaseDriver two_phase_;
    QuorumDriver quorum_;
    SagaDriver sagas_;
    TransactionLists lists_;
    WaitCensus census_;
    Cuts cuts_;
    Rechecks rechecks_;
    WaitList waits_;
    Resolutions resolutions_;
    Inquiries inquiries_;
    BallotRequests ballots_;
    StepRequests steps_;
    RecordFinder records_{state_};
    /// Whose BEGIN is not applied yet. Keys are views of the transactions' own.
    std::unordered_map<std::string_view, VolatileTransaction*> keys_in_flight_;
    std::uint64_t sequence_ = 0; ///< of server-made xids in this epoch
};

} // namespace concordat::core
