#pragma once

// One node's disk: the real storage (segments, slot files, snapshots) over files in memory, worked
// on in virtual time as concordatd's disk thread and snapshot thread do it: everything that waits
// is written together, completions come in order, missing space is waited for, any other error ends
// the process.
//
// It knows what it has confirmed and checks it whenever the files are opened again.

#include "coordinator/log/replica/replica.hpp"
#include "tests/simulation/faults.hpp"
#include "tests/simulation/timeline.hpp"
#include "tests/unit/log/memory_file_system.hpp"

#include <deque>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace concordat::simulation {

/// The process that uses the disk.
class DiskUser {
public:
    virtual ~DiskUser() = default;
    /// Something that the replica began has ended.
    virtual void disk_did(const std::function<void(log::Replica&)>& tell) = 0;
    /// The process must end: it cannot know any more what is on the disk.
    virtual void disk_failed(const std::string& reason) = 0;
    /// A paused process pauses with all its threads.
    [[nodiscard]] virtual Milliseconds paused_until() const = 0;
};

class Disk final : public log::ReplicaDisk {
public:
    using Job = log::DiskThread::Job;

    Disk(Timeline& timeline, const Weather& weather, Bug bug, log::Peer node, DiskUser& user);

    // Life of the process.

    /// The error is the node's refusal to run with these files.
    [[nodiscard]] std::expected<log::Recovered, std::string> open(const log::FirstState& first,
                                                                  bool founds_with_others);
    /// Nothing once the group has begun.
    [[nodiscard]] const std::optional<log::FoundingRecord>& founding() const {
        return storage_->founding();
    }
    /// The process is killed: what it gave to the operating system stays.
    void close();
    /// The machine loses its power: what was not synced may be lost or torn. Often in the middle
    /// of an operation. Closes.
    void cut_power();

    // Work; the process lives.

    [[nodiscard]] const log::Identity& identity() const override { return storage_->identity(); }
    [[nodiscard]] log::KnownPeers known_peers() override;
    /// As the transport of a real node does when a member connects.
    void meet(const log::Identity& other) { met_.emplace(other.node, other.incarnation); }
    log::IoResult<void> agree(const std::vector<log::Founder>& founders) override;
    std::expected<log::Recovered, std::string> begin(const log::FirstState& first,
                                                     std::optional<log::Peer> admitted_as) override;
    void add(Job job) override;
    [[nodiscard]] bool no_space() const noexcept override { return no_space_; }
    void note_committed(log::Index index) override { storage_->note_committed(index); }
    void store_own_snapshot(const log::SnapshotMetadata& metadata, const log::TermStarts& terms,
                            core::SnapshotContent content) override;
    void store_received_snapshot(const log::SnapshotMetadata& metadata,
                                 core::SharedBytes data) override;
    [[nodiscard]] log::IoResult<log::Snapshot> read_snapshot(const log::SnapshotMetadata& metadata);
    [[nodiscard]] core::SnapshotContent content_of(const std::string& data) const;
    /// An operation failed: the process must end, and does nothing more.
    [[nodiscard]] bool is_broken() const noexcept { return broken_; }

    // Faults.

    /// The next write or sync fails.
    void fail_next_write();
    /// The next sync fails, and the system believes afterwards that everything was written.
    void fail_next_sync();
    /// Such a failure has not ended the process yet.
    [[nodiscard]] bool is_about_to_fail() const noexcept { return files_.fault != nullptr; }
    /// A sync failed, and the machine still runs.
    [[nodiscard]] bool has_failed_sync() const noexcept { return files_.forgets_failed_syncs; }
    void fill();
    void free_space() { files_.capacity = UINT64_MAX; }
    [[nodiscard]] bool is_full() const noexcept { return files_.capacity != UINT64_MAX; }
    void set_slowness(Milliseconds delay) noexcept { slowness_ = delay; }
    /// Files are damaged only while the process does not run, and one at a time: the durable mark
    /// must be current.
    [[nodiscard]] bool can_be_damaged() const noexcept {
        return !storage_ && !mark_may_lag_ && !damaged_;
    }
    /// One bit flips, or a file ends too early. Throws Violation when opening would neither refuse
    /// the damage nor find everything.
    void flip_a_bit();
    void truncate_a_file();
    /// An empty disk gets the files of a new group's only member, with this content.
    core::SnapshotContent restore(const log::SnapshotMetadata& saved,
                                  core::SnapshotContent content);
    /// All files are gone, and with them what was confirmed. The process does not run.
    void lose_everything();
    /// The same, but the files stay as the copy: the volume was not mounted.
    void unmount();
    /// All files are copied. The process does not run.
    void keep_copy();
    [[nodiscard]] bool has_copy() const noexcept { return copy_.has_value(); }
    /// They are again what they were when they were copied. The process does not run.
    void put_copy_back();

    [[nodiscard]] bool is_damaged() const noexcept { return damaged_; }

    /// Has it confirmed this entry, or a snapshot that includes it? Also if it was lost since.
    [[nodiscard]] bool holds(const log::Entry& entry) const;

private:
    struct SnapshotJob {
        log::SnapshotMetadata metadata;
        core::SharedBytes data;
        bool is_received = false; ///< space is waited for, and the log begins anew behind it
    };
    using Files = log::test::MemoryFileSystem;

    [[nodiscard]] log::StorageOptions options() const;
    [[nodiscard]] Milliseconds delay() const;
    void later(Milliseconds wait, std::function<void()> action);
    void work();
    [[nodiscard]] std::vector<log::DiskThread::Completion> perform();
    void store(SnapshotJob job);
    void append_front(std::vector<log::DiskThread::Completion>& done);
    [[nodiscard]] log::IoResult<void> perform_one(const Job& job);
    void work_on_snapshots();
    void settle_mark();
    void broke(const std::string& reason);
    void confirm(const std::vector<log::Entry>& entries);
    void confirm_snapshot(log::Index index);
    void check(const log::Recovered& recovered) const;
    void remember(const log::Recovered& recovered);
    void damage(const log::FileSystem::Path& path, std::string content);

    Timeline& timeline_;
    const Weather& weather_;
    Bug bug_;
    log::Peer node_;
    DiskUser& user_;
    Files files_;
    std::unique_ptr<log::Storage> storage_;
    std::uint64_t life_ = 0;

    std::deque<Job> jobs_; ///< the first `taken_` are being worked on
    bool working_ = false;
    bool no_space_ = false;
    std::deque<SnapshotJob> snapshots_;
    bool storing_ = false;
    Milliseconds slowness_ = 0;
    bool mark_may_lag_ = false;
    bool damaged_ = false;
    bool broken_ = false;

    struct Confirmed {
        log::HardState hard_state;
        log::Index snapshot = 0;
        std::deque<log::Entry> entries; ///< behind the snapshot
        /// Entries from here on may be replaced or dropped by an operation that was under way.
        log::Index uncertain_from = UINT64_MAX;
    };
    struct Copy {
        std::map<log::FileSystem::Path, std::string> files;
        Confirmed confirmed;
        log::KnownPeers met;
    };
    Confirmed confirmed_;
    std::optional<Copy> copy_;
    log::KnownPeers met_;
    // The same of the disk before this one.
    log::Index lost_snapshot_ = 0;
    std::deque<log::Entry> lost_entries_;
};

} // namespace concordat::simulation
