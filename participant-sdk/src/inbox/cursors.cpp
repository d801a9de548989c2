#include "participant-sdk/src/inbox/cursors.hpp"

#include "participant-sdk/src/inbox/warnings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <stdexcept>
#include <tuple>

namespace concordat::inbox {

void Cursors::assign(const Partition& partition) {
    unloaded_.insert(partition);
}

void Cursors::revoke(const Partition& partition) {
    unloaded_.erase(partition);
    cursors_.erase(partition);
    retries_.erase(partition);
}

void Cursors::check(const Seek& seek) {
    if (!unloaded_.empty()) {
        for (const auto& [partition, committed] : source_.committed(unloaded_)) {
            unloaded_.erase(partition);
            cursors_[partition] = {.next = committed};
        }
    }
    std::set<Partition> without_range;
    for (const auto& [partition, cursor] : cursors_) {
        if (cursor.needs_range()) {
            without_range.insert(partition);
        }
    }
    const Ranges ranges = source_.ranges(without_range, std::chrono::milliseconds(500));
    // An exception ends the check. The next one begins after that partition, which may be locked.
    auto entry = cursors_.upper_bound(last_checked_);
    for (std::size_t i = 0; i < cursors_.size(); ++i, ++entry) {
        if (entry == cursors_.end()) {
            entry = cursors_.begin();
        }
        auto& [partition, cursor] = *entry;
        last_checked_ = partition;
        if (cursor.next.offset < 0 && start_of(options_) == Start::error) {
            continue; // the client reports it, and reads nothing
        }
        if (const auto range = ranges.find(partition);
            cursor.needs_range() && (range == ranges.end() || !range->second)) {
            cursor.obstacle =
                waits_for_kafka +
                (range == ranges.end() ? "its broker has not answered" : range->second.error());
            continue;
        }
        const auto view = ask_kafka(partition, cursor, ranges);
        if (!view) {
            cursor.obstacle = waits_for_kafka + view.error();
            return; // each further partition could take as long
        }
        try {
            locate(partition, *view, seek);
        } catch (const std::exception& error) {
            cursor.obstacle = fmt::format("{}: {}", not_compared, error.what());
            throw;
        }
    }
}

std::expected<KafkaView, std::string>
Cursors::ask_kafka(const Partition& partition, const Cursor& cursor, const Ranges& ranges) {
    KafkaView view{.from = cursor.next};
    if (cursor.needs_range()) {
        view.range = *ranges.at(partition);
    }
    if (cursor.is_new && start_of(options_) == Start::latest) {
        const auto count = source_.count_partitions(partition.first);
        if (!count) {
            return std::unexpected(count.error());
        }
        view.latest_partitions = *count;
    }
    return view;
}

void Cursors::locate(const Partition& partition, KafkaView view, const Seek& seek) {
    const GroupOffset next = view.from;
    GroupOffset& from = view.from;
    std::optional<std::int64_t> old_gap; // SQL cannot read the checkpoints of 0.5.0
    if (const auto old = from_metadata(next, options_.consumer)) {
        old_gap = rewind_offset(*old, store_.position(partition));
        from = {.offset = old_gap.value_or(next.offset)};
    } else if (!std::ranges::all_of(from.metadata, [](char c) { return c > ' ' && c <= '~'; })) {
        from.metadata.clear(); // of another program, and perhaps no text for the database
    }
    Location found = functions_.locate(partition, view);
    if (old_gap && found.message.empty()) {
        found.message =
            fmt::format("reads from offset {}, because {}", found.next.offset, lost_commits);
    }
    const bool is_at_first = next.offset < 0 && !view.latest_partitions; // the client went there
    if (found.next.offset != (is_at_first && view.range ? view.range->first : next.offset)) {
        seek(partition, found.next.offset, old_gap || found.has_lost_commits);
    }
    if (found.next != next) {
        source_.store(partition, found.next);
    }
    if (found.has_retries) {
        retries_.insert(partition);
    }
    cursors_[partition] = {.next = found.next, .obstacle = {}, .is_new = false};
    if (!found.message.empty()) {
        options_.on_event(
            {.kind = Event::Kind::trouble,
             .detail = fmt::format("consumer {} on {}[{}] {}", options_.consumer, partition.first,
                                   partition.second, found.message)});
    }
}

void Cursors::pass_gaps(bool is_idle) {
    for (auto& [partition, cursor] : cursors_) {
        const GroupOffset& next = cursor.next;
        const std::int64_t position = source_.position(partition);
        const bool has_moved = position > next.offset;
        // A busy consumer may have fetched the deleted records in time.
        const bool is_behind = is_idle && source_.fetched_range(partition).first > next.offset;
        if (!cursor.obstacle.empty() || (!has_moved && !is_behind)) {
            continue;
        }
        cursor.is_overtaken = source_.has_deleted(partition, next.offset);
        if (has_moved && !cursor.is_overtaken) {
            pending_ = {
                {partition,
                 {.first = next.offset, .last = position - 1, .checkpoint = next.metadata}}};
            store_.transact([this] { std::ignore = store_.receive(pending_, {}); });
            confirm();
        }
    }
}

std::vector<Verdict> Cursors::receive(std::span<const Message> batch,
                                      std::span<const Arrival> arrivals) {
    pending_.clear();
    for (const Message& message : batch) {
        const auto [entry, is_first] = pending_.try_emplace(partition_of(*message));
        Stretch& stretch = entry->second;
        if (is_first) {
            const auto cursor = cursors_.find(entry->first);
            if (cursor == cursors_.end() || !cursor->second.obstacle.empty()) {
                throw std::runtime_error(cursor == cursors_.end() ? not_compared
                                                                  : cursor->second.obstacle);
            }
            stretch = {.first = message->offset,
                       .last = cursor->second.next.offset - 1,
                       .checkpoint = cursor->second.next.metadata};
        } else if (message->offset <= stretch.last) { // the caller then takes them one by one
            throw std::runtime_error("the topic was recreated within a batch");
        }
        // Transactions and compaction leave gaps too. The check after this failure stores the loss.
        if (message->offset > stretch.last + 1 &&
            source_.has_deleted(entry->first, stretch.last + 1)) {
            cursors_.at(entry->first).is_overtaken = true;
            throw std::runtime_error("Kafka has deleted the records before this one");
        }
        stretch.last = message->offset;
    }
    return store_.receive(pending_, arrivals);
}

// A `legacy_id` without an id goes to concordat_inbox. An operator deletes that row for a replay.
void Cursors::enter_dead_letter(const Message& message) {
    Record record = to_record(*message);
    Arrival arrival = identify(record, stamp_of(*message), options_);
    arrival.legacy_id = std::exchange(arrival.id, {});
    arrival.origin = {};
    receive({&message, 1}, {&arrival, 1});
}

void Cursors::park(const Message& message, const std::string& reason) {
    receive({&message, 1}, {});
    functions_.park(*message, reason);
}

void Cursors::confirm() {
    for (const auto& [partition, stretch] : pending_) {
        GroupOffset& next = cursors_.at(partition).next;
        next = {.offset = stretch.last + 1, .metadata = stretch.checkpoint};
        source_.store(partition, next);
    }
}

} // namespace concordat::inbox
