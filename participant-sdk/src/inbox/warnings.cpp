#include "participant-sdk/src/inbox/warnings.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace concordat::inbox {

void warn(const Options& options, const Partition& partition, std::string_view text) {
    options.on_event(
        {.kind = Event::Kind::trouble,
         .detail = fmt::format("{}[{}]: {}", partition.first, partition.second, text)});
}

void warn_of_skip(const Options& options, const Partition& partition, std::int64_t from,
                  std::int64_t to) {
    warn(options, partition,
         fmt::format("skipping offsets {0} to {1}, because another program or version set the "
                     "group's offset. To process them, stop the group and reset its offset to {0}",
                     from, to - 1));
}

std::optional<std::int64_t> find_start(const Options& options, KafkaSource& source,
                                       const Partition& partition, std::string_view cause,
                                       std::int64_t from, std::int64_t to) {
    // After a seek to a deleted record, auto.offset.reset could skip the records that remain.
    const auto earliest = source.earliest_offset(partition);
    if (!earliest) {
        warn(options, partition, fmt::format("{}; waiting for Kafka: {}", cause, earliest.error()));
        return std::nullopt;
    }
    const std::int64_t start = std::max(to, *earliest);
    std::string text = from < 0
                           ? fmt::format("{}: continuing at offset {}", cause, start)
                           : fmt::format("{}: going back from offset {} to {}", cause, from, start);
    if (start > to) {
        text += fmt::format(". Kafka has deleted offsets {} to {}: repair their effects by hand",
                            to, start - 1);
    }
    warn(options, partition, text);
    return start;
}

} // namespace concordat::inbox
