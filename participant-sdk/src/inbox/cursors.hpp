// The tracker that uses the inbox's SQL functions. See docs/internals/inbox.md.
//
// It keeps the offset and the checkpoint of each assigned partition, and stores both in Kafka.
// Ownership: the constructor's arguments outlive it.
#pragma once

#include "participant-sdk/src/inbox/functions.hpp"

#include <map>
#include <set>

namespace concordat::inbox {

class Cursors final : public Tracker {
public:
    Cursors(const Options& options, KafkaSource& source, Store& store) noexcept
        : options_(options), source_(source), store_(store), functions_(options, store) {}

    void assign(const Partition& partition) override;
    void revoke(const Partition& partition) override;
    void check(const Seek& seek) override;
    std::set<Partition> take_retries() override { return std::exchange(retries_, {}); }
    void pass_gaps(bool is_idle) override;
    std::vector<Verdict> enter(std::span<const Message> batch, const std::vector<Record>& records,
                               std::span<const Arrival> arrivals) override;
    void enter_dead_letter(const Message& message) override;
    void park(const Message& message, const std::string& reason) override;
    void confirm(std::span<const Message> batch) override;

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
    std::vector<Verdict> receive(std::span<const Message> batch, std::span<const Arrival> arrivals);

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
