#include "participant-sdk/src/inbox/cursors.hpp"

#include "participant-sdk/src/inbox/warnings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <locale>
#include <sstream>
#include <stdexcept>

namespace concordat::inbox {
namespace {

struct Resumption {
    std::string reason;
    GroupOffset next;
};

Resumption read_resumption(const std::string& answer) {
    Resumption read;
    std::istringstream words(answer);
    words.imbue(std::locale::classic());
    if (!(words >> read.reason >> read.next.offset >> read.next.metadata)) {
        throw std::runtime_error("concordat_inbox_resume gave an unknown answer: " + answer);
    }
    return read;
}

bool starts_at_earliest(const Options& options) {
    const auto policy = options.kafka_properties.find("auto.offset.reset");
    return policy == options.kafka_properties.end() || policy->second == "earliest" ||
           policy->second == "smallest" || policy->second == "beginning";
}

} // namespace

void Cursors::assign(const Partition& partition) {
    unloaded_.insert(partition);
}

void Cursors::revoke(const Partition& partition) {
    unloaded_.erase(partition);
    cursors_.erase(partition);
}

void Cursors::check(const Seek& seek) {
    if (!unloaded_.empty()) {
        for (const auto& [partition, committed] : source_.committed(unloaded_)) {
            unloaded_.erase(partition);
            cursors_[partition] = {.next = committed};
        }
    }
    // An exception ends the check. The next one begins after that partition, which may be locked.
    auto entry = cursors_.upper_bound(last_checked_);
    for (std::size_t i = 0; i < cursors_.size(); ++i, ++entry) {
        if (entry == cursors_.end()) {
            entry = cursors_.begin();
        }
        auto& [partition, cursor] = *entry;
        last_checked_ = partition;
        if (cursor.next.offset < 0 && (cursor.is_resumed || starts_at_earliest(options_))) {
            cursor.is_resumed = true; // the first record begins a run
            continue;
        }
        cursor.is_resumed = false; // also if the next line throws
        cursor.is_resumed = resume(partition, cursor.next, seek);
    }
}

bool Cursors::resume(const Partition& partition, GroupOffset& next, const Seek& seek) {
    GroupOffset from = next;
    std::optional<std::int64_t> old_gap;
    if (const auto old = from_metadata(next, options_.consumer)) {
        old_gap = rewind_offset(*old, store_.position(partition));
        from = {.offset = old_gap.value_or(next.offset)};
    } else if (!std::ranges::all_of(from.metadata, [](char c) { return c > ' ' && c <= '~'; })) {
        from.metadata.clear(); // of another program, and perhaps no text for the database
    }
    const std::string answer = store_.resume(partition, from);
    if (answer.empty()) {
        return true;
    }
    const auto [reason, resumed] = read_resumption(answer);
    std::int64_t start = resumed.offset;
    if (start != next.offset) {
        const bool is_loss = old_gap || reason == "lost";
        std::string cause = lost_commits;
        if (!is_loss) {
            cause = reason == "retry" ? "retrying parked records" : "the group has no offset";
        }
        const auto found = find_start(options_, source_, partition, cause, next.offset, start);
        if (!found) {
            return false;
        }
        start = *found;
        seek(partition, start, is_loss);
    } else if (reason == "skipped") {
        const Progress position = store_.position(partition).value_or(Progress{});
        warn_of_skip(options_, partition, position.next_offset, start);
    }
    // With a deleted offset in Kafka, a successor would follow auto.offset.reset.
    if (resumed != next && start == resumed.offset) {
        source_.store(partition, resumed);
    }
    next = resumed;
    return true;
}

std::vector<Verdict> Cursors::receive(std::span<const Message> batch,
                                      std::span<const Arrival> arrivals) {
    pending_.clear();
    for (const Message& message : batch) {
        const auto [entry, is_first] = pending_.try_emplace(partition_of(*message));
        Stretch& stretch = entry->second;
        if (is_first) {
            const auto cursor = cursors_.find(entry->first);
            if (cursor == cursors_.end() || !cursor->second.is_resumed) {
                throw std::runtime_error(
                    "the group's offset is not yet compared with the database");
            }
            stretch = {.first = message->offset, .checkpoint = cursor->second.next.metadata};
        } else if (message->offset <= stretch.last) { // the caller then takes them one by one
            throw std::runtime_error("the topic was recreated within a batch");
        }
        stretch.last = message->offset;
    }
    return store_.receive(pending_, arrivals);
}

std::vector<Verdict> Cursors::enter(std::span<const Message> batch,
                                    const std::vector<Record>& records) {
    std::vector<Arrival> arrivals;
    arrivals.reserve(batch.size());
    for (std::size_t i = 0; i < batch.size(); ++i) {
        arrivals.push_back(arrival_of(*batch[i], records[i]));
    }
    return receive(batch, arrivals);
}

// Only concordat_inbox gets the id, because an operator deletes that row to replay the record.
void Cursors::enter_dead_letter(const Message& message) {
    Arrival arrival = arrival_of(*message, to_record(*message));
    arrival.legacy_id = std::exchange(arrival.id, {});
    arrival.origin = {};
    receive({&message, 1}, {&arrival, 1});
}

void Cursors::park(const Message& message, const std::string& reason) {
    constexpr std::size_t longest_reason = 2000;
    const Record record = to_record(*message);
    receive({&message, 1}, {});
    store_.park(arrival_of(*message, record), record, reason.substr(0, longest_reason));
}

void Cursors::confirm(std::span<const Message> /*batch*/) {
    for (const auto& [partition, stretch] : pending_) {
        GroupOffset& next = cursors_.at(partition).next;
        next = {.offset = stretch.last + 1, .metadata = stretch.checkpoint};
        source_.store(partition, next);
    }
}

} // namespace concordat::inbox
