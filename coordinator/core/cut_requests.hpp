#pragma once

// Requests for consistent cuts (transactions/cuts/cuts.hpp), and their replies.

#include "coordinator/core/replicated_state.hpp"

#include <memory>
#include <string>
#include <vector>

namespace concordat::core {

inline constexpr Duration default_cut_limit = std::chrono::milliseconds{500};
inline constexpr Duration max_cut_limit = std::chrono::seconds{2};
/// How long a request waits for other cuts and the pauses after them.
inline constexpr Duration max_cut_wait = std::chrono::seconds{10};

struct BeginCutRequest {
    std::vector<ParticipantName> participants; ///< empty: all
    Duration limit = default_cut_limit;
    bool saves = false;   ///< the leader keeps its state at the cut, for a CutStateRequest
    std::string caller{}; ///< the cut belongs to it; empty without an access file
};
struct EndCutRequest {
    std::string cut;
    std::string caller{};
    bool by_operator =
        false;              ///< it may end another caller's cut, which is then broken for that one
    std::size_t groups = 0; ///< in the list by which it was routed
};
struct CutStateRequest {
    std::string cut;
};

struct CutReply {
    std::string cut;
    std::vector<Xid> sagas{}; ///< begin: these may be half done in the snapshots
    bool restored = false;    ///< begin: see ReplicatedState::is_restored()
    Duration held{};          ///< end
    std::shared_ptr<const SnapshotContent> state{}; ///< answers a CutStateRequest
};

} // namespace concordat::core
