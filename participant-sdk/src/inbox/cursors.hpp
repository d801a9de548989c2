// Decides which records are new, and where the consumer reads. See docs/internals/inbox.md.
//
// It keeps the offset and the checkpoint of each assigned partition, and stores both in Kafka.
// Threading: one thread. Errors: throws as the Store does. Ownership: the constructor's arguments
// outlive it.
#pragma once

#include "participant-sdk/src/inbox/functions.hpp"

#include <map>
#include <set>

namespace concordat::inbox {

class Cursors {
public:
    // Drops the fetched records of the partition, and continues at the offset.
    using Seek = std::function<void(const Partition&, std::int64_t offset, bool is_loss)>;

    Cursors(const Options& options, KafkaSource& source, Store& store) noexcept
        : options_(options), source_(source), store_(store), functions_(options, store) {}

    void assign(const Partition& partition);
    void revoke(const Partition& partition);
    // Compares each partition with the database. The three functions that begin a transaction throw
    // for a partition that has not passed this check, or whose commits the database has lost since.
    void check(const Seek& seek);
    // Returns the partitions in which check() has found parked records to retry, and forgets them.
    [[nodiscard]] std::set<Partition> take_retries() { return std::exchange(retries_, {}); }
    // Moves past offsets that hold no record for the consumer, such as commit markers. No delivered
    // record may be pending. `is_idle` says that the last poll was empty.
    void pass_gaps(bool is_idle);

    // One of these three is the first call in a transaction.
    std::vector<Verdict> receive(std::span<const Message> batch, std::span<const Arrival> arrivals);
    void enter_dead_letter(const Message& message);
    void park(const Message& message, const std::string& reason);
    // Stores the offsets for Kafka, after that transaction has committed.
    void confirm();

private:
    static constexpr const char* not_compared =
        "the group's offset is not yet compared with the database";
    static constexpr const char* waits_for_kafka = "the consumer waits for Kafka: ";

    struct Cursor {
        GroupOffset next;
        std::string obstacle = not_compared; // why no record may be processed, unless it is empty
        bool is_new = true;                  // it has not been located since the assignment
        bool is_overtaken = false;           // Kafka has deleted the next offset

        [[nodiscard]] bool needs_range() const noexcept { return next.offset < 0 || is_overtaken; }
    };

    [[nodiscard]] std::expected<KafkaView, std::string>
    ask_kafka(const Partition& partition, const Cursor& cursor, const Ranges& ranges);
    void locate(const Partition& partition, KafkaView view, const Seek& seek);

    const Options& options_;
    KafkaSource& source_;
    Store& store_;
    Functions functions_;
    std::set<Partition> retries_;
    std::set<Partition> unloaded_; // assigned partitions whose group offset is not read yet
    std::map<Partition, Cursor> cursors_;
    Partition last_checked_;
    Stretches pending_; // of the latest transaction
};

} // namespace concordat::inbox
