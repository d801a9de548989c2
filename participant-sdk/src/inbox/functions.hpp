// Typed calls of the SQL functions that decide where to read, and that store what an operator must
// see. docs/internals/inbox.md describes them.
//
// Threading: that of the store. Errors: throws as the store does.
#pragma once

#include "participant-sdk/src/inbox/store.hpp"

#include <deque>

namespace concordat::inbox {

// What Kafka knows about a partition.
struct KafkaView {
    GroupOffset from;
    std::optional<Range> range{};                    // required if there is no offset
    std::optional<std::int64_t> latest_partitions{}; // only if the consumer starts at `latest`
};

struct Location {
    GroupOffset next;
    std::string message{}; // for the log, unless it is empty
    bool has_lost_commits = false;
    bool has_retries = false;
};

// The offset and the time are empty if no record is to blame.
struct Failure {
    std::optional<std::int64_t> offset{};
    std::optional<std::int64_t> time_ms{};
    std::string reason{};
};

struct ParkedRecord {
    std::deque<std::string> bytes; // the record's views point into these
    Record record;
    std::int64_t time_ms = 0;
};

struct Health {
    double parked = 0;
    double blocked_seconds = 0;
    double lost_offsets = 0;
    std::optional<std::chrono::days> retention{};
};

class Functions {
public:
    Functions(const Options& options, Store& store) noexcept : options_(options), store_(store) {}

    [[nodiscard]] Location locate(const Partition& partition, const KafkaView& view);
    void fail(const Partition& partition, const Failure& failure);
    [[nodiscard]] Health health();
    // Returns whether more ids are due to expire.
    [[nodiscard]] bool trim();

    // These two belong in Store::transact().
    void park(const rd_kafka_message_t& message, std::string_view reason);
    [[nodiscard]] std::unique_ptr<ParkedRecord> next_retry(const Partition& partition);

private:
    std::string call(const char* function, const Partition& partition,
                     const std::vector<Argument>& more);

    const Options& options_;
    Store& store_;
};

} // namespace concordat::inbox
