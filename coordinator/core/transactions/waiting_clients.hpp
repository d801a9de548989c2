#pragma once

// Clients that wait for something to become of a transaction: begun, decided, finished, changed.

#include "coordinator/core/transactions/leader_context.hpp"

#include <optional>
#include <unordered_map>
#include <vector>

namespace concordat::core {

class WaitingClients : LeaderContext {
public:
    explicit WaitingClients(const LeaderContext& context) : LeaderContext(context) {}

    /// Of one that is_satisfied() already, or whose wait limit has passed (`pending`).
    void answer(const Waiter& waiter, const TransactionRecord& record, bool pending);
    [[nodiscard]] bool is_satisfied(const Waiter& waiter, const TransactionRecord& record) const;
    void add(VolatileTransaction& transaction, Waiter waiter, std::optional<Duration> wait_limit);
    /// Answers whoever has now seen what it waited for. Not between two commands of one entry: what
    /// clients see under one log index is one state.
    void settle(VolatileTransaction& transaction);
    /// The same, once the whole entry is applied.
    void settle_later(VolatileTransaction& transaction);
    void entry_applied();
    /// Interactive sagas: the steps are not those that the waiting commits have named.
    void reject_commits(VolatileTransaction& transaction, const std::string& why);
    void wait_limit_passed(VolatileTransaction& transaction, RequestToken token);
    /// False when it does not wait here.
    bool forget(RequestToken token);
    void end_leadership();

    void reply(RequestToken token, const TransactionRecord& record, bool pending = false,
               bool created = false, bool with_timeline = false,
               std::optional<std::uint16_t> step = std::nullopt);
    /// Replies once what was proposed for it is applied.
    void answer_later(RequestToken token, const Xid& xid,
                      std::optional<BranchNumber> enlisted = std::nullopt);

private:
    [[nodiscard]] bool is_open(const TransactionRecord& record) const;
    [[nodiscard]] static bool has_answered(const VolatileTransaction& transaction,
                                           const Waiter& waiter);
    void answer_on_loss(const VolatileTransaction& transaction, const Waiter& waiter);
    void let_go(Waiter& waiter);

    std::unordered_map<RequestToken, VolatileTransaction*> transactions_;
    std::vector<VolatileTransaction*> touched_; ///< by the entry being applied
};

} // namespace concordat::core
