#include "tests/unit/log/storage_samples.hpp"

namespace concordat::log::test {
namespace {

TEST(Storage, recovers_what_was_appended_across_segments) {
    // Many small segments join to one log, truncations included.
    MemoryFileSystem files;
    {
        auto opened = open(files);
        ASSERT_TRUE(opened) << opened.error();
        EXPECT_TRUE(opened->recovered.created);
        for (Index index = 2; index < 40; index += 2) {
            ASSERT_TRUE(append(*opened->storage, batch(index, 2, 1)));
        }
        ASSERT_TRUE(append(*opened->storage, batch(30, 1, 2))); // voids 31 and later
        ASSERT_TRUE(opened->storage->save_hard_state({3, 2}));
    }
    auto opened = open(files);
    ASSERT_TRUE(opened) << opened.error();
    EXPECT_FALSE(opened->recovered.created);
    EXPECT_EQ(opened->recovered.hard_state, (HardState{3, 2}));
    ASSERT_EQ(opened->recovered.entries.size(), 30U);
    EXPECT_EQ(opened->recovered.entries.back(), batch(30, 1, 2).front());
    EXPECT_EQ(opened->recovered.entries[28], batch(29, 1, 1).front());
    EXPECT_GT(files.contents().size(), 6U);
}

TEST(Storage, writes_zeros_ahead_of_its_records_and_within_the_segment) {
    constexpr std::size_t segment_bytes = 300'000; // it ends within a stretch of 128 KiB
    const std::string text(7'000, 't');
    MemoryFileSystem files;
    StorageOptions options = small_options();
    options.segment_bytes = segment_bytes;
    auto opened = Storage::open(files, options, first_state());
    ASSERT_TRUE(opened) << opened.error();
    std::size_t writes = 0;
    files.fault = [&writes](MemoryFileSystem::Operation operation, const FileSystem::Path&) {
        writes += operation == MemoryFileSystem::Operation::write ? 1 : 0;
        return 0;
    };
    for (Index index = 2; index < 42; ++index) {
        ASSERT_TRUE(append(*opened->storage, batch(index, 1, 1, text)));
    }
    EXPECT_EQ(writes, 40U + 40U + 2U) << "records, marks, and stretches of zeros";
    for (const auto& [path, content] : files.contents()) {
        EXPECT_LE(content.size(), segment_bytes) << path;
    }
    opened = std::unexpected("closed");
    opened = Storage::open(files, options, first_state());
    ASSERT_TRUE(opened) << opened.error();
    ASSERT_EQ(opened->recovered.entries.size(), 41U);
    EXPECT_EQ(opened->recovered.entries.back(), batch(41, 1, 1, text).front());
}

TEST(Storage, drops_what_a_snapshot_covers_and_starts_from_it) {
    // Compaction removes whole segments; the rest still joins the snapshot.
    MemoryFileSystem files;
    {
        auto opened = open(files);
        ASSERT_TRUE(opened) << opened.error();
        for (Index index = 2; index < 40; ++index) {
            ASSERT_TRUE(append(*opened->storage, batch(index, 1, 1)));
        }
        const std::size_t before = files.contents().size();
        ASSERT_TRUE(opened->storage->store_snapshot(snapshot_at(30, 1), "state"));
        ASSERT_TRUE(opened->storage->compact(25));
        EXPECT_LT(files.contents().size(), before);
    }
    auto opened = open(files);
    ASSERT_TRUE(opened) << opened.error();
    ASSERT_TRUE(opened->recovered.snapshot);
    EXPECT_EQ(*opened->recovered.snapshot->data, "state");
    EXPECT_LE(opened->recovered.entries.front().index, 26U);
    EXPECT_GT(opened->recovered.entries.front().index, 2U);
    EXPECT_EQ(opened->recovered.entries.back().index, 39U);
}

TEST(Storage, hands_the_newest_snapshot_over_in_pieces) {
    // Nobody gets a piece of a damaged one, and one that cannot be used is no damage.
    const std::string state(3'000'000, 's');
    MemoryFileSystem files;
    {
        auto opened = open(files);
        ASSERT_TRUE(opened) << opened.error();
        ASSERT_TRUE(append(*opened->storage, batch(2, 3, 1)));
        ASSERT_TRUE(opened->storage->store_snapshot(snapshot_at(3, 1), state));
    }
    std::string seen;
    bool is_known = true;
    StorageOptions options = small_options();
    options.load_snapshot = [&](const ByteSource& data) -> std::expected<void, std::string> {
        std::string piece(70'000, '\0');
        for (std::ptrdiff_t count = data(piece); count != 0; count = data(piece)) {
            seen.append(piece, 0, static_cast<std::size_t>(count));
        }
        return is_known ? std::expected<void, std::string>{} : std::unexpected("too new");
    };
    const auto open_it = [&] { return Storage::open(files, options, first_state()); };
    {
        const auto opened = open_it();
        ASSERT_TRUE(opened) << opened.error();
        EXPECT_EQ(seen, state);
        EXPECT_EQ(opened->recovered.snapshot->metadata.index, 3U);
    }
    is_known = false;
    EXPECT_NE(open_it().error().find("too new"), std::string::npos);
    EXPECT_EQ(open_it().error().find("restore the disk"), std::string::npos);
    seen.clear();
    for (const auto& [path, content] : files.contents()) {
        if (path.string().find("snapshot-") != std::string::npos) {
            auto file = files.open(path);
            ASSERT_TRUE((*file)->write_at(2'000'000, "x"));
        }
    }
    EXPECT_NE(open_it().error().find("restore the disk"), std::string::npos);
    EXPECT_EQ(seen, "");
}

TEST(Storage, opens_a_log_whose_oldest_segment_starts_with_a_truncation) {
    // Found by power cuts: the voided entries went with the segment before it.
    MemoryFileSystem files;
    {
        auto opened = open(files);
        ASSERT_TRUE(opened) << opened.error();
        Storage& storage = *opened->storage;
        Index last = 1;
        const std::size_t before = files.contents().size();
        while (files.contents().size() == before) { // the last append opens the second segment
            ASSERT_TRUE(append(storage, batch(last, 2, 1)));
            ++last;
        }
        ASSERT_TRUE(storage.store_snapshot(snapshot_at(last, 1), "state"));
        ASSERT_TRUE(storage.compact(last));
    }
    auto opened = open(files);
    ASSERT_TRUE(opened) << opened.error();
}

TEST(Storage, replaces_the_log_by_a_received_snapshot) {
    // Also when the process ends between storing the snapshot and dropping the old log.
    for (const bool interrupted : {false, true}) {
        MemoryFileSystem files;
        {
            auto opened = open(files);
            ASSERT_TRUE(opened) << opened.error();
            ASSERT_TRUE(append(*opened->storage, batch(2, 8, 1)));
            ASSERT_TRUE(opened->storage->save_hard_state({4, 0}));
            ASSERT_TRUE(opened->storage->store_snapshot(snapshot_at(50, 4), "state"));
            if (!interrupted) {
                ASSERT_TRUE(opened->storage->restart_log(51));
                ASSERT_TRUE(append(*opened->storage, batch(51, 2, 4)));
            }
        }
        auto opened = open(files);
        ASSERT_TRUE(opened) << opened.error();
        EXPECT_EQ(opened->recovered.entries.size(), interrupted ? 0U : 2U);
        ASSERT_TRUE(append(*opened->storage, batch(interrupted ? 51 : 53, 1, 4)));
    }
}

TEST(Storage, refuses_the_directory_of_another_node_or_cluster) {
    // A node pointed at the wrong volume must not vote with another one's promises.
    MemoryFileSystem files;
    ASSERT_TRUE(open(files));
    StorageOptions other_node = small_options();
    other_node.node = 2;
    EXPECT_FALSE(Storage::open(files, other_node, first_state()));
    StorageOptions other_cluster = small_options();
    other_cluster.cluster_name = "other";
    EXPECT_FALSE(Storage::open(files, other_cluster, first_state()));
    EXPECT_TRUE(open(files));
}

TEST(Storage, refuses_a_directory_that_is_in_use) {
    // Two processes on one directory would interleave their promises.
    MemoryFileSystem files;
    const auto first = open(files);
    ASSERT_TRUE(first);
    EXPECT_FALSE(open(files));
}

TEST(Storage, takes_any_remaining_file_for_a_log) {
    MemoryFileSystem whole;
    ASSERT_TRUE(open(whole));
    for (const auto& [path, content] : whole.contents()) {
        MemoryFileSystem files;
        files.set_content(path, content);
        EXPECT_EQ(open(files).has_value(), path.filename() == lock_file) << path;
        EXPECT_TRUE(files.contents().contains(path));
    }
}

TEST(Storage, begins_anew_where_an_older_version_was_setting_a_log_aside) {
    // Up to 0.6.0, a node marked its directory, and then moved one file after the other.
    MemoryFileSystem files;
    {
        auto opened = open(files);
        ASSERT_TRUE(opened && append(*opened->storage, batch(2, 9, 1)));
    }
    const auto moved = data_directory() / "former" / "identity";
    files.set_content(data_directory() / "creating", "");
    ASSERT_TRUE(files.rename(data_directory() / "identity", moved));
    const auto opened = open(files);
    ASSERT_TRUE(opened) << opened.error();
    EXPECT_TRUE(opened->recovered.created);
    EXPECT_EQ(opened->recovered.entries.size(), 1U);
    EXPECT_TRUE(files.contents().contains(moved));
}

TEST(Storage, waits_for_space_without_losing_or_tearing_anything) {
    // Without space nothing of a batch is written, and it succeeds later (C20).
    MemoryFileSystem files;
    auto opened = open(files);
    ASSERT_TRUE(opened) << opened.error();
    files.capacity = 0;
    Index next = 2;
    std::vector<std::vector<Entry>> batches{batch(next, 1, 1)};
    AppendOutcome outcome;
    while (!(outcome = opened->storage->append(batches)).error) {
        batches = {batch(++next, 1, 1)};
    }
    EXPECT_TRUE(outcome.error->is_no_space());
    EXPECT_EQ(outcome.batches, 0U);
    EXPECT_TRUE(opened->storage->append(batches).error) << "still no space";
    files.capacity = UINT64_MAX;
    EXPECT_FALSE(opened->storage->append(batches).error);
    opened = std::unexpected("closed");
    opened = open(files);
    ASSERT_TRUE(opened) << opened.error();
    EXPECT_EQ(opened->recovered.entries.back(), batches.front().front());
}

TEST(Storage, closes_a_segment_on_a_full_disk_and_goes_on) {
    MemoryFileSystem files;
    auto opened = open(files);
    ASSERT_TRUE(opened) << opened.error();
    ASSERT_TRUE(append(*opened->storage, batch(2, 1, 1, "a street")));
    ASSERT_TRUE(opened->storage->store_snapshot(snapshot_at(2, 1), "state"));
    files.capacity = 0;
    for (const auto& [path, content] : files.contents()) {
        files.capacity += content.size();
    }
    ASSERT_TRUE(opened->storage->close_segment());
    ASSERT_TRUE(append(*opened->storage, batch(3, 1, 1)));
    ASSERT_TRUE(opened->storage->compact(2));
    for (const auto& [path, content] : files.contents()) {
        EXPECT_FALSE(content.contains("a street")) << path;
    }
    opened = std::unexpected("closed");
    opened = open(files);
    ASSERT_TRUE(opened) << opened.error();
    EXPECT_EQ(opened->recovered.entries, batch(3, 1, 1));
}

TEST(Storage, waits_for_space_that_was_reserved_in_vain) {
    // Btrfs and ZFS write each block to a new place: a segment may lack the space that it reserved.
    using Operation = MemoryFileSystem::Operation;
    for (const Operation failing : {Operation::write, Operation::sync}) {
        MemoryFileSystem files;
        auto opened = open(files);
        ASSERT_TRUE(opened) << opened.error();
        const std::vector<std::vector<Entry>> first{batch(2, 1, 1)};
        files.fault = [&](Operation operation, const FileSystem::Path&) {
            return operation == failing ? ENOSPC : 0;
        };
        for (int tries = 0; tries < 3; ++tries) {
            const AppendOutcome outcome = opened->storage->append(first);
            ASSERT_TRUE(outcome.error);
            EXPECT_TRUE(outcome.error->is_no_space());
        }
        files.fault = nullptr;
        Index next = 2;
        while (next < 200) { // through several segments
            ASSERT_FALSE(
                opened->storage->append(std::vector<std::vector<Entry>>{batch(next, 1, 1)}).error);
            ++next;
        }
        opened = std::unexpected("closed");
        opened = open(files);
        ASSERT_TRUE(opened) << opened.error();
        EXPECT_EQ(opened->recovered.entries.size(), next - 1);
    }
}

TEST(Storage, reports_failed_writes_and_syncs) {
    // The disk thread ends the process on these, so they must never be swallowed (C21).
    using Operation = MemoryFileSystem::Operation;
    for (const Operation failing : {Operation::write, Operation::sync}) {
        MemoryFileSystem files;
        auto opened = open(files);
        ASSERT_TRUE(opened) << opened.error();
        files.fault = [&](Operation operation, const FileSystem::Path&) {
            return operation == failing ? EIO : 0;
        };
        const std::vector<std::vector<Entry>> batches{batch(2, 1, 1)};
        const AppendOutcome outcome = opened->storage->append(batches);
        ASSERT_TRUE(outcome.error);
        EXPECT_FALSE(outcome.error->is_no_space());
        EXPECT_EQ(outcome.batches, 0U);
        EXPECT_FALSE(opened->storage->save_hard_state({2, 1}));
        EXPECT_FALSE(opened->storage->store_snapshot(snapshot_at(1, 1), "state"));
    }
}

/// What a node relies on after it was started.
struct Found {
    HardState hard_state;
    std::vector<Entry> entries;
    Index snapshot = 0;
    KnownPeers peers;

    friend bool operator==(const Found&, const Found&) = default;
};

Found start(FileSystem& files) {
    const auto opened = open(files);
    if (!opened) {
        ADD_FAILURE() << opened.error();
        return {};
    }
    const Recovered& found = opened->recovered;
    return {found.hard_state, found.entries, found.snapshot ? found.snapshot->metadata.index : 0,
            opened->storage->known_peers()};
}

/// Everything that a node stores, one after another, until something fails.
bool work(Storage& storage) {
    for (Index index = 2; index < 12; ++index) { // through several segments
        if (!append(storage, batch(index, 1, 1))) {
            return false;
        }
    }
    return storage.save_hard_state({2, 1}) && storage.remember_peers({{2, 22}}) &&
           append(storage, batch(12, 1, 2)) && storage.flush_mark() &&
           storage.store_snapshot(snapshot_at(5, 1), "state") && storage.compact(4) &&
           storage.save_hard_state({3, 2}) && append(storage, batch(13, 2, 3));
}

TEST(Storage, writes_again_what_a_failed_sync_has_left_in_memory) {
    // Each sync fails once, and the system believes from then on that its data is on the disk. What
    // the next start finds must outlive the power.
    using Operation = MemoryFileSystem::Operation;
    bool has_failed = true;
    for (int failing = 0; has_failed; ++failing) {
        SCOPED_TRACE(failing);
        MemoryFileSystem files;
        files.forgets_failed_syncs = true;
        {
            auto opened = open(files);
            ASSERT_TRUE(opened) << opened.error();
            files.fault = [left = failing](Operation operation, const auto&) mutable {
                const bool syncs =
                    operation == Operation::sync || operation == Operation::sync_directory;
                return syncs && left-- == 0 ? EIO : 0;
            };
            has_failed = !work(*opened->storage);
        }
        files.fault = nullptr;
        const Found found = start(files);
        for (const unsigned seed : {1U, 2U, 3U}) {
            std::mt19937_64 random{seed};
            files.cut_power(random);
            ASSERT_EQ(start(files), found);
        }
    }
}

} // namespace
} // namespace concordat::log::test
