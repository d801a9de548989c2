// What a record of Kafka says of itself: its place, its times, and which message it is.
//
// Identity: a message's id says which one it is among those of its source and topic only, and an
// offset only as long as the topic is not deleted and made again. An Arrival has all of that;
// `Record::message_id` is the part of it that handlers see.
//
// Threading: any. Errors: throws std::runtime_error if there is no SHA-256.
#pragma once

#include <concordat/inbox.hpp>

#include <librdkafka/rdkafka.h>

#include <cstdint>
#include <exception>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace concordat::inbox {

struct DestroyMessage {
    void operator()(rd_kafka_message_t* message) const noexcept {
        rd_kafka_message_destroy(message);
    }
};
using Message = std::unique_ptr<rd_kafka_message_t, DestroyMessage>;
using Partition = std::pair<std::string, std::int32_t>;

// Where a consumer group continues in a partition.
struct GroupOffset {
    std::int64_t offset = 0; // negative: the group has none
    std::string metadata{};

    bool operator==(const GroupOffset&) const = default;
};

// Where a record of a retry topic came from. A missing or malformed part is empty.
struct Origin {
    std::string_view topic{};
    std::optional<std::int64_t> partition{};
    std::optional<std::int64_t> offset{};
    std::optional<std::int64_t> time_ms{};
};

// The arguments of concordat_receive(). The views point into the message; an empty one is NULL.
struct Arrival {
    Partition partition;
    std::int64_t offset = 0;
    std::int64_t time_ms = 0;
    std::int64_t created_ms = 0;
    std::string id;
    std::string_view source;
    Origin origin;
    std::string legacy_id{};
    std::exception_ptr id_error{}; // what Options::id_of has thrown
};

[[nodiscard]] Partition partition_of(const rd_kafka_message_t& message);
[[nodiscard]] Record to_record(const rd_kafka_message_t& message);
// Sets `message_id` and `timestamp_ms` from the other fields. `create_time_ms` is the producer's
// time stamp, or 0.
void derive_id_and_time(Record& record, std::int64_t create_time_ms);
// Applies Options::id_of, also to the record's `message_id`. If that throws, the record is
// identified by its position, so that it can still be parked or discarded.
[[nodiscard]] Arrival identify(Record& record, std::int64_t time_ms, const Options& options);
[[nodiscard]] bool has_append_time(const rd_kafka_message_t& message);
[[nodiscard]] bool has_readable_headers(const rd_kafka_message_t& message);
// The record's own time stamp, of whichever kind, in milliseconds since 1970; 0: none.
[[nodiscard]] std::int64_t stamp_of(const rd_kafka_message_t& message);

} // namespace concordat::inbox
