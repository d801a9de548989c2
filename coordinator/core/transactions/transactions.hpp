#pragma once

// Transactions as clients, operators and participants ask for them. What follows from a request is
// the work of the Driver of its protocol, of WaitingClients and BranchCalls.
//
//   transactions.cpp: events of the log, of time, of leadership; begin.cpp: a new transaction, or
//   one that has come before; requests.cpp: enlist, decide, retry; reads.cpp: get; inquiries.cpp;
//   saga/requests.cpp: steps; saga/answer_requests.cpp: what became of calls of plain services;
//   quorum/acceptor.cpp: the coordinator group as an acceptor;
//   lists/summary_request.cpp: the summary

#include "coordinator/core/applied.hpp"
#include "coordinator/core/random.hpp"
#include "coordinator/core/registry.hpp"
#include "coordinator/core/transactions/calls/branch_calls.hpp"
#include "coordinator/core/transactions/cuts/cuts.hpp"
#include "coordinator/core/transactions/histories/resolutions.hpp"
#include "coordinator/core/transactions/inquiry_rule.hpp"
#include "coordinator/core/transactions/leader_context.hpp"
#include "coordinator/core/transactions/lists/transaction_lists.hpp"
#include "coordinator/core/transactions/lists/wait_census.hpp"
#include "coordinator/core/transactions/quorum/driver.hpp"
#include "coordinator/core/transactions/rechecks/rechecks.hpp"
#include "coordinator/core/transactions/saga/driver.hpp"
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

    // `confirmed`: a log entry that was appended after the request arrived is committed, so what is
    // not found does not exist.

    void serve(RequestToken token, BeginRequest&& request);
    void serve(RequestToken token, EnlistRequest&& request, bool confirmed = false);
    void serve(RequestToken token, DecideRequest&& request, bool confirmed = false);
    void serve(RequestToken token, RetryRequest&& request, bool confirmed = false);
    void serve(RequestToken token, SettleRequest&& request, bool confirmed = false);
    void serve(RequestToken token, StepRequest&& request, bool confirmed = false);
    void serve(RequestToken token, AnswerRequest&& request, bool confirmed = false);
    void serve(RequestToken token, HookRequest&& request, bool confirmed = false);
    void serve(RequestToken token, GetRequest&& request, bool confirmed = false);
    void serve(RequestToken token, const ListRequest& request) { lists_.add(token, request); }
    void serve(RequestToken token, const InquiryRequest& request);
    void serve(RequestToken token, PromiseRequest&& request);
    void serve(RequestToken token, AcceptRequest&& request);
    /// `aborts`: the latest ones, newest first.
    void serve(RequestToken token, const SummaryRequest& request, const std::deque<Xid>& aborts);
    void serve(RequestToken token, BeginCutRequest&& request) {
        cuts_.serve(token, std::move(request));
    }
    void serve(RequestToken token, const EndCutRequest& request) { cuts_.serve(token, request); }
    void serve(RequestToken token, const CutStateRequest& request) { cuts_.serve(token, request); }
    void serve(RequestToken token, RecheckRequest&& request) {
        rechecks_.serve(token, std::move(request));
    }
    void serve(RequestToken token, const ListWaitsRequest&) { turn_.reply(token, waits_.list()); }
    void serve(RequestToken token, ResolveRequest&& request) {
        resolutions_.serve(token, std::move(request));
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
    void fire(const TransactionTimer& timer);
    [[nodiscard]] Driver& driver_of(Protocol protocol) noexcept;

    [[nodiscard]] std::optional<Rejected> check_begin(const BeginRequest& request);
    [[nodiscard]] std::optional<Rejected> check_branch(const BranchSpec& branch) const;
    /// The limit that refuses a flow with this many transactions, or by default a large flow.
    [[nodiscard]] std::optional<Rejected> reached_limit(std::size_t of_flow = SIZE_MAX,
                                                        std::size_t of_caller = SIZE_MAX) const;
    [[nodiscard]] Usage usage_of_flow(const BeginRequest& request, Duration timeout);
    [[nodiscard]] std::optional<Rejected> check_size(std::size_t bytes) const;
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

    /// True: another caller than `owner` has begun it, and the request has its refusal.
    [[nodiscard]] bool is_of_other_caller(RequestToken token, const Begin& begin,
                                          const std::string& owner);
    [[nodiscard]] bool may_join(RequestToken token, const VolatileTransaction& transaction,
                                const BranchSpec& step);
    void answer_ended_step(RequestToken token, const StepRequest& request,
                           const TransactionRecord& record);
    void decide_live(RequestToken token, DecideRequest&& request, VolatileTransaction& transaction);
    void abort_on_request(VolatileTransaction& transaction, const DecideRequest& request);
    void answer_later(RequestToken token, const Xid& xid,
                      std::optional<BranchNumber> enlisted = std::nullopt);

    /// Asks again once it is confirmed.
    template <class Request>
    void confirm(RequestToken token, Request&& request) {
        if (turn_.has_room(token)) {
            const Xid xid = request.xid;
            turn_.after_commit(token, IfLost::nothing, xid,
                               [this, token, asked = std::move(request)]() mutable {
                                   serve(token, std::move(asked), true);
                               });
        }
    }
    /// The record, or what is left of a forgotten one; that is valid until the next call.
    [[nodiscard]] const TransactionRecord* find_or_remember(const Xid& xid);
    [[nodiscard]] Stamp stamp_of_new_work() const;
    [[nodiscard]] bool is_of_other_group(const Stamp& stamp) const;
    /// See InquiryFacts::record_covers_branch. The record must be decided.
    [[nodiscard]] static bool covers(const TransactionRecord& record, const Stamp& stamp);
    [[nodiscard]] InquiryFacts facts_of(const InquiryRequest& request);
    void presume_abort(RequestToken token, const InquiryRequest& request);
    void inquire_later(RequestToken token, const InquiryRequest& request);

    /// The abort of a transaction that is not known.
    void propose_tombstone(const Xid& xid, DecisionReason reason, std::string detail,
                           RunId run = {});

    template <class Request>
    void promise_or_accept(RequestToken token, const Request& request);
    template <class Request>
    void answer_ballot(RequestToken token, const Request& request);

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
    /// Whose BEGIN is not applied yet. Keys are views of the transactions' own.
    std::unordered_map<std::string_view, VolatileTransaction*> keys_in_flight_;
    std::uint64_t sequence_ = 0; ///< of server-made xids in this epoch
    Instant in_office_since_{};
    TransactionRecord remembered_; ///< of find_or_remember
};

} // namespace concordat::core
