// The checkpoint of 0.5.0: what a database has confirmed for a partition, kept in Kafka.
//
// Why: a group offset ahead of the database's position has two causes. The database lost commits,
// or an operator skipped records. So that version committed a checkpoint with each offset.
// An offset that another program has set has none, and the inbox follows it.
#pragma once

#include "participant-sdk/src/inbox/record.hpp"

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace concordat::inbox {

// A row of concordat_inbox_position. It never decreases in this order, even if a topic is
// recreated: only a newer record lowers the offset.
struct Progress {
    std::int64_t newest_ms = 0;
    std::int64_t next_offset = 0;

    auto operator<=>(const Progress&) const = default;
};

// The database has committed all records from `first_offset` up to `reached`.
struct Checkpoint {
    std::int64_t first_offset = 0;
    std::int64_t first_ms = 0; // the time stamp of that record, or 0
    Progress reached{};
};

// Where to read again, if a database with this position has lost commits.
[[nodiscard]] std::optional<std::int64_t> rewind_offset(const Checkpoint& checkpoint,
                                                        const std::optional<Progress>& position);

// Returns nothing unless this consumer wrote the metadata for this offset.
[[nodiscard]] std::optional<Checkpoint> from_metadata(const GroupOffset& committed,
                                                      std::string_view consumer);

} // namespace concordat::inbox
