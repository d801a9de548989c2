// Decides which records are new, and where the consumer reads.
//
// Cursors is the usual tracker. LegacyTracker serves a PostgreSQL with the schema of 0.5.0.
//
// Threading: one thread. Errors: throws as the Store does.
#pragma once

#include "participant-sdk/src/inbox/record.hpp"

#include <cstdint>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace concordat::inbox {

// The answers of concordat_receive().
enum class Verdict : std::uint8_t { fresh, repeat, unknown };

class Tracker {
public:
    // Drops the fetched records of the partition, and continues at the offset.
    using Seek = std::function<void(const Partition&, std::int64_t offset, bool is_loss)>;

    Tracker() = default;
    virtual ~Tracker() = default;
    Tracker(const Tracker&) = delete;
    Tracker& operator=(const Tracker&) = delete;

    virtual void assign(const Partition& partition) = 0;
    virtual void revoke(const Partition& partition) = 0;
    // Compares each partition with the database. The three functions that begin a transaction throw
    // for a partition that has not passed this check, or whose commits the database has lost since.
    virtual void check(const Seek& seek) = 0;
    // Returns the partitions in which check() has found parked records to retry, and forgets them.
    [[nodiscard]] virtual std::set<Partition> take_retries() { return {}; }
    // Moves past offsets that hold no record for the consumer, such as commit markers. No delivered
    // record may be pending. `is_idle` says that the last poll was empty.
    virtual void pass_gaps(bool /*is_idle*/) {}

    // One of these three is the first call in a transaction.
    [[nodiscard]] virtual std::vector<Verdict> enter(std::span<const Message> batch,
                                                     const std::vector<Record>& records,
                                                     std::span<const Arrival> arrivals) = 0;
    virtual void enter_dead_letter(const Message& message) = 0;
    virtual void park(const Message& message, const std::string& reason) = 0;
    // Stores the offsets for Kafka, after that transaction has committed.
    virtual void confirm(std::span<const Message> batch) = 0;
};

} // namespace concordat::inbox
