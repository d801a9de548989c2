// Pieces of SQL that several statements share. `o` is concordat_outbox, `p` is its parked keys.
//
// Threading: pure.
#pragma once

#include "participant-sdk/relay/engine/grant.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::relay::sql {

inline constexpr std::string_view bucket = "(CRC32(COALESCE(o.event_key, o.id)) & 63)";
inline constexpr std::string_view event_bytes = "UNHEX(REPLACE(o.event_id, '-', ''))";
// Without the hint, a DELETE may scan a small table and wait for the row of an open transaction.
inline constexpr std::string_view outbox = "concordat_outbox o FORCE INDEX (PRIMARY)";

// When the lease `l` ends: see leases.hpp.
inline constexpr std::string_view lease_end =
    "IF(l.flushes = -l.epoch, LEAST(l.expires_at, COALESCE((SELECT r.expires_at FROM "
    "concordat_outbox_relay r WHERE r.instance = l.owner), l.expires_at)), "
    "l.expires_at)";

// A literal for any bytes.
[[nodiscard]] std::string bytes(std::string_view value);
// A datetime in UTC as microseconds since 1970.
[[nodiscard]] std::string microseconds(std::string_view time);
// The condition for rows of concordat_outbox_lease that this instance still holds.
[[nodiscard]] std::string still_held(std::string_view instance, const Leases& leases);
// The condition for rows of these buckets, except those of some topics.
[[nodiscard]] std::string of_buckets(const std::vector<std::int16_t>& buckets,
                                     const std::vector<std::string>& except_topics);
// To append to that condition: the row's key has no entry `p` for which `entry` holds.
[[nodiscard]] std::string and_not_parked(std::string_view entry = "TRUE");
// Copies `o` to the dead rows. `why` is reason and detail; `from` is tables and condition.
[[nodiscard]] std::string copy_to_dead(std::string_view why, std::string_view from);

} // namespace concordat::relay::sql
