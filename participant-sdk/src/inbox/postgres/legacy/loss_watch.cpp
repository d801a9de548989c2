#include "participant-sdk/src/inbox/postgres/legacy/loss_watch.hpp"

#include "participant-sdk/src/inbox/warnings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <stdexcept>

namespace concordat::inbox {
namespace {

void warn_of_skip(const Options& options, const Partition& partition, std::int64_t from,
                  std::int64_t to) {
    warn(options, partition,
         fmt::format("skipping offsets {0} to {1}, because another program or version set the "
                     "group's offset. To process them, stop the group and reset its offset to {0}",
                     from, to - 1));
}

// Reports a seek, and returns its target: `to`, or Kafka's first offset if that is higher. Returns
// nothing if Kafka does not answer. `from` is negative if the group has no offset.
std::optional<std::int64_t> find_start(const Options& options, KafkaSource& source,
                                       const Partition& partition, std::string_view cause,
                                       std::int64_t from, std::int64_t to) {
    const auto range = source.range(partition);
    if (!range) {
        warn(options, partition, fmt::format("{}; waiting for Kafka: {}", cause, range.error()));
        return std::nullopt;
    }
    const std::int64_t start = std::max(to, range->first);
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

} // namespace

void LossWatch::assign(const Partition& partition) {
    unloaded_.insert(partition);
}

void LossWatch::revoke(const Partition& partition) {
    unloaded_.erase(partition);
    checkpoints_.erase(partition);
}

std::map<Partition, std::int64_t> LossWatch::check(const Positions& positions) {
    if (!unloaded_.empty()) {
        load(positions);
    }
    std::map<Partition, std::int64_t> gaps;
    for (const auto& [partition, checkpoint] : checkpoints_) {
        if (const auto offset = rewind_offset(checkpoint, position_of(partition, positions))) {
            gaps[partition] = *offset;
        }
    }
    std::map<Partition, std::int64_t> starts;
    for (const auto& [partition, offset] : gaps) {
        if (const auto start = rewind(partition, offset, position_of(partition, positions))) {
            starts[partition] = *start;
        }
    }
    return starts;
}

void LossWatch::load(const Positions& positions) {
    for (const auto& [partition, committed] : source_.committed(unloaded_)) {
        unloaded_.erase(partition);
        const auto position = position_of(partition, positions);
        if (const auto checkpoint = from_metadata(committed, options_.consumer)) {
            checkpoints_[partition] = *checkpoint;
        } else if (const auto lowest = lowest_offset_in(committed, options_.consumer)) {
            // The database may be a backup from before the migration.
            checkpoints_[partition] = {
                .first_offset = *lowest,
                .reached = {.newest_ms = position.value_or(Progress{}).newest_ms,
                            .next_offset = committed.offset}};
        } else if (position && committed.offset >= 0) {
            adopt(partition, committed.offset, *position);
        }
    }
}

// Takes over an offset that an operator, another library or an earlier version has committed.
void LossWatch::adopt(const Partition& partition, std::int64_t offset, const Progress& position) {
    if (offset > position.next_offset) {
        warn_of_skip(options_, partition, position.next_offset, offset);
        return;
    }
    checkpoints_[partition] = {.first_offset = offset,
                               .reached = {.newest_ms = position.newest_ms, .next_offset = offset}};
    store_checkpoint(partition);
}

std::optional<std::int64_t> LossWatch::rewind(const Partition& partition, std::int64_t offset,
                                              const std::optional<Progress>& position) {
    Checkpoint& checkpoint = checkpoints_.at(partition);
    const auto start = find_start(options_, source_, partition, lost_commits,
                                  checkpoint.reached.next_offset, offset);
    if (!start) {
        return std::nullopt;
    }
    if (!position) {
        checkpoints_.erase(partition);
        return start;
    }
    if (offset < checkpoint.first_offset) {
        checkpoint = {.first_offset = offset};
    }
    // Kafka keeps the old checkpoint until a batch commits, so a successor finds the gap too.
    checkpoint.reached = {.newest_ms = position->newest_ms, .next_offset = offset};
    return start;
}

void LossWatch::require_no_loss(std::span<const Message> batch,
                                const std::optional<Positions>& before) const {
    if (!before) {
        return;
    }
    for (const Message& message : batch) {
        const Partition partition = partition_of(*message);
        if (unloaded_.contains(partition)) {
            throw std::runtime_error("the group's offset is not yet compared with the database");
        }
        const auto known = checkpoints_.find(partition);
        if (known != checkpoints_.end() &&
            rewind_offset(known->second, position_of(partition, *before))) {
            throw std::runtime_error("the database lacks earlier records of the partition");
        }
    }
}

void LossWatch::store(std::span<const Message> batch, const std::optional<Positions>& before) {
    std::set<Partition> moved;
    for (const Message& message : batch) {
        const Partition partition = partition_of(*message);
        if (!before) {
            checkpoints_.erase(partition);
            source_.store(partition, {.offset = message->offset + 1});
            continue;
        }
        const auto [entry, is_first] = checkpoints_.try_emplace(partition);
        Checkpoint& checkpoint = entry->second;
        // A lower offset belongs to a recreated topic.
        if (is_first || message->offset < checkpoint.reached.next_offset) {
            checkpoint.first_offset = message->offset;
            checkpoint.first_ms = stamp_of(*message);
        }
        const Progress found = position_of(partition, *before).value_or(Progress{});
        checkpoint.reached = {.newest_ms = std::max({checkpoint.reached.newest_ms, found.newest_ms,
                                                     stamp_of(*message)}),
                              .next_offset = message->offset + 1};
        moved.insert(partition);
    }
    for (const Partition& partition : moved) {
        store_checkpoint(partition);
    }
}

void LossWatch::store_checkpoint(const Partition& partition) {
    const Checkpoint& checkpoint = checkpoints_.at(partition);
    source_.store(partition, {.offset = checkpoint.reached.next_offset,
                              .metadata = to_metadata(checkpoint, options_.consumer)});
}

} // namespace concordat::inbox
