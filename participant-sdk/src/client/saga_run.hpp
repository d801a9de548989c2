#pragma once

// One run of a saga's function: it numbers the steps, remembers a stop, and decides the saga.
//
// Threading and errors: as Saga.

#include "participant-sdk/src/client/interactive_saga.hpp"

#include <concordat/saga.hpp>

#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>

namespace concordat::client {

class SagaRun : public std::enable_shared_from_this<SagaRun> {
public:
    SagaRun(Exchange& exchange, const ClientOptions& options, const Xid& xid)
        : requests_(exchange, options, xid), deadline_(options.deadline) {}

    /// Once. What `work` throws passes, and decides nothing.
    [[nodiscard]] TransactionResult<void>
    run(const std::function<TransactionResult<void>(Saga&)>& work,
        const TransactionOptions& options);
    /// Numbers a step that has no name.
    [[nodiscard]] TransactionResult<std::string> step(StepOrder order);
    [[nodiscard]] const Xid& xid() const noexcept { return requests_.xid(); }
    [[nodiscard]] std::chrono::system_clock::time_point started() const noexcept {
        return started_;
    }

private:
    using Kind = TransactionError::Kind;
    [[nodiscard]] TransactionResult<void> open(const TransactionOptions& options);
    [[nodiscard]] TransactionResult<std::string> result_of(const StepOrder& order) const;
    [[nodiscard]] std::unexpected<TransactionError>
    aborted_or_stopped(std::string why, bool is_outage = false) const;
    /// Refuses later steps. Returns the error that takes the place of a decision.
    std::optional<TransactionError> close();
    [[nodiscard]] TransactionResult<void> abort(const TransactionError& refusal) const;

    const InteractiveSaga requests_;
    const std::chrono::milliseconds deadline_;
    std::chrono::system_clock::time_point started_;
    bool is_forgotten_ = false; ///< committed, and its steps are no longer known
    std::mutex mutex_;          ///< guards what follows
    std::set<std::string> names_;
    std::size_t begun_ = 0;
    std::size_t under_way_ = 0;
    std::vector<std::string> done_;
    std::optional<TransactionError> end_;
};

} // namespace concordat::client
