#pragma once

// Caches the ids of the participant's database, and refuses calls that are meant for another one.
//
// Threading: any thread. No lock is held while the database is read.

#include "participant-sdk/base/wire/participant_contract.hpp"

#include <concordat/resource.hpp>

#include <chrono>
#include <expected>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::participant {

class DatabaseCheck {
public:
    using Clock = std::function<std::chrono::steady_clock::time_point()>;
    struct Refusal {
        wire::BranchAnswer answer; ///< 421, or 503 while the ids are unknown
        std::string own_ids;       ///< for wire::database_header; may be empty
    };

    explicit DatabaseCheck(Resource& resource, Clock now = std::chrono::steady_clock::now);

    /// Reads the ids, or returns the cached ones if that fails. Error: there are none yet, or the
    /// store refuses its database.
    std::expected<std::vector<std::string>, std::string> read();
    /// Compares a call's header, which may be empty, with the cache. Never blocks.
    [[nodiscard]] std::optional<Refusal> cached_refusal_of(std::string_view wanted) const;
    /// Whether another read could change that refusal.
    [[nodiscard]] bool is_worth_a_read(std::string_view wanted) const;
    /// Like cached_refusal_of(), but a miss first reads the ids, at most once a second.
    [[nodiscard]] std::optional<Refusal> refusal_of(std::string_view wanted);

private:
    Resource& resource_;
    const Clock now_;
    mutable std::mutex mutex_;
    bool is_known_ = false;
    std::string obstacle_; ///< why the store refuses to serve this database, or empty
    DatabaseIds ids_;
    std::string earlier_; ///< refills an emptied table
    std::chrono::steady_clock::time_point next_read_;
};

} // namespace concordat::participant
