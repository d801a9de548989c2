#pragma once

// A saga as a function (docs/guides/transactions.md).
//
//   auto booked = client.saga(xid, [&](concordat::Saga& saga) {
//       saga.step("rooms", room, concordat::Saga::Undo::same_payload()).value();
//       return saga.step("flights", flight, concordat::Saga::Undo::same_payload());
//   });
//
// Steps are named by their places. A second run under the same xid gets the recorded results, so
// the function must take the same steps for the same input and results.
//
// Threading: every member from any thread, but steps without a name must keep their order.
// Ownership: copies of a Saga are the same run. The client must outlive their calls.
// Errors: the function may go on after `refused`. After `stopped` or `aborted` every later step,
// and Client::saga() itself, returns the same error.

#include <concordat/client.hpp>
#include <concordat/transaction.hpp>

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace concordat {

namespace client {
class SagaRun;
}

class Saga {
public:
    /// How the participant of a step undoes it.
    class Undo {
    public:
        [[nodiscard]] static Undo same_payload() { return Undo(Compensation{}); }
        /// `payload` is JSON text.
        [[nodiscard]] static Undo with(std::string payload) {
            return Undo(Compensation{.payload = std::move(payload)});
        }
        /// The step stays if the saga aborts.
        [[nodiscard]] static Undo none() { return Undo(std::nullopt); }

    private:
        friend class Saga;
        explicit Undo(std::optional<Compensation> how) : compensation_(std::move(how)) {}
        std::optional<Compensation> compensation_;
    };

    /// Runs a step and waits for it. Payload and result are JSON text. No result is `null`.
    /// Steps whose order can change need a unique `name`.
    [[nodiscard]] TransactionResult<std::string> step(std::string participant, std::string payload,
                                                      const Undo& undo,
                                                      std::string name = {}) const;
    /// A step that is only prepared now, and commits or aborts with the saga.
    [[nodiscard]] TransactionResult<void> hold(std::string participant, std::string payload,
                                               std::string name = {}) const;
    /// hold() that asks for the step's result, which is JSON text.
    [[nodiscard]] TransactionResult<std::string>
    hold_for_result(std::string participant, std::string payload, std::string name = {}) const;
    [[nodiscard]] const Xid& xid() const noexcept;
    /// When the first run has opened the saga. Use it instead of the clock.
    [[nodiscard]] std::chrono::system_clock::time_point started() const noexcept;

private:
    friend class client::SagaRun;
    explicit Saga(std::shared_ptr<client::SagaRun> run) : run_(std::move(run)) {}
    std::shared_ptr<client::SagaRun> run_;
};

} // namespace concordat
