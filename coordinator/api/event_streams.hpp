#pragma once

// GET /v1/events: server-sent events.
//
// What: each stream is a subscription of the gateway whose events are written as they come, with a
// comment every few seconds so that both ends notice a dead connection.
// Why a slow reader is cut off: the stream's buffer is bounded, and the core thread waits for
// nobody. The reader reconnects and reads the list for what it missed. Or it asks for no more than
// so many events a second, and is told how many it was not told.
//
// Threading: open() on io threads; events arrive on the core thread. Source: WHATWG HTML §9.2.

#include "coordinator/api/gateway.hpp"
#include "participant-sdk/base/transport/server.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

namespace concordat::transport {
class IoThreads;
}

namespace concordat::api {

class EventStreams {
public:
    EventStreams(Gateway& gateway, transport::IoThreads& threads, std::size_t max_streams,
                 std::chrono::milliseconds keep_alive);
    ~EventStreams();
    EventStreams(const EventStreams&) = delete;
    EventStreams& operator=(const EventStreams&) = delete;

    /// False when there are as many streams as allowed; the responder is untouched then.
    /// `rate`: events a second; 0: all.
    [[nodiscard]] bool open(transport::Responder& responder, std::size_t io_thread,
                            std::uint32_t rate = 0);
    [[nodiscard]] std::size_t count() const;
    /// Ends all streams; their readers may connect again.
    void end_all();
    /// The same, and takes no new ones.
    void stop();

private:
    struct Stream;
    struct Registry;

    transport::IoThreads& threads_;
    const std::chrono::milliseconds keep_alive_;
    std::shared_ptr<Registry> registry_;
};

} // namespace concordat::api
