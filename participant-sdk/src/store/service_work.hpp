#pragma once

// The service's function, as every store calls it: what it is given, and what its vote, or what it
// throws, means.

#include "participant-sdk/base/wire/participant_contract.hpp"

#include <concordat/resource.hpp>
#include <concordat/votes.hpp>

#include <exception>
#include <functional>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>

namespace concordat::store {

/// All that the service's function threw, for the service's own log.
using ErrorSink = std::function<void(const BranchKey& key, const std::string& error)>;

/// Whatever `errors` throws is dropped.
void tell(const ErrorSink& errors, const BranchKey& key, const std::string& text);

/// What the function is to do.
struct WorkOrder {
    const BranchKey& key;
    std::string_view payload;
    std::string_view result{}; ///< an undo: what its step gave
    bool is_step = false;
    const BranchContext* context = nullptr; ///< joined and local work has none
    bool wants_result = false;
    bool keeps_result = false; ///< so one that is too long or no JSON is a no

    [[nodiscard]] const BranchMetadata* metadata() const {
        return context != nullptr ? &context->metadata : nullptr;
    }
};

/// The result refers to both arguments.
[[nodiscard]] WorkOrder work_order(const PrepareOrder& order,
                                   const std::optional<wire::UndoOrder>& undo);

/// What to keep as the result of a vote that is no refusal.
[[nodiscard]] inline std::string result_to_keep(const PrepareOrder& order, const VoteCast& vote) {
    return order.wants_result && vote.result.empty() ? "null" : vote.result;
}

/// Whether a branch that has only read is prepared all the same. Three-phase commit needs it as an
/// acceptor, and only a yes repeats a result.
[[nodiscard]] inline bool keeps_reader(const PrepareOrder& order) {
    return order.context.protocol == Protocol::three_phase || order.wants_result;
}

/// The undo that a branch with this payload is, if any.
[[nodiscard]] std::optional<wire::UndoOrder> undo_in(const BranchKey& key,
                                                     std::string_view payload);

inline constexpr const char* undo_is_missing = "this service has no undo: give it an undo handler";

/// The step's own handler must never get an undo, because it would repeat the step. The result
/// refers to `undo`.
template <class Work>
[[nodiscard]] Work undo_or_refusal(const Work& undo) {
    return [&undo](auto& branch) { return undo ? undo(branch) : vote_no(undo_is_missing); };
}

/// Texts may differ, the values do not. Empty: the client sent none.
[[nodiscard]] bool is_same_payload(std::string_view left, std::string_view right);

/// The vote as coordinators may hear it: a reason of one line, a result that is JSON of at most
/// 16 KiB. Another result is a no if it is needed, and else dropped. `errors` gets the rest.
[[nodiscard]] VoteCast checked(const ErrorSink& errors, const BranchKey& key, VoteCast vote,
                               bool needs_result = true);

/// Thrown through the work if a statement of require() changes no row. Its text is that of
/// wire::join_refusal().
struct Refusal : std::runtime_error {
    using std::runtime_error::runtime_error;
};

/// What others may read of an exception: one line. Only a Conflict has the mark of a conflict, and
/// a Refusal if the service has written it.
[[nodiscard]] std::string text_of(const std::exception& error);
/// A no with that text, and with the code and details of a Refusal.
[[nodiscard]] VoteCast vote_after(const std::exception& error);
[[nodiscard]] NotDone answer_to(const TryLater& wish);
inline constexpr const char* threw_something_else =
    "the work threw something that is not a std::exception";

} // namespace concordat::store
