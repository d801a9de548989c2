// The consumer's side of Kafka: records in, offsets and pauses out.
//
// What: owns a librdkafka consumer and commits the stored offsets once a second. A batch is
// collected by poll(); partitions that are revoked meanwhile lose their records from the batch, so
// that nothing is handled for a partition that another consumer owns already.
//
// If Kafka rejects an offset, the client continues at the earliest one, and the tracker notices the
// gap with has_deleted(). With auto.offset.reset=error, librdkafka would refuse to seek afterwards.
//
// Threading: one thread. Ownership: messages belong to the batch. Errors: in words, through
// SourceListener; after open() only fatal_error() is final.
#pragma once

#include "participant-sdk/src/inbox/record.hpp"

#include <concordat/inbox.hpp>

#include <librdkafka/rdkafka.h>

#include <chrono>
#include <expected>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

namespace concordat::inbox {

// The offsets that Kafka has of a partition. They are negative if they are not known.
struct Range {
    std::int64_t first = -1;
    std::int64_t end = -1;
};

using Ranges = std::map<Partition, std::expected<Range, std::string>>;

// The user's auto.offset.reset: where to start if the group has no offset.
enum class Start : std::uint8_t { earliest, latest, error };
[[nodiscard]] Start start_of(const Options& options);

struct SourceListener {
    virtual ~SourceListener() = default;
    virtual void on_source_event(Event::Kind kind, const std::string& detail) = 0;
    virtual void on_fetch_error(const Partition& partition, const std::string& reason) = 0;
    virtual void on_assigned(const std::vector<Partition>& partitions) = 0;
    virtual void on_revoked(const std::vector<Partition>& partitions) = 0;
    // The group's offset has vanished, as it does with a deleted topic. The source has stored
    // `earliest` in its place, and the listener must seek there.
    virtual void on_offset_vanished(const Partition& partition, std::int64_t earliest) = 0;
};

class KafkaSource {
public:
    [[nodiscard]] static std::expected<std::unique_ptr<KafkaSource>, std::string>
    open(const Options& options, SourceListener& listener);
    ~KafkaSource();
    KafkaSource(const KafkaSource&) = delete;
    KafkaSource& operator=(const KafkaSource&) = delete;

    // Waits up to `patience` for a first record, then collects for batch_wait.
    [[nodiscard]] std::vector<Message> poll(std::chrono::milliseconds patience);
    // Why the consumer can never go on; from then on poll() brings nothing.
    [[nodiscard]] std::optional<std::string> fatal_error() const;
    // Everything before this offset is done.
    void store(const Partition& partition, GroupOffset next);
    // Asks the brokers for the group's offsets. Partitions without an answer are left out.
    // A stored offset counts as committed.
    [[nodiscard]] std::map<Partition, GroupOffset> committed(const std::set<Partition>& partitions);
    // These two ask the brokers.
    [[nodiscard]] std::expected<Range, std::string> range(const Partition& partition);
    [[nodiscard]] std::expected<int, std::string> count_partitions(const std::string& topic);
    // Asks for all at once and waits up to `patience`, so that an unreachable broker delays no
    // other. Partitions without an answer are left out, and the next call may have theirs.
    [[nodiscard]] Ranges ranges(const std::set<Partition>& partitions,
                                std::chrono::milliseconds patience);
    // The range according to the latest fetch.
    [[nodiscard]] Range fetched_range(const Partition& partition) const;
    // Asks the brokers, unless the latest fetch rules it out. Throws if they do not answer.
    [[nodiscard]] bool has_deleted(const Partition& partition, std::int64_t offset);
    // poll() has delivered all records before this offset. It is negative if that is not known.
    [[nodiscard]] std::int64_t position(const Partition& partition) const;
    // Stops delivery and goes back, so that `offset` is the next one after resume(). False: it is
    // not known whether it went back; ask again before resume().
    [[nodiscard]] bool pause_at(const Partition& partition, std::int64_t offset);
    void resume(const Partition& partition);
    // Commits what is stored and leaves the group.
    void close();

private:
    struct RangeRequest {
        std::chrono::steady_clock::time_point began;
        std::future<Ranges::mapped_type> answer;
        std::jthread thread{};
    };

    KafkaSource(const Options& options, SourceListener& listener) noexcept
        : options_(options), listener_(listener) {}
    [[nodiscard]] RangeRequest request_range(const Partition& partition);
    static void rebalance(rd_kafka_t* handle, rd_kafka_resp_err_t code,
                          rd_kafka_topic_partition_list_t* partitions, void* self);
    static void trouble(rd_kafka_t* handle, int code, const char* reason, void* self);
    static void confirm(rd_kafka_t* handle, rd_kafka_resp_err_t code,
                        rd_kafka_topic_partition_list_t* offsets, void* self);
    // Leaves out the partitions without an answer.
    [[nodiscard]] std::map<Partition, GroupOffset> ask_group(const std::set<Partition>& partitions);
    // Returns the partitions whose group offset has vanished, and drops their stored offsets.
    std::set<Partition> commit(bool waits);
    void start_at_end(rd_kafka_topic_partition_list_t* partitions);
    [[nodiscard]] std::int64_t client_position(const Partition& partition) const;
    void start_again(const std::set<Partition>& partitions);
    void revoke(const rd_kafka_topic_partition_list_t* partitions);

    const Options& options_;
    SourceListener& listener_;
    rd_kafka_t* handle_ = nullptr;
    std::optional<std::string> unreadable_;
    std::vector<Message> collected_;
    std::set<Partition> assigned_;
    std::set<Partition> had_offset_; // in the group. The set outlasts assignments
    std::set<Partition> paused_;
    // After a seek, librdkafka reports its former position until it has delivered something.
    std::map<Partition, std::int64_t> stale_positions_;
    std::map<Partition, GroupOffset> uncommitted_;
    std::map<Partition, RangeRequest> range_requests_;
    std::chrono::steady_clock::time_point next_commit_{};
    std::chrono::steady_clock::time_point next_check_{}; // of the group's offsets
};

} // namespace concordat::inbox
