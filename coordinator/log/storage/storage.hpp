#pragma once

// One node's data directory: identity, term and vote, segments, durable mark, snapshots.
//
//   identity              who this directory belongs to
//   vote                  term and vote (two slots)
//   durable               durable mark: how far the log was synced before it was acknowledged
//   peers                 incarnations of the other members
//   <20 digits>.segment   log entries
//   snapshot-<index>-<term>
//   founding              only until the group begins: who this node will be, with whom it agreed
//   creating              only while the directory is being made
//   former-<number>/      an earlier log that was set aside
//   rescued.state         the state from memory, after files have vanished under the running node
//   lock                  held by the process that owns the directory
//
// Opening recovers what was promised or refuses with a message; it never guesses. Docs:
// docs/internals/log-format.md.
//
// Threading: open() anywhere; append(), save_hard_state(), restart_log(), compact(),
// flush_mark() and check_files() on the disk thread; store_snapshot() on any thread;
// remember_peers() on one other thread.

#include "coordinator/core/duration_histogram.hpp"
#include "coordinator/log/log_types.hpp"
#include "coordinator/log/storage/file_system.hpp"
#include "coordinator/log/storage/identity.hpp"
#include "coordinator/log/storage/segment_reader.hpp"
#include "coordinator/log/storage/segment_writer.hpp"
#include "coordinator/log/storage/slot_file.hpp"
#include "coordinator/log/storage/snapshot_store.hpp"

#include <array>
#include <atomic>
#include <expected>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::log {

/// The slot files, what marks them, and what their first two values are.
struct SlotFileDescription {
    const char* name;
    std::string_view kind;
    const char* values;
};
inline constexpr SlotFileDescription vote_file{"vote", "CCDTVOT\n", "term and vote"};
inline constexpr SlotFileDescription mark_file{"durable", "CCDTDUR\n",
                                               "durable to segment and byte"};
inline constexpr std::array slot_files{vote_file, mark_file};

inline constexpr const char* rescued_file = "rescued.state";

struct StorageOptions {
    FileSystem::Path directory;
    Peer node = 0;
    std::string cluster_name;
    std::uint64_t segment_bytes = 64UL << 20;
    std::uint64_t new_incarnation = 0; ///< random; used when the directory is made
    /// An empty directory belongs to one of several nodes: it waits until begin().
    bool founds_with_others = false;
    /// Takes the newest snapshot's data while the directory is opened; Recovered lacks it then.
    SnapshotLoader load_snapshot = nullptr;
};

/// First content of a new directory.
struct FirstState {
    HardState hard_state;
    std::vector<Entry> entries;
};

struct Recovered {
    HardState hard_state;
    std::optional<Snapshot> snapshot;
    std::vector<Entry> entries;     ///< the first one follows the snapshot at the latest
    Index committed = 0;            ///< as far as the directory knows
    std::vector<std::string> notes; ///< repairs worth a warning
    bool created = false;
    TermStarts terms{}; ///< of the snapshot; whoever decodes its data fills them in
};

struct AppendOutcome {
    std::size_t batches = 0;      ///< of the given ones are durable
    std::optional<IoError> error; ///< why not all; is_no_space(): nothing of the rest was written
};

class Storage {
public:
    struct Opened;
    /// The error names the file, the offset and what to do.
    static std::expected<Opened, std::string> open(FileSystem& files, StorageOptions options,
                                                   const FirstState& first);

    /// Makes the directory of a group's only member from a snapshot; open() finds it.
    static std::expected<void, std::string> restore(FileSystem& files, StorageOptions options,
                                                    const SnapshotMetadata& metadata,
                                                    const SnapshotData& data);

    /// Until begin() this is all that the directory holds, and nothing else may be called.
    [[nodiscard]] const std::optional<FoundingRecord>& founding() const noexcept {
        return founding_;
    }
    /// Durable on return, and for good.
    IoResult<void> agree(const std::vector<Founder>& founders);
    /// The group begins: makes the log. Or it exists and has taken this node in: as that member.
    std::expected<Recovered, std::string> begin(const FirstState& first,
                                                std::optional<Peer> admitted_as = std::nullopt);

    /// Durable on return.
    IoResult<void> save_hard_state(const HardState& state);
    /// One write and one sync for all batches that fit into a segment.
    AppendOutcome append(std::span<const std::vector<Entry>> batches);
    /// Durable on return; older snapshots are removed.
    IoResult<void> store_snapshot(const SnapshotMetadata& metadata, const SnapshotData& data);
    /// A stored snapshot replaces the whole log; the next entry is `next`.
    IoResult<void> restart_log(Index next);
    /// Moves the room of the last segment into a new one, so that compact() can remove all entries
    /// so far. It needs no more space than that.
    IoResult<void> close_segment();
    /// Entries up to `through` are not needed any more.
    IoResult<void> compact(Index through);
    /// Makes the durable mark durable itself; for quiet moments.
    IoResult<void> flush_mark();
    IoResult<void> remember_peers(const KnownPeers& peers);
    /// Fails when a file of the log was deleted, moved or replaced. Writes to open files would go
    /// on succeeding, and the next start would not find them.
    IoResult<void> check_files();
    /// By check_files(), or because the identity is gone. Any thread.
    [[nodiscard]] bool has_lost_files() const;
    /// Writes `rescued_file`, also if the directory is gone. No node starts on it afterwards: nodes
    /// that have all lost their files must not found an empty group. Any thread.
    IoResult<void> rescue(const SnapshotMetadata& metadata, const SnapshotData& data);
    /// Written with the next durable mark. Any thread.
    void note_committed(Index index) noexcept { committed_ = index; }

    [[nodiscard]] const Identity& identity() const noexcept { return identity_; }
    [[nodiscard]] const KnownPeers& known_peers() const noexcept { return known_peers_; }
    [[nodiscard]] std::uint64_t fsyncs() const noexcept { return fsyncs_; }
    /// Of appends; any thread.
    [[nodiscard]] core::DurationHistogram sync_times() const;
    [[nodiscard]] std::uint64_t bytes_written() const noexcept { return bytes_written_; }
    /// Also when it is only known since that more is committed.
    [[nodiscard]] bool is_mark_dirty() const noexcept {
        return is_recovered_ && (mark_dirty_ || (mark_ && mark_->values()[2] != committed_));
    }

private:
    Storage(FileSystem& files, StorageOptions options)
        : files_(files), options_(std::move(options)) {}

    std::expected<void, std::string> wait_for_others();
    std::expected<void, std::string> clear(const std::vector<std::string>& names);
    std::expected<void, std::string> create(const FirstState& first, Index first_index = 1);
    std::expected<Recovered, std::string> create_and_recover(const FirstState& first);
    std::expected<Recovered, std::string> recover(const std::vector<std::string>& names);
    [[nodiscard]] std::expected<void, std::string> check_owner(const Identity& identity) const;
    std::expected<void, std::string> recover_small_files();
    std::expected<std::optional<Snapshot>, std::string>
    recover_snapshot(const std::vector<std::string>& names);
    std::expected<void, std::string> recover_log(const std::vector<std::string>& names,
                                                 Recovered& recovered);
    IoResult<void> start_segment(Index first_index, std::uint64_t capacity, bool restarts_log);
    IoResult<void> flush(std::string& pending);
    IoResult<void> sync_timed();
    IoResult<void> move_mark();
    [[nodiscard]] SlotFile::Values mark() const;
    IoResult<void> mark_recovered();
    IoResult<void> remove_oldest_segment();
    [[nodiscard]] bool is_missing(const std::string& name) const;

    FileSystem& files_;
    StorageOptions options_;
    std::unique_ptr<DirectoryLock> lock_;
    Identity identity_;
    KnownPeers known_peers_;
    std::optional<FoundingRecord> founding_;
    std::optional<SlotFile> vote_;
    std::optional<SlotFile> mark_;
    std::optional<SegmentWriter> writer_;
    std::vector<SegmentInfo> segments_; ///< the last one is writer_'s
    Index next_index_ = 1;
    std::atomic<Index> committed_ = 0;
    bool mark_dirty_ = false;
    /// The disk thread of a node without a group runs already while begin() creates the files.
    std::atomic<bool> is_recovered_ = false;
    std::atomic<bool> has_lost_files_ = false;
    std::atomic<std::uint64_t> fsyncs_ = 0;
    mutable std::mutex times_mutex_;
    core::DurationHistogram sync_times_;
    std::atomic<std::uint64_t> bytes_written_ = 0;
};

struct Storage::Opened {
    std::unique_ptr<Storage> storage;
    Recovered recovered;
};

} // namespace concordat::log
