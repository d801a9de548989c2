// The tracker that uses the inbox's SQL functions. See docs/internals/inbox.md.
//
// It keeps the offset and the checkpoint of each assigned partition, and stores both in Kafka.
// Ownership: the constructor's arguments outlive it.
#pragma once

#include "participant-sdk/src/inbox/store.hpp"

#include <map>
#include <set>

namespace concordat::inbox {

class Cursors final : public Tracker {
public:
    Cursors(const Options& options, KafkaSource& source, Store& store) noexcept
        : options_(options), source_(source), store_(store) {}

    void assign(const Partition& partition) override;
    void revoke(const Partition& partition) override;
    void check(const Seek& seek) override;
    std::vector<Verdict> enter(std::span<const Message> batch,
                               const std::vector<Record>& records) override;
    void enter_dead_letter(const Message& message) override;
    void park(const Message& message, const std::string& reason) override;
    void confirm(std::span<const Message> batch) override;

private:
    struct Cursor {
        GroupOffset next;
        bool is_resumed = false;
    };

    // False: Kafka did not answer. The next call finds the same gap.
    [[nodiscard]] bool resume(const Partition& partition, GroupOffset& next, const Seek& seek);
    std::vector<Verdict> receive(std::span<const Message> batch, std::span<const Arrival> arrivals);

    const Options& options_;
    KafkaSource& source_;
    Store& store_;
    std::set<Partition> unloaded_; // assigned partitions whose group offset is not read yet
    std::map<Partition, Cursor> cursors_;
    Partition last_checked_;
    Stretches pending_; // of the latest transaction
};

} // namespace concordat::inbox
