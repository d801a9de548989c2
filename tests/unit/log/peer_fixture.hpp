// Transports between nodes on 127.0.0.1, and what arrives at them.
#pragma once

#include "coordinator/log/peers/peer_transport.hpp"
#include "tests/unit/log/node_harness.hpp"

#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>

namespace concordat::log::test {

/// What the callbacks of one transport brought.
class Inbox {
public:
    PeerTransportCallbacks callbacks() {
        return {
            [this](Message message) { add([&] { messages.push_back(std::move(message)); }); },
            [this](Peer, std::uint64_t incarnation) {
                const std::lock_guard lock{mutex_};
                return incarnation == unwelcome ? std::optional<std::string>{"unwelcome"}
                                                : std::nullopt;
            },
            [this](Peer, const std::string& reason) { add([&] { refusals.push_back(reason); }); },
            {}};
    }
    bool wait(const std::function<bool()>& condition,
              std::chrono::milliseconds limit = std::chrono::seconds{20}) {
        std::unique_lock lock{mutex_};
        return changed_.wait_for(lock, limit, condition);
    }

    std::vector<Message> messages;
    std::vector<std::string> refusals;
    std::uint64_t unwelcome = 0;

private:
    template <class Change>
    void add(Change change) {
        {
            const std::lock_guard lock{mutex_};
            change();
        }
        changed_.notify_all();
    }
    std::mutex mutex_;
    std::condition_variable changed_;
};

inline PeerTransportOptions options_of(Peer self, const std::vector<VotingMember>& members) {
    PeerTransportOptions options;
    options.self = self;
    options.cluster_name = "test";
    options.incarnation = self * 100;
    options.seed = self;
    for (const VotingMember& member : members) {
        if (member.id == self) {
            options.listen_address = member.address;
        } else {
            options.others.push_back(member);
        }
    }
    return options;
}

inline std::vector<VotingMember> two_members() {
    return {{1, "127.0.0.1:" + std::to_string(free_port())},
            {2, "127.0.0.1:" + std::to_string(free_port())}};
}

/// Sends until something arrives: what is given to a connection that is not there yet, or just
/// ends, is lost. A snapshot that is still on its way is not sent again, which would restart it.
inline bool send_until_received(PeerTransport& from, Inbox& to, const Message& message) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{20};
    while (std::chrono::steady_clock::now() < deadline) {
        if (from.is_connected(message.to)) {
            if (!from.health(message.to).gets_snapshot) {
                from.send(message);
            }
            if (to.wait([&] { return !to.messages.empty(); }, std::chrono::seconds{1})) {
                return true;
            }
        }
        std::this_thread::yield();
    }
    return false;
}

} // namespace concordat::log::test
