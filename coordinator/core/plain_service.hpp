#pragma once

// A participant that knows nothing of the participants' contract: one endpoint does a step of a
// saga, another one undoes it. The core knows what each promises. How requests and answers look is
// the matter of coordinator/calls/plain.

#include "coordinator/core/ids.hpp"

#include <optional>
#include <string>

namespace concordat::core {

struct PlainFunction {
    std::string text;   ///< the JSON object that the operator has registered
    std::string digest; ///< of its value: the same for every spelling
    /// For so long after the first call the same request has no second effect. Zero: never.
    Duration remembers{};
    Duration lingers{};         ///< no request arrives later than this after it was given up
    bool can_be_asked = false;  ///< whether a call has happened
    bool has_result = false;    ///< it says which part of an answer is the result
    bool can_be_polled = false; ///< the service tells how far a call is that it has accepted
    /// Of an undo: it may come without its step, and the step has no effect after it.
    bool seals = false;
};

struct PlainService {
    PlainFunction action;
    std::optional<PlainFunction> undo;
    std::string hooks_url; ///< at which the service reaches the coordinators; empty: it does not

    /// Of an undo only if there is one.
    [[nodiscard]] const PlainFunction& function(bool is_undo) const noexcept {
        return is_undo && undo ? *undo : action;
    }
};

/// Null stands for a participant that keeps the contract.
[[nodiscard]] inline bool make_same_requests(const PlainService* left, const PlainService* right) {
    if (left == nullptr || right == nullptr) {
        return left == right;
    }
    const auto digest_of = [](const std::optional<PlainFunction>& undo) {
        return undo ? undo->digest : std::string();
    };
    return left->action.digest == right->action.digest &&
           digest_of(left->undo) == digest_of(right->undo) && left->hooks_url == right->hooks_url;
}

} // namespace concordat::core
