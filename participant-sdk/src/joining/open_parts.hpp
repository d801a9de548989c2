#pragma once

// The parts that this replica owns, from their first response until their prepare or rollback. Each
// keeps a request waiting at the leader: "The owner and the leader" in
// docs/internals/open-parts.md.
//
// A part is open while it is listed here. A request takes its holdings for its turn, and whichever
// thread has them last rolls back. So no two threads ever use a session at once.
//
// Threading: any thread. Ownership: stop the exchanges of all parts before the destructor.

#include "participant-sdk/src/client/interactive_saga.hpp"
#include "participant-sdk/src/joining/admissions.hpp"
#include "participant-sdk/src/joining/tickets.hpp"
#include "participant-sdk/src/participant/worker_pool.hpp"

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>

namespace concordat::service {

/// Its end rolls back first, and frees the place afterwards.
struct PartHoldings {
    Admissions::Admission admission;
    PartPlaces::Place place;
    std::unique_ptr<store::PartSession> session;
};

struct OpenPart {
    using Clock = std::chrono::steady_clock;

    const client::InteractiveSaga saga;
    const std::string id;
    const std::string step; ///< the body of its requests
    const std::uint16_t branch;
    const Clock::time_point deadline;
    // Only for OpenParts, under its mutex.
    std::uint32_t count = 1;
    std::unique_ptr<PartHoldings> holdings{}; ///< null during a request

    [[nodiscard]] std::chrono::milliseconds remaining() const {
        return std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now());
    }
};

class OpenParts {
public:
    using Pointer = std::shared_ptr<OpenPart>;
    /// The right of one request to use a part. It ends with leave() or fail().
    struct Turn {
        Pointer part;
        std::unique_ptr<PartHoldings> holdings;
    };

    /// Without places it has no threads, and finds no part.
    explicit OpenParts(std::size_t places);
    /// Each may keep a connection to the leader.
    [[nodiscard]] static std::size_t threads_for(std::size_t places) noexcept;

    /// Takes a part whose first request has ended. After an error the transaction aborts.
    [[nodiscard]] store::PartResult add(const Pointer& part,
                                        std::unique_ptr<PartHoldings> holdings);
    /// An error leaves the part alone.
    [[nodiscard]] std::expected<Turn, store::PartFailure> take_turn(const Xid& xid,
                                                                    const Ticket& ticket);
    /// Error: the part has ended meanwhile, and is rolled back now.
    [[nodiscard]] store::PartResult leave(Turn turn);
    /// Rolls the part back, and aborts its transaction.
    void fail(Turn turn);
    /// The same for all parts, including later ones.
    void fail_all();

private:
    using Clock = OpenPart::Clock;
    struct Ended {
        bool was_open = false;
        std::uint32_t count = 0;
        std::unique_ptr<PartHoldings> holdings{};
    };

    [[nodiscard]] bool is_open(const OpenPart& part);
    /// Takes the part off the list. Dropping the result rolls it back, unless a request is running.
    Ended remove(OpenPart& part);
    void watch(OpenPart& part);
    void close(OpenPart& part, std::uint32_t count);

    std::mutex mutex_;
    std::map<std::string, Pointer> parts_; ///< by id
    bool is_stopped_ = false;
    participant::WorkerPool watchers_; // last: it uses all of the above
};

} // namespace concordat::service
