#pragma once

// What is left of transactions whose records are forgotten: 16 bytes for each xid and each
// idempotency key, enough to answer a repeated request with the recorded outcome instead of
// carrying it out again. A function of the log like the rest of the replicated state.
//
// Names are kept as 64-bit hashes. That a new name meets the hash of another one among 4,000,000
// has a probability of 2 in 10^13; that another body under a known name is taken for the same
// one, 3 in 10^8.

#include "coordinator/core/commands.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

namespace concordat::core {

/// How a forgotten transaction ended.
struct Ending {
    Protocol protocol = Protocol::two_phase;
    Mode mode = Mode::submit;
    Outcome outcome = Outcome::aborted;
    DecisionReason reason = DecisionReason::all_voted_yes;
    WallTime finished_at; ///< whole seconds
    bool operator==(const Ending&) const = default;
};

class FinishedNames {
public:
    enum class Kind : std::uint8_t { xid = 0, idempotency_key = 1 };

    /// A name's hash, never 0, and its ending with a part of the request's digest, packed.
    struct Entry {
        std::uint64_t name = 0;
        std::uint64_t ending = 0;
        bool operator==(const Entry&) const = default;
    };
    using Entries = std::vector<Entry>; ///< those without a name are empty places
    using Pages = std::vector<std::shared_ptr<const Entries>>; ///< oldest first

    struct Found {
        Ending ending;
        bool same_request = false;
    };

    /// Keeps at least the newest `most` names, and few more. Time plays no part: clocks may be
    /// wrong.
    explicit FinishedNames(std::size_t most) : most_(most) {}

    void set_limit(std::size_t most) noexcept { most_ = most; }

    /// An empty digest belongs to any request.
    void remember(Kind kind, std::string_view name, const Digest& digest, const Ending& ending);
    [[nodiscard]] std::optional<Found> find(Kind kind, std::string_view name,
                                            const Digest& digest = {}) const;
    [[nodiscard]] std::size_t size() const noexcept { return size_; }
    /// Since this object was made.
    [[nodiscard]] std::uint64_t dropped() const noexcept { return dropped_; }
    /// Older names may have been dropped.
    [[nodiscard]] bool is_full() const noexcept { return size_ >= most_; }
    /// When the transaction of the oldest name ended.
    [[nodiscard]] std::optional<WallTime> oldest() const noexcept {
        return pages_.empty()
                   ? std::nullopt
                   : std::optional{WallTime{std::chrono::seconds{pages_.front().first_second}}};
    }

    /// Shares all but the newest page, which is copied.
    [[nodiscard]] Pages capture() const;
    void restore(Pages pages);

private:
    /// An open-addressing table in the order of its hashes. Names are dropped by the page.
    struct Page {
        std::shared_ptr<Entries> places = std::make_shared<Entries>();
        std::size_t names = 0;
        std::uint32_t first_second = UINT32_MAX;
    };

    [[nodiscard]] std::size_t page_limit() const noexcept;
    /// For so many names in all.
    void make_room(Page& page, std::size_t names) const;
    void insert(Page& page, const Entry& entry) const;

    std::size_t most_;
    std::deque<Page> pages_; ///< the last one is being filled, all others never change
    std::size_t size_ = 0;
    std::uint64_t dropped_ = 0;
};

} // namespace concordat::core
