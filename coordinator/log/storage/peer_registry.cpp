#include "coordinator/log/storage/peer_registry.hpp"

#include <fmt/core.h>

namespace concordat::log {

KnownPeers PeerRegistry::known() const {
    const std::lock_guard lock{mutex_};
    return storage_.known_peers();
}

std::optional<std::string> PeerRegistry::validation_error(Peer peer, std::uint64_t incarnation) {
    const std::lock_guard lock{mutex_};
    const KnownPeers& known = storage_.known_peers();
    const auto found = known.find(peer);
    if (found != known.end()) {
        if (found->second == incarnation) {
            return std::nullopt;
        }
        return fmt::format("node {} is known as incarnation {:016x} and came as {:016x}: its data "
                           "directory is not the one that it had. Delete it and start the node "
                           "again; the cluster adds it again",
                           node_of(peer), found->second, incarnation);
    }
    KnownPeers extended = known;
    extended[peer] = incarnation;
    if (const auto written = storage_.remember_peers(extended); !written) {
        return "the incarnation cannot be recorded: " + written.error().message;
    }
    return std::nullopt;
}

} // namespace concordat::log
