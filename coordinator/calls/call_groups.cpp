#include "coordinator/calls/call_groups.hpp"

#include "coordinator/calls/header_fields.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"

#include <algorithm>
#include <map>
#include <string_view>
#include <tuple>
#include <utility>

namespace concordat::calls {
namespace {

/// Only calls of one side share a batch. Decisions would end while work is still queued. Their
/// answers would wait for that work, and the participant would take it for a wait on a lock. In a
/// batch of operations, a header also tells of all whether they belong to sagas.
std::pair<bool, bool> side_of(const core::ParticipantCall& call, BatchForm form) {
    return {may_wait(call.key), form == BatchForm::operations && is_of_saga(call)};
}

} // namespace

// The contract lets a participant refuse a batch that has a seal. It also lets it offer batches
// without prepares: one that outlasts its batch could hold its locks there without a vote.
bool travels_alone(const core::ParticipantCall& call, BatchForm form) {
    const core::Operation operation = call.key.operation;
    return operation == core::Operation::seal || call.plain || call.ballot ||
           has_metadata_headers(call) ||
           (form == BatchForm::requests && operation == core::Operation::prepare);
}

std::vector<CallGroup> by_participant(std::vector<core::ParticipantCall> calls) {
    using Receiver =
        std::tuple<std::string_view, std::string_view, std::string_view, core::DatabaseId>;
    const auto turn = std::make_shared<std::vector<core::ParticipantCall>>(std::move(calls));
    std::map<Receiver, std::vector<core::ParticipantCall*>> members;
    for (core::ParticipantCall& call : *turn) {
        members[{call.participant.value(), call.target->base_url, call.target->tls_name,
                 call.database}]
            .push_back(&call);
    }
    std::vector<CallGroup> groups;
    groups.reserve(members.size());
    for (auto& [receiver, its_calls] : members) {
        groups.push_back({turn, std::move(its_calls)});
    }
    return groups;
}

std::size_t sort_for_batches(CallGroup& group, BatchForm form, bool is_contended) {
    const auto rest = std::partition(
        group.calls.begin(), group.calls.end(), [&](const core::ParticipantCall* call) {
            return travels_alone(*call, form) || (is_contended && may_wait(call->key));
        });
    // The calls lie in one vector, so their addresses keep the oldest first.
    std::ranges::sort(rest, group.calls.end(), {}, [form](const core::ParticipantCall* call) {
        return std::pair(side_of(*call, form), call);
    });
    return static_cast<std::size_t>(rest - group.calls.begin());
}

std::size_t batch_size(CallSpan calls, BatchForm form, std::size_t most_calls,
                       std::size_t most_payload_bytes) {
    const std::size_t most = std::min({most_calls, wire::max_batch, calls.size()});
    std::size_t count = 0;
    std::size_t payload_bytes = 0;
    const auto side = side_of(*calls.front(), form);
    for (; count < most && side_of(*calls[count], form) == side; ++count) {
        payload_bytes += calls[count]->payload ? calls[count]->payload->size() : 0;
        if (payload_bytes > most_payload_bytes) {
            break;
        }
    }
    return std::max<std::size_t>(count, 1);
}

} // namespace concordat::calls
