// Rows of the outbox on their way through the relay.
//
// A batch owns the database's result; its rows and the records made from them point into it, so it
// lives until the last of its rows is acknowledged or dropped. Each row has its payload, unless no
// message can hold that.
#pragma once

#include "participant-sdk/relay/kafka/envelope.hpp"
#include "participant-sdk/relay/kafka/partitions.hpp"
#include "participant-sdk/relay/uuid.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::relay {

struct Batch;

// A topic as the rows name it, and how it fares at Kafka.
struct Topic {
    std::string kafka_topic;
    bool can_exist = true;
    bool ready = false; // known to the cluster
    Partitions partitions;
    std::chrono::milliseconds time_limit = Envelope::usual_time_limit;
    bool stalled = false; // nothing acknowledged for too long: one row tries it, the others wait
    std::size_t at_kafka = 0;  // rows sent and not reported
    std::size_t set_aside = 0; // rows that wait until their partition is open
    bool misreading_told = false;
    // The latest acknowledgement, or when the first of the rows at Kafka was sent.
    std::chrono::steady_clock::time_point last_progress{};
};

struct Row {
    enum class State : std::uint8_t { waiting, set_aside, sent, finished };

    Batch* batch;
    std::int64_t id;
    std::int64_t created_at_us; // since 1970
    std::uint32_t index;        // in Batch::stored
    std::uint16_t bucket;
    State state;
    Topic* topic = nullptr;      // of a row that was sent or set aside
    std::int32_t partition = -1; // where it is expected to go; -1: without a key
};

// A row as it was sent. After a crash of the database another event may have its id.
struct RowIdentity {
    std::int64_t id;
    std::int16_t bucket;
    Uuid event_id;
};

// A row as a database has returned it.
struct StoredRow {
    std::int64_t id;
    std::uint16_t bucket;
    RowView view;
    std::optional<std::string_view> payload; // no value: NULL, or too large to come unasked
    std::int32_t payload_bytes;

    [[nodiscard]] bool lacks_payload() const noexcept { return !payload && payload_bytes > 0; }
    // What it counts for in memory.
    [[nodiscard]] std::size_t bytes() const noexcept;
};

// Keeps alive the memory that views point into.
using Memory = std::shared_ptr<const void>;

struct Batch {
    Batch(std::vector<StoredRow> result, Memory owner)
        : stored(std::move(result)), memory(std::move(owner)) {}

    std::vector<StoredRow> stored;
    Memory memory;
    std::vector<Row> rows; // by id
    std::size_t next = 0;  // the first row that waits for its turn
    std::size_t unfinished = 0;
    bool topics_expected = false; // the prober has heard of all of them
    std::size_t bytes = 0;

    [[nodiscard]] const RowView& view(const Row& row) const { return stored[row.index].view; }
    [[nodiscard]] RowIdentity identity(const Row& row) const;
    [[nodiscard]] std::string_view topic(const Row& row) const { return view(row).topic; }
    [[nodiscard]] std::optional<std::string_view> key(const Row& row) const {
        return view(row).key;
    }
    // Empty optional: NULL, unless the row exceeds the limit of a message.
    [[nodiscard]] std::optional<std::string_view> payload(const Row& row) const {
        return stored[row.index].payload;
    }
    [[nodiscard]] std::int32_t payload_bytes(const Row& row) const {
        return stored[row.index].payload_bytes;
    }
    // Such a payload is not fetched, for it may be too large for the memory as well.
    [[nodiscard]] bool exceeds(const Row& row, std::size_t limit) const;
    // A batch of this row only: it keeps none of the others in memory.
    [[nodiscard]] std::unique_ptr<Batch> row_alone(const Row& row) const;
};

} // namespace concordat::relay
