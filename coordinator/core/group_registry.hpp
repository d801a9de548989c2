#pragma once

// This group's part in the rules for several groups (docs/internals/protocols.md, G1 to G4). It
// stores the list, admits nothing that was routed by another list, and tells other groups what it
// remembers. The routing itself is in coordinator/api/groups.

#include "coordinator/core/replicated_state.hpp"
#include "coordinator/core/turn.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

namespace concordat::core {

/// Finds out when the group has forgotten all transactions that began up to an index. It counts
/// and reads no clock. It starts again in each leadership, which only delays the answer.
class Oblivion {
public:
    [[nodiscard]] bool has_come(const TransactionTable& table, LogIndex through);

private:
    enum class Awaits : std::uint8_t { ends, records, names };

    Awaits awaits_ = Awaits::ends;
    Xid watched_; ///< an old unfinished transaction, and later the newest finished one
    std::uint64_t names_ = 0;
    std::uint64_t plain_names_ = 0;
};

class GroupRegistry {
public:
    GroupRegistry(Turn& turn, const ReplicatedState& state, const CoordinatorOptions& options)
        : turn_(turn), state_(state), options_(options) {}

    void serve(RequestToken token, const GetGroupsRequest& request);
    /// `is_idle`: no transaction is on its way into the log.
    void serve(RequestToken token, PutGroupsRequest&& request, bool is_idle);
    void serve(RequestToken token, const NoteGroupRequest& request);
    void serve(RequestToken token, LookupRequest&& request);

    /// As it will be when all proposals are applied; 0 without a list.
    [[nodiscard]] std::size_t count() const noexcept {
        return latest() == nullptr ? 0 : latest()->groups.size();
    }
    void end_leadership();

private:
    [[nodiscard]] const GroupList* latest() const noexcept {
        return proposed_ ? proposed_.get() : state_.registry().groups().get();
    }
    [[nodiscard]] const char* objection_to(const GroupList& wanted) const;
    [[nodiscard]] LookupReply look_up(const LookupRequest& request) const;
    void reply_later(RequestToken token, IfLost if_lost);
    void note_oblivion();
    void note(std::size_t group, std::uint32_t remembers_from);
    void propose(GroupList list);

    Turn& turn_;
    const ReplicatedState& state_;
    const CoordinatorOptions& options_;
    std::shared_ptr<const GroupList> proposed_; ///< and not applied yet
    Oblivion oblivion_;
};

} // namespace concordat::core
