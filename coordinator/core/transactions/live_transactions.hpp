#pragma once

// What the leader remembers of transactions: the unfinished ones, by name and by age, and the
// stories of the last that have finished.
//
// A VolatileTransaction lives here, keyed by its own xid, from the request (or from resuming) until
// its story is dropped. Timers, queued calls and waiting clients point to it; all of them let go
// when it finishes or when leadership is lost.

#include "coordinator/core/coordinator_options.hpp"
#include "coordinator/core/memory_budget.hpp"
#include "coordinator/core/transactions/volatile_transaction.hpp"
#include "coordinator/core/turn.hpp"

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>

namespace concordat::core {

class LiveTransactions {
public:
    LiveTransactions(const Turn& turn, const CoordinatorOptions& options, MemoryBudget& budget)
        : turn_(turn), options_(options), budget_(budget) {}

    /// `age`: of one that an earlier leader has begun; the oldest first.
    VolatileTransaction& insert(Xid xid, Duration age = {});
    /// Also one that has finished, as long as its story is kept.
    [[nodiscard]] VolatileTransaction* find_known(const Xid& xid) const;
    [[nodiscard]] VolatileTransaction* find(const Xid& xid) const;
    /// Unfinished ones; `younger` leads to the next.
    [[nodiscard]] VolatileTransaction* oldest() const noexcept { return oldest_; }

    /// A walk may last several turns. It passes each transaction once that is unfinished from its
    /// begin to its end, and none that is inserted later.
    void begin_walk() noexcept;
    /// Null at the end.
    [[nodiscard]] const VolatileTransaction* walk_on() noexcept;

    /// While the budget is full, a timeline gets no event that needs more memory.
    void note(VolatileTransaction& transaction, EventKind kind,
              const VolatileBranch* branch = nullptr, std::string detail = {});

    // Its life: inserted, decided, finished.

    /// Counts bytes in the budget until the transaction has finished.
    void keep(VolatileTransaction& transaction, std::size_t bytes) noexcept {
        transaction.kept_bytes += bytes;
        add_bytes(transaction, bytes);
    }
    /// Counts a branch, and its payload for as long as that is needed.
    void keep_branch(VolatileTransaction& transaction, std::size_t payload_bytes);
    /// Counts what a saga has now.
    void keep_results(VolatileTransaction& transaction);
    /// Results arrive after a saga was accepted, and may overdraw the budget by a quarter. Beyond
    /// that only a few sagas get more results, until they have finished and freed theirs.
    [[nodiscard]] bool may_get_result(VolatileTransaction& transaction);
    /// Payloads are not needed any more. Those of sagas are, and from now on they also count for
    /// their participants, so that one that is away does not use up the room of all.
    void decided(VolatileTransaction& transaction);
    void finished(VolatileTransaction& transaction);
    /// Keeps the last thousand, or fewer large ones, and every one with a call outstanding: its
    /// answer gives the participant's slot back. Those that have ended before `expired_before` go
    /// too.
    void drop_old_stories(WallTime expired_before);
    void clear();

    /// Marks those that are older than the attention age. A transaction that its client still works
    /// on is left alone until its time is up.
    void mark_old_ones();
    [[nodiscard]] std::optional<Instant> next_mark() const;

    [[nodiscard]] std::size_t count() const noexcept { return live_; }
    [[nodiscard]] std::size_t undecided() const noexcept { return undecided_; }
    [[nodiscard]] std::size_t needing_attention() const noexcept { return attention_; }

private:
    void add_bytes(VolatileTransaction& transaction, std::size_t bytes) noexcept {
        budget_.add(bytes);
        if (transaction.flow != nullptr) { // Flows::add() counts the earlier ones.
            transaction.flow->add_bytes(bytes);
        }
    }
    /// Counts what the event adds to the timeline. False: the budget has no room for it.
    [[nodiscard]] bool keep_event(VolatileTransaction& transaction, std::size_t detail_bytes);
    void link_by_age(VolatileTransaction& transaction, Duration age);
    void unlink_by_age(VolatileTransaction& transaction);

    const Turn& turn_;
    const CoordinatorOptions& options_;
    MemoryBudget& budget_;
    std::unordered_map<Xid, std::unique_ptr<VolatileTransaction>> transactions_;
    std::deque<VolatileTransaction*> recent_; ///< finished, oldest first
    VolatileTransaction* oldest_ = nullptr;
    VolatileTransaction* youngest_ = nullptr;
    VolatileTransaction* oldest_unmarked_ = nullptr; ///< first without the attention mark
    VolatileTransaction* next_of_walk_ = nullptr;
    std::uint32_t walk_ = 0;
    std::size_t live_ = 0;
    std::size_t undecided_ = 0;
    std::size_t result_bytes_ = 0; ///< of unfinished sagas
    std::size_t overdrawing_ = 0;  ///< sagas with may_overdraw
    std::size_t story_bytes_ = 0;  ///< of recent_
    std::size_t attention_ = 0;
};

} // namespace concordat::core
