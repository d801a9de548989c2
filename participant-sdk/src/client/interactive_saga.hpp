#pragma once

// The requests about one interactive saga, for sagas as functions and for joined transactions.
//
// Threading: any thread; calls block. Ownership: exchange and options must outlive it.
// Errors: ClientError. Every request may be repeated.

#include "participant-sdk/src/client/exchange.hpp"

#include <concordat/client.hpp>

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace concordat::client {

/// How many requests of each open part the caller has seen, by the name of its step.
using PartCounts = std::map<std::string, std::uint32_t>;
/// Adds the member `counts` to a JSON object that has others, unless there are no counts.
[[nodiscard]] std::string with_counts(std::string object, const PartCounts& counts);

struct StepWish {
    std::chrono::seconds wait{0};
    bool stays_open = false;
    /// The end of all attempts. Nothing: after the client's deadline.
    std::optional<std::chrono::steady_clock::time_point> until{};
};

struct StepAnswer {
    std::uint16_t branch = 0;
    bool is_open = false; ///< the answer has the member `part`, which the others are from
    std::chrono::milliseconds remaining{0};
    std::uint32_t count = 0; ///< 0 until the caller has closed the part
};

class InteractiveSaga {
public:
    /// How long a decision waits for the acknowledgements of the participants.
    static constexpr std::chrono::seconds completion_wait{3};

    InteractiveSaga(Exchange& exchange, const ClientOptions& options, Xid xid)
        : exchange_(exchange), options_(options), xid_(std::move(xid)) {}

    [[nodiscard]] const Xid& xid() const noexcept { return xid_; }
    [[nodiscard]] std::unexpected<TransactionError>
    error(TransactionError::Kind kind, std::string detail, bool is_outage = false) const {
        if (kind == TransactionError::Kind::unknown) {
            detail = "the outcome of " + xid_.value() + " is unknown: " + detail;
        }
        return std::unexpected(TransactionError{.kind = kind,
                                                .detail = std::move(detail),
                                                .xid = xid_.value(),
                                                .is_outage = is_outage});
    }

    /// An error with the code and the details of a refusal.
    [[nodiscard]] std::unexpected<TransactionError>
    error_of(const auto& refusal, TransactionError::Kind kind, std::string detail) const {
        auto failure = error(kind, std::move(detail));
        failure.error().code = refusal.code;
        failure.error().details = refusal.details;
        return failure;
    }
    /// The error for a transaction that the coordinators have aborted.
    [[nodiscard]] std::unexpected<TransactionError> aborted(const TransactionStatus& status) const;

    /// As a part of the calling thread's trace.
    [[nodiscard]] ClientResult<Answer> open(const TransactionOptions& options, bool joined) const;
    [[nodiscard]] ClientResult<TransactionStatus> read() const;
    /// Adds a joined step if it is new. Without a wait it returns as soon as the step is durable.
    /// `step` is the request's body.
    [[nodiscard]] ClientResult<StepAnswer> send_step(const std::string& step,
                                                     const StepWish& wish) const;
    /// Between two requests that should have waited, because a node may answer at once.
    void pause_after(std::chrono::steady_clock::time_point sent) const;
    /// Adds the step if it is new, and waits for its end for as long as nodes answer.
    [[nodiscard]] ClientResult<BranchStatus> await_step(const std::string& step) const;
    /// `if_steps_differ` is the kind of error after the answer "steps-differ".
    [[nodiscard]] TransactionResult<void> commit(const std::vector<std::string>& steps,
                                                 TransactionError::Kind if_steps_differ,
                                                 const PartCounts& counts = {}) const;
    /// A value has an outcome, which is `committed` if a commit came first.
    [[nodiscard]] ClientResult<TransactionStatus> abort(std::chrono::milliseconds patience) const;

private:
    [[nodiscard]] Call request(std::string method, std::string body) const;
    [[nodiscard]] Call post(const char* route, std::string body, std::chrono::seconds wait) const;
    [[nodiscard]] ClientResult<Answer> send(const Call& call) const;
    [[nodiscard]] ClientResult<TransactionStatus> decide(const Call& call, Outcome opposite,
                                                         std::chrono::milliseconds patience) const;

    Exchange& exchange_;
    const ClientOptions& options_;
    const Xid xid_;
};

} // namespace concordat::client
