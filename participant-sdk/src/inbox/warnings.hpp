// Reports that a partition does not continue where it was. Threading: that of the consumer.
#pragma once

#include "participant-sdk/src/inbox/kafka_source.hpp"

#include <cstdint>
#include <optional>
#include <string_view>

namespace concordat::inbox {

inline constexpr const char* lost_commits = "the database has lost commits";

void warn(const Options& options, const Partition& partition, std::string_view text);
void warn_of_skip(const Options& options, const Partition& partition, std::int64_t from,
                  std::int64_t to);
// Reports a seek, and returns its target: `to`, or Kafka's first offset if that is higher. Returns
// nothing if Kafka does not answer. `from` is negative if the group has no offset.
[[nodiscard]] std::optional<std::int64_t> find_start(const Options& options, KafkaSource& source,
                                                     const Partition& partition,
                                                     std::string_view cause, std::int64_t from,
                                                     std::int64_t to);

} // namespace concordat::inbox
