#include "coordinator/log/storage/storage.hpp"

#include "coordinator/core/assert.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <cerrno>
#include <chrono>

namespace concordat::log {
std::expected<Recovered, std::string> Storage::recover(const std::vector<std::string>& names) {
    Recovered recovered;
    if (auto small = recover_small_files(); !small) {
        return std::unexpected(small.error());
    }
    recovered.hard_state = {vote_->values()[0], vote_->values()[1]};
    if (vote_->was_damaged()) {
        recovered.notes.push_back("one slot of the vote file was damaged; the other one holds");
    }
    if (vote_->was_alone()) {
        if (auto repaired = save_hard_state(recovered.hard_state); !repaired) {
            return std::unexpected(repaired.error().message);
        }
    }
    auto snapshot = recover_snapshot(names);
    if (!snapshot) {
        return std::unexpected(snapshot.error());
    }
    recovered.snapshot = std::move(*snapshot);
    if (auto log = recover_log(names, recovered); !log) {
        return std::unexpected(log.error());
    }
    recovered.committed = committed_;
    const Term last_term = !recovered.entries.empty() ? recovered.entries.back().term
                           : recovered.snapshot       ? recovered.snapshot->metadata.term
                                                      : 0;
    if (last_term > recovered.hard_state.term) {
        return std::unexpected(
            fmt::format("{}: holds term {}, but the log has entries of term {}. {}",
                        (options_.directory / vote_file.name).string(), recovered.hard_state.term,
                        last_term, rejoin));
    }
    is_recovered_ = true;
    return recovered;
}

std::expected<void, std::string> Storage::recover_small_files() {
    const FileSystem::Path& directory = options_.directory;
    const auto refuse = [](const IoError& error) {
        return std::unexpected(fmt::format("{}. {}", error.message, rejoin));
    };
    auto identity = read_identity(files_, directory);
    if (!identity) {
        return refuse(identity.error());
    }
    if (auto own = check_owner(*identity); !own) {
        return own;
    }
    identity_ = std::move(*identity);
    auto peers = read_known_peers(files_, directory);
    if (!peers) {
        return refuse(peers.error());
    }
    known_peers_ = std::move(*peers);
    // SlotFile::open would create a missing file; a missing one is as bad as a damaged one.
    for (const SlotFileDescription& slot : slot_files) {
        if (auto exists = files_.read(directory / slot.name); !exists) {
            return refuse(exists.error());
        }
    }
    auto vote = SlotFile::open(files_, directory / vote_file.name, vote_file.kind);
    if (!vote) {
        return refuse(vote.error());
    }
    vote_ = std::move(*vote);
    auto mark = SlotFile::open(files_, directory / mark_file.name, mark_file.kind);
    if (!mark) {
        return refuse(mark.error());
    }
    mark_ = std::move(*mark);
    committed_ = mark_->values()[2];
    // What a process wrote last may not be on the disk, because it was killed or because it ended
    // when a sync failed: names wait for a sync, content has to be written again.
    fsyncs_ += 3;
    const auto settled =
        in_order([&] { return files_.sync_directory(directory); },
                 [&] { return vote_->write_again(); }, [&] { return mark_->write_again(); });
    if (!settled) {
        return std::unexpected(settled.error().message);
    }
    return {};
}

std::expected<std::optional<Snapshot>, std::string>
Storage::recover_snapshot(const std::vector<std::string>& names) {
    std::optional<std::string> newest;
    for (const std::string& name : names) { // sorted, so the last one is the newest
        if (is_snapshot_name(name)) {
            newest = name;
        }
    }
    if (!newest) {
        return std::nullopt;
    }
    const FileSystem::Path path = options_.directory / *newest;
    IoResult<Snapshot> snapshot;
    if (!options_.load_snapshot) {
        snapshot = read_snapshot(files_, path);
    } else if (auto loaded = load_snapshot(files_, path, options_.load_snapshot)) {
        snapshot->metadata = std::move(*loaded);
    } else {
        snapshot = std::unexpected(loaded.error());
    }
    if (!snapshot && snapshot.error().code == ENOTSUP) {
        return std::unexpected(fmt::format("{}. {}", snapshot.error().message, use_newer));
    }
    if (!snapshot) {
        return std::unexpected(fmt::format("{}. {}", snapshot.error().message, rejoin));
    }
    for (const std::string& name : names) {
        if (is_snapshot_name(name) && name != *newest) {
            static_cast<void>(files_.remove(options_.directory / name)); // tried again next time
        }
    }
    return std::move(*snapshot);
}

std::expected<void, std::string> Storage::recover_log(const std::vector<std::string>& names,
                                                      Recovered& recovered) {
    const FileSystem::Path& directory = options_.directory;
    auto log = read_segments(files_, directory, names, identity_.incarnation,
                             {mark_->values()[0], mark_->values()[1]});
    if (!log) {
        return std::unexpected(log.error());
    }
    if (log->unfinished_segment) {
        // Durable before the segment before it grows again: only the last one may end in a torn
        // write, and a power cut must not bring this name back behind it.
        const auto removed =
            in_order([&] { return files_.remove(directory / *log->unfinished_segment); },
                     [&] { return files_.sync_directory(directory); });
        if (!removed) {
            return std::unexpected(removed.error().message);
        }
    }
    if (!log->cut.empty()) {
        recovered.notes.push_back(log->cut);
    }
    const Index last = log->base + log->entries.size();
    const Index covered = recovered.snapshot ? recovered.snapshot->metadata.index : 0;
    if (log->base > covered) {
        return std::unexpected(
            fmt::format("{}: the log starts at entry {}, but the snapshot before it is missing. {}",
                        directory.string(), log->base + 1, rejoin));
    }
    segments_ = std::move(log->segments);
    const SegmentInfo& tail = segments_.back();
    const std::uint64_t synced =
        mark_->values()[0] == tail.header.sequence ? std::min(mark_->values()[1], tail.end) : 0;
    auto writer = SegmentWriter::resume(files_, directory, tail.header, synced, tail.end,
                                        options_.segment_bytes);
    if (!writer) {
        return std::unexpected(writer.error().message);
    }
    writer_ = std::move(*writer);
    if (auto marked = mark_recovered(); !marked) {
        return std::unexpected(marked.error().message);
    }
    next_index_ = last + 1;
    const bool continues_snapshot =
        last >= covered && (covered == log->base || log->entries[covered - log->base - 1].term ==
                                                        recovered.snapshot->metadata.term);
    if (continues_snapshot) {
        recovered.entries = std::move(log->entries);
        return {};
    }
    // A received snapshot was stored, and the process ended before the old log was dropped.
    recovered.notes.push_back("the log ends before the snapshot and was dropped");
    if (auto restarted = restart_log(covered + 1); !restarted) {
        return std::unexpected(restarted.error().message);
    }
    return {};
}

// All that was found is synced now, and will be counted as confirmed. A mark that is older, by a
// power cut or a damaged slot, would let the next damage pass for a write that was torn.
IoResult<void> Storage::mark_recovered() {
    const SlotFile::Values end = mark();
    if (mark_->values() == end && !mark_->was_damaged()) {
        return {};
    }
    fsyncs_ += 2;
    return mark_->write_through(end);
}

IoResult<void> Storage::save_hard_state(const HardState& state) {
    fsyncs_ += 2;
    return vote_->write_through({state.term, state.voted_for, 0, 0});
}

AppendOutcome Storage::append(std::span<const std::vector<Entry>> batches) {
    AppendOutcome outcome;
    std::string pending;
    std::size_t encoded = 0;
    Index written_next = next_index_;
    const auto settle = [&](IoResult<void> result) {
        if (result) {
            outcome.batches = encoded;
            written_next = next_index_;
        } else {
            outcome.error = std::move(result.error());
            next_index_ = written_next;
        }
        return !outcome.error;
    };
    for (const std::vector<Entry>& batch : batches) {
        const std::size_t bytes = record_bytes(batch);
        if (!writer_ || pending.size() + bytes > writer_->room()) {
            if (writer_ && !settle(flush(pending))) {
                return outcome;
            }
            const auto capacity =
                std::max<std::uint64_t>(options_.segment_bytes, segment_header_bytes + bytes);
            if (auto started = start_segment(next_index_, capacity, false); !started) {
                outcome.error = std::move(started.error());
                return outcome;
            }
        }
        encode_record(writer_->header(), writer_->offset() + pending.size(), batch, pending);
        next_index_ = batch.back().index + 1;
        ++encoded;
    }
    settle(flush(pending));
    return outcome;
}

IoResult<void> Storage::flush(std::string& pending) {
    if (pending.empty()) {
        return {};
    }
    ++fsyncs_;
    bytes_written_ += pending.size();
    const auto result = in_order([&] { return writer_->write(pending); },
                                 [&] { return sync_timed(); }, [&] { return move_mark(); });
    if (result) {
        segments_.back().end = writer_->offset();
    } else { // file systems that copy on write may lack space also where it was reserved
        writer_->take_back(pending.size());
    }
    pending.clear();
    return result;
}

IoResult<void> Storage::sync_timed() {
    const auto begun = std::chrono::steady_clock::now();
    auto synced = writer_->sync();
    const core::Duration taken = std::chrono::steady_clock::now() - begun;
    const std::lock_guard lock{times_mutex_};
    sync_times_.add(taken);
    return synced;
}

core::DurationHistogram Storage::sync_times() const {
    const std::lock_guard lock{times_mutex_};
    return sync_times_;
}

IoResult<void> Storage::move_mark() {
    mark_dirty_ = true;
    return mark_->write_lazily(mark());
}

SlotFile::Values Storage::mark() const {
    return {writer_->header().sequence, writer_->offset(), committed_, 0};
}

IoResult<void> Storage::flush_mark() {
    if (!is_mark_dirty()) {
        return {};
    }
    mark_dirty_ = false;
    ++fsyncs_;
    return in_order([&] { return mark_->write_lazily(mark()); }, [&] { return mark_->sync(); });
}

IoResult<void> Storage::start_segment(Index first_index, std::uint64_t capacity,
                                      bool restarts_log) {
    if (writer_) {
        ++fsyncs_;
        if (auto sealed = writer_->seal(); !sealed) {
            return sealed;
        }
    }
    const SegmentInfo& before = segments_.back();
    const SegmentHeader header{before.header.sequence + 1, first_index, before.end,
                               identity_.incarnation, restarts_log};
    auto writer = SegmentWriter::create(files_, options_.directory, header, capacity);
    if (!writer) {
        return std::unexpected(writer.error());
    }
    ++fsyncs_;
    writer_ = std::move(*writer);
    segments_.push_back({header, segment_header_bytes});
    return move_mark();
}

IoResult<void> Storage::store_snapshot(const SnapshotMetadata& metadata, const SnapshotData& data) {
    auto written =
        write_snapshot(files_, options_.directory / snapshot_name(metadata), metadata, data);
    if (!written) {
        return written;
    }
    ++fsyncs_;
    bytes_written_ += data.size;
    auto names = files_.list(options_.directory);
    if (!names) {
        return std::unexpected(names.error());
    }
    for (const std::string& name : *names) {
        if (is_snapshot_name(name) && name < snapshot_name(metadata)) {
            if (auto removed = files_.remove(options_.directory / name); !removed) {
                return removed;
            }
        }
    }
    return {};
}

IoResult<void> Storage::restart_log(Index next) {
    if (auto started = start_segment(next, options_.segment_bytes, true); !started) {
        return started;
    }
    next_index_ = next;
    IoResult<void> result;
    while (result && segments_.size() > 1) {
        result = remove_oldest_segment();
    }
    return result;
}

IoResult<void> Storage::close_segment() {
    if (!writer_ || segments_.back().end == segment_header_bytes) {
        return {};
    }
    const auto room = std::max<std::uint64_t>(writer_->room(), segment_header_bytes);
    const auto started = start_segment(next_index_, room, false);
    // Without space the next append asks again.
    return started || started.error().is_no_space() ? IoResult<void>{} : started;
}

IoResult<void> Storage::compact(Index through) {
    IoResult<void> result;
    while (result && segments_.size() > 1 && segments_[1].header.first_index <= through + 1) {
        result = remove_oldest_segment();
    }
    return result;
}

/// One at a time, oldest first, each removal durable before the next one: a power cut must not
/// leave a gap between segments.
IoResult<void> Storage::remove_oldest_segment() {
    const auto name = segment_name(segments_.front().header.sequence);
    segments_.erase(segments_.begin());
    ++fsyncs_;
    return in_order([&] { return files_.remove(options_.directory / name); },
                    [&] { return files_.sync_directory(options_.directory); });
}

bool Storage::is_missing(const std::string& name) const {
    const auto file = files_.open_to_read(options_.directory / name);
    return !file && (file.error().code == ENOENT || file.error().code == ENOTDIR);
}

IoResult<void> Storage::check_files() {
    if (!is_recovered_) {
        return {};
    }
    std::vector<std::string> names{identity_file, known_peers_file, vote_file.name, mark_file.name};
    for (const SegmentInfo& segment : segments_) {
        names.push_back(segment_name(segment.header.sequence));
    }
    const auto missing =
        std::ranges::find_if(names, [this](const std::string& name) { return is_missing(name); });
    if (missing == names.end() && !(writer_ && writer_->is_displaced())) {
        return {};
    }
    has_lost_files_ = true;
    const FileSystem::Path path =
        options_.directory / (missing == names.end() ? names.back() : *missing);
    return std::unexpected(IoError{
        ENOENT, path.string() + ": was deleted, moved or replaced while the node was running"});
}

bool Storage::has_lost_files() const {
    return has_lost_files_ || (is_recovered_ && is_missing(identity_file));
}

IoResult<void> Storage::rescue(const SnapshotMetadata& metadata, const SnapshotData& data) {
    return in_order(
        [&] { return files_.create_directories(options_.directory); },
        [&] { return write_snapshot(files_, options_.directory / rescued_file, metadata, data); });
}

IoResult<void> Storage::remember_peers(const KnownPeers& peers) {
    auto written = write_known_peers(files_, options_.directory, peers);
    if (written) {
        known_peers_ = peers;
    }
    return written;
}

} // namespace concordat::log
