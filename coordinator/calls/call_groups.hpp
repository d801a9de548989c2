#pragma once

// Which calls of one turn travel together. Calls are large, so only pointers to them are sorted.

#include "coordinator/core/participant_calls.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

namespace concordat::calls {

using CallSpan = std::span<core::ParticipantCall* const>;

/// What a participant has offered.
enum class BatchForm : std::uint8_t {
    none,
    operations, ///< POST /v1/branches:batch
    requests,   ///< POST /v1/branches/batch, without prepares
    requests_with_prepares,
};

/// The calls for one participant at one address. Groups of a turn may go to different threads.
struct CallGroup {
    std::shared_ptr<std::vector<core::ParticipantCall>> turn; ///< owns the calls
    std::vector<core::ParticipantCall*> calls;                ///< never empty
};

/// Participants at one place travel apart: each has a secret of its own. Calls keep their order.
[[nodiscard]] std::vector<CallGroup> by_participant(std::vector<core::ParticipantCall> calls);

/// The call cannot be part of a batch.
[[nodiscard]] bool travels_alone(const core::ParticipantCall& call, BatchForm form);

/// Puts the calls in front that cannot be part of a batch, and counts them. `is_contended`: so are
/// those that may wait for a lock.
[[nodiscard]] std::size_t sort_for_batches(CallGroup& group, BatchForm form, bool is_contended);

/// How many of the first calls make one batch; at least one.
[[nodiscard]] std::size_t batch_size(CallSpan calls, BatchForm form, std::size_t most_calls,
                                     std::size_t most_payload_bytes);

[[nodiscard]] inline bool is_of_saga(const core::ParticipantCall& call) noexcept {
    return call.protocol == core::Protocol::saga;
}

/// For locks that prepared branches hold.
[[nodiscard]] inline bool may_wait(const core::CallKey& key) noexcept {
    return key.operation == core::Operation::prepare ||
           key.operation == core::Operation::commit_one_phase;
}

} // namespace concordat::calls
