#include "participant-sdk/src/client/saga_run.hpp"

#include "participant-sdk/src/client/documents.hpp"

#include <concordat/error.hpp>
#include <concordat/status.hpp>

namespace concordat {
namespace client {

TransactionResult<void> SagaRun::run(const std::function<TransactionResult<void>(Saga&)>& work,
                                     const TransactionOptions& options) {
    TransactionResult<void> result = open(options);
    if (!result) {
        return result;
    }
    try {
        Saga saga(shared_from_this());
        result = work(saga);
    } catch (...) {
        close();
        throw;
    }
    if (auto end = close()) {
        return std::unexpected(std::move(*end));
    }
    if (result) {
        return requests_.commit(done_, Kind::stopped);
    }
    // Another kind comes from another transaction, and must not pass for this saga's outcome.
    return result.error().kind == Kind::refused
               ? abort(result.error())
               : requests_.error(Kind::stopped, result.error().detail,
                                 inbox::must_wait(result.error()));
}

TransactionResult<void> SagaRun::open(const TransactionOptions& options) {
    const auto answer = requests_.open(options, false);
    const auto status = answer ? read_transaction(answer->body) : std::unexpected(answer.error());
    if (!status) {
        const bool had_no_effect = status.error().effect == Effect::none;
        return requests_.error(had_no_effect ? Kind::not_begun : Kind::unknown,
                               status.error().detail, inbox::must_wait(status.error()));
    }
    if (status->outcome == Outcome::aborted) {
        return requests_.aborted(*status);
    }
    is_forgotten_ = status->outcome == Outcome::committed && status->branches.empty();
    started_ = read_creation_time(answer->body);
    return {};
}

TransactionResult<std::string> SagaRun::step(StepOrder order) {
    std::unique_lock lock(mutex_);
    if (!end_ && is_forgotten_) {
        end_ = requests_
                   .error(Kind::stopped,
                          "the saga is already committed, and its results are forgotten")
                   .error();
        end_->already_committed = true;
    }
    const bool is_number = order.name.find_first_not_of("0123456789") == std::string::npos;
    if (!end_ && !order.name.empty() && (is_number || !names_.insert(order.name).second)) {
        end_ = requests_
                   .error(Kind::stopped,
                          "the step name " + order.name + " is a number, or is used twice")
                   .error();
    }
    if (end_) {
        return std::unexpected(*end_);
    }
    if (order.name.empty()) {
        order.name = std::to_string(++begun_);
    }
    ++under_way_;
    lock.unlock();
    auto result = result_of(order);
    lock.lock();
    --under_way_;
    if (result) {
        done_.push_back(order.name);
    } else if (result.error().kind != Kind::refused && !end_) {
        end_ = result.error();
    }
    return result;
}

TransactionResult<std::string> SagaRun::result_of(const StepOrder& order) const {
    const std::string about = "step " + order.name + " (" + order.participant + "): ";
    if (const std::string wrong = check_payloads({.steps = {order}}); !wrong.empty()) {
        return requests_.error(Kind::stopped, about + wrong);
    }
    const auto step = requests_.await_step(write_step(order));
    if (!step) {
        const std::string why = about + step.error().code + ": " + step.error().detail;
        const bool is_outage = inbox::must_wait(step.error());
        return step.error().http_status == 409 ? aborted_or_stopped(why, is_outage)
                                               : requests_.error(Kind::stopped, why, is_outage);
    }
    const BranchPhase phase = phase_of(*step);
    if (phase == BranchPhase::done || phase == BranchPhase::prepared ||
        phase == BranchPhase::committing || phase == BranchPhase::committed) {
        if (order.result && step->result.empty()) {
            return requests_.error(Kind::stopped, about + "its result is not known");
        }
        return step->result.empty() ? "null" : step->result;
    }
    return phase == BranchPhase::refused
               ? requests_.error_of(*step, Kind::refused, step->last_error)
               : aborted_or_stopped(about + "it is " + step->state);
}

std::unexpected<TransactionError> SagaRun::aborted_or_stopped(std::string why,
                                                              bool is_outage) const {
    const auto status = requests_.read();
    return status && status->outcome == Outcome::aborted
               ? requests_.aborted(*status)
               : requests_.error(Kind::stopped, std::move(why), is_outage);
}

std::optional<TransactionError> SagaRun::close() {
    const std::lock_guard lock(mutex_);
    if (end_) {
        return end_;
    }
    end_ = requests_.error(Kind::stopped, "the saga's function has returned before a step").error();
    return under_way_ > 0 ? end_ : std::nullopt;
}

TransactionResult<void> SagaRun::abort(const TransactionError& refusal) const {
    const auto status = requests_.abort(deadline_);
    if (!status) { // another run may commit
        return requests_.error(Kind::unknown, status.error().detail);
    }
    if (status->outcome == Outcome::committed) {
        return requests_.error(Kind::stopped, "another run has committed what this one refuses: " +
                                                  refusal.detail);
    }
    return requests_.error_of(refusal, Kind::aborted, refusal.detail);
}

} // namespace client

TransactionResult<std::string> Saga::step(std::string participant, std::string payload,
                                          const Undo& undo, std::string name) const {
    return run_->step({.name = std::move(name),
                       .participant = std::move(participant),
                       .payload = std::move(payload),
                       .compensation = undo.compensation_,
                       .nothing_to_undo = !undo.compensation_});
}

TransactionResult<void> Saga::hold(std::string participant, std::string payload,
                                   std::string name) const {
    const auto held = run_->step({.name = std::move(name),
                                  .participant = std::move(participant),
                                  .payload = std::move(payload),
                                  .hold = true});
    return held ? TransactionResult<void>() : std::unexpected(held.error());
}

TransactionResult<std::string> Saga::hold_for_result(std::string participant, std::string payload,
                                                     std::string name) const {
    return run_->step({.name = std::move(name),
                       .participant = std::move(participant),
                       .payload = std::move(payload),
                       .hold = true,
                       .result = true});
}

const Xid& Saga::xid() const noexcept {
    return run_->xid();
}

std::chrono::system_clock::time_point Saga::started() const noexcept {
    return run_->started();
}

} // namespace concordat
