#pragma once

// Remembers under which incarnation each peer was met first, durably, and objects to another one:
// a member that lost its disk must not vote again under its old id.
//
// Threading: one mutex; any thread. The first meeting of a peer blocks for a small file write.

#include "coordinator/log/storage/storage.hpp"

#include <mutex>
#include <optional>
#include <string>

namespace concordat::log {

class PeerRegistry {
public:
    explicit PeerRegistry(Storage& storage) : storage_(storage) {}

    /// Nothing: welcome. Otherwise the reason why not, for both sides' logs.
    [[nodiscard]] std::optional<std::string> validation_error(Peer peer, std::uint64_t incarnation);

    [[nodiscard]] KnownPeers known() const;

private:
    mutable std::mutex mutex_;
    Storage& storage_;
};

} // namespace concordat::log
