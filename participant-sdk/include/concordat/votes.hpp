#pragma once

// The votes of a service's work, and the errors that it may throw instead, for every store.

#include <concordat/resource.hpp>

#include <chrono>
#include <stdexcept>
#include <string>
#include <utility>

namespace concordat {

[[nodiscard]] inline VoteCast vote_yes() {
    return {Vote::yes, {}};
}
/// `result`, JSON text of at most 16 KiB, goes to a client that asks for it. In a saga, the undo
/// of this step gets it too, and so do the steps that use it.
[[nodiscard]] inline VoteCast vote_yes(std::string result) {
    return {Vote::yes, {}, std::move(result)};
}
[[nodiscard]] inline VoteCast vote_no(std::string reason) {
    return {Vote::no, std::move(reason)};
}
/// The client's program gets `code`, of at most 64 characters, and `details`, JSON text of at most
/// 16 KiB.
[[nodiscard]] inline VoteCast vote_no(std::string reason, std::string code,
                                      std::string details = {}) {
    return {.vote = Vote::no,
            .reason = std::move(reason),
            .code = std::move(code),
            .details = std::move(details)};
}
/// Nothing was changed; the branch needs no second phase. What was changed nevertheless is rolled
/// back, whatever becomes of the transaction. Locked rows are free again.
[[nodiscard]] inline VoteCast vote_read_only() {
    return {Vote::read_only, {}};
}

/// Thrown by the work if another transaction was in the way. The branch votes no, and the client
/// may run the same work under a new xid. A saga repeats the step.
class Conflict : public std::runtime_error {
public:
    explicit Conflict(const std::string& reason = "another transaction was in the way")
        : std::runtime_error(reason) {}
};

/// Thrown by the work if it cannot be done now. The SDK rolls it back and records no vote. The
/// coordinator repeats the call after `pause`, until the transaction's timeout.
class TryLater : public std::runtime_error {
public:
    explicit TryLater(std::chrono::milliseconds pause,
                      const std::string& reason = "the service cannot do the work now")
        : std::runtime_error(reason), pause_(pause) {}
    [[nodiscard]] std::chrono::milliseconds pause() const noexcept { return pause_; }

private:
    std::chrono::milliseconds pause_;
};

} // namespace concordat
