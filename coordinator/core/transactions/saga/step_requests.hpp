#pragma once

// Requests about one step of a saga: a program adds it, an operator settles it, and an operator or
// a hook says what became of its call (answer_requests.cpp). For `confirmed`, see unknown_xid.hpp.

#include "coordinator/core/transactions/saga/driver.hpp"
#include "coordinator/core/transactions/unknown_xid.hpp"

namespace concordat::core {

class StepRequests : LeaderContext {
public:
    StepRequests(const LeaderContext& context, BranchCalls& calls, WaitingClients& clients,
                 Lifecycle& life, Registry& registry, SagaDriver& sagas)
        : LeaderContext(context),
          calls_(calls),
          clients_(clients),
          life_(life),
          registry_(registry),
          sagas_(sagas) {}

    void serve(RequestToken token, StepRequest&& request, bool confirmed = false);
    void serve(RequestToken token, SettleRequest&& request, bool confirmed = false);
    void serve(RequestToken token, AnswerRequest&& request, bool confirmed = false);
    void serve(RequestToken token, HookRequest&& request, bool confirmed = false);

private:
    [[nodiscard]] bool may_join(RequestToken token, const VolatileTransaction& transaction,
                                const BranchSpec& step);
    void answer_ended_step(RequestToken token, const StepRequest& request,
                           const TransactionRecord& record);

    BranchCalls& calls_;
    WaitingClients& clients_;
    Lifecycle& life_;
    Registry& registry_;
    SagaDriver& sagas_;
    RecordFinder records_{state_};
};

} // namespace concordat::core
