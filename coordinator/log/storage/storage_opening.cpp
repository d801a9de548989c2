// How a data directory is found, made, and kept until its group begins.

#include "coordinator/core/assert.hpp"
#include "coordinator/log/storage/data_files.hpp"
#include "coordinator/log/storage/storage.hpp"

#include <fmt/core.h>

#include <algorithm>

namespace concordat::log {
namespace {

bool contains(const std::vector<std::string>& names, std::string_view name) {
    return std::ranges::find(names, name) != names.end();
}

} // namespace

std::expected<Storage::Opened, std::string> Storage::open(FileSystem& files, StorageOptions options,
                                                          const FirstState& first) {
    std::unique_ptr<Storage> storage{new Storage(files, std::move(options))};
    const FileSystem::Path& directory = storage->options_.directory;
    if (auto made = files.create_directories(directory); !made) {
        return std::unexpected(made.error().message);
    }
    auto lock = files.lock(directory);
    if (!lock) {
        return std::unexpected(lock.error().message);
    }
    storage->lock_ = std::move(*lock);
    auto names = list_own_files(files, directory);
    if (!names) {
        return std::unexpected(names.error().message);
    }
    for (const std::string& name : *names) {
        if (name.ends_with(temporary_suffix)) {
            if (auto removed = files.remove(directory / name); !removed) {
                return std::unexpected(removed.error().message);
            }
        }
    }
    std::erase_if(*names, [](const std::string& name) { return name.ends_with(temporary_suffix); });
    if (contains(*names, rescued_file)) {
        return std::unexpected(fmt::format(
            "{}: files of this directory vanished while the node was running, and this file holds "
            "the state that the node had. If a majority of the cluster has lost its files, restore "
            "the cluster from the newest of these files (concordatd --inspect, --restore). {}",
            (directory / rescued_file).string(), rejoin));
    }
    const bool founds = contains(*names, founding_file);
    if (holds_log(*names)) {
        if (founds) { // the log was made, and the power went before this name did
            if (auto removed = files.remove(directory / founding_file); !removed) {
                return std::unexpected(removed.error().message);
            }
        }
        auto recovered = storage->recover(*names);
        if (!recovered) {
            return std::unexpected(recovered.error());
        }
        return Opened{std::move(storage), std::move(*recovered)};
    }
    // A directory whose making was interrupted has promised nothing, except with whom it founds.
    if (auto cleared = storage->clear(*names); !cleared) {
        return std::unexpected(cleared.error());
    }
    if (founds || storage->options_.founds_with_others) {
        if (auto waits = storage->wait_for_others(); !waits) {
            return std::unexpected(waits.error());
        }
        return Opened{std::move(storage), Recovered{.created = true}};
    }
    const StorageOptions& made = storage->options_;
    storage->identity_ = {made.cluster_name, made.node, made.new_incarnation};
    auto recovered = storage->create_and_recover(first);
    if (!recovered) {
        return std::unexpected(recovered.error());
    }
    return Opened{std::move(storage), std::move(*recovered)};
}

std::expected<void, std::string> Storage::restore(FileSystem& files, StorageOptions options,
                                                  const SnapshotMetadata& metadata,
                                                  const SnapshotData& data) {
    Storage storage{files, std::move(options)};
    const FileSystem::Path& directory = storage.options_.directory;
    if (auto made = files.create_directories(directory); !made) {
        return std::unexpected(made.error().message);
    }
    auto lock = files.lock(directory);
    if (!lock) {
        return std::unexpected(lock.error().message);
    }
    storage.lock_ = std::move(*lock);
    auto names = list_own_files(files, directory);
    if (!names) {
        return std::unexpected(names.error().message);
    }
    if (holds_log(*names)) {
        return std::unexpected(fmt::format(
            "{}: holds a node's log. Move it away, and keep it until the new cluster works",
            directory.string()));
    }
    if (auto cleared = storage.clear(*names); !cleared) {
        return cleared;
    }
    // From here to the end of create() the directory counts as one that was never finished.
    auto begun = in_order(
        [&] { return replace_file(files, directory / creating_file, ""); },
        [&] { return write_snapshot(files, directory / snapshot_name(metadata), metadata, data); });
    if (!begun) {
        return std::unexpected(begun.error().message);
    }
    if (contains(*names, founding_file)) {
        if (auto removed = files.remove(directory / founding_file); !removed) {
            return std::unexpected(removed.error().message);
        }
    }
    storage.identity_ = {storage.options_.cluster_name, storage.options_.node,
                         storage.options_.new_incarnation};
    return storage.create({{metadata.term, 0}, {}}, metadata.index + 1);
}

std::expected<void, std::string> Storage::clear(const std::vector<std::string>& names) {
    for (const std::string& name : names) {
        if (name != creating_file && name != founding_file &&
            !files_.remove(options_.directory / name)) {
            return std::unexpected(fmt::format("{}: cannot be removed", name));
        }
    }
    return {};
}

std::expected<void, std::string> Storage::wait_for_others() {
    const FileSystem::Path& directory = options_.directory;
    if (const auto exists = files_.read(directory / founding_file); !exists) {
        const Identity identity{options_.cluster_name, options_.node, options_.new_incarnation};
        if (auto written = write_founding(files_, directory, {identity, {}}); !written) {
            return std::unexpected(written.error().message);
        }
    }
    auto record = read_founding(files_, directory);
    if (!record) {
        return std::unexpected(fmt::format("{}. {}", record.error().message, rejoin));
    }
    if (auto own = check_owner(record->identity); !own) {
        return own;
    }
    if (!options_.founds_with_others) {
        return std::unexpected(
            fmt::format("{}: this node was to bootstrap a cluster with others, and now has no list "
                        "of members. Give it the list back, or delete the directory if the cluster "
                        "has never served a request.",
                        (directory / founding_file).string()));
    }
    identity_ = record->identity;
    founding_ = std::move(*record);
    return {};
}

IoResult<void> Storage::agree(const std::vector<Founder>& founders) {
    CONCORDAT_ASSERT(founding_ && founding_->agreed.empty());
    FoundingRecord record{identity_, founders};
    if (auto written = write_founding(files_, options_.directory, record); !written) {
        return written;
    }
    founding_ = std::move(record);
    return {};
}

std::expected<Recovered, std::string> Storage::begin(const FirstState& first,
                                                     std::optional<Peer> admitted_as) {
    CONCORDAT_ASSERT(founding_ && (admitted_as || !founding_->agreed.empty()));
    if (admitted_as) {
        identity_.node = *admitted_as;
    } else {
        for (const Founder& founder : founding_->agreed) {
            if (founder.id != identity_.node) {
                known_peers_[founder.id] = founder.incarnation;
            }
        }
    }
    auto recovered = create_and_recover(first);
    if (!recovered) {
        return recovered;
    }
    if (auto removed = files_.remove(options_.directory / founding_file); !removed) {
        return std::unexpected(removed.error().message);
    }
    founding_.reset();
    return recovered;
}

std::expected<Recovered, std::string> Storage::create_and_recover(const FirstState& first) {
    if (auto done = create(first); !done) {
        return std::unexpected(done.error());
    }
    const auto names = files_.list(options_.directory);
    if (!names) {
        return std::unexpected(names.error().message);
    }
    auto recovered = recover(*names);
    if (recovered) {
        recovered->created = true;
    }
    return recovered;
}

std::expected<void, std::string> Storage::create(const FirstState& first, Index first_index) {
    const FileSystem::Path& directory = options_.directory;
    CONCORDAT_ASSERT(identity_.incarnation != 0);
    const SegmentHeader header{1, first_index, 0, identity_.incarnation, false};
    const auto fail = [](const IoError& error) { return std::unexpected(error.message); };

    if (auto done = replace_file(files_, directory / creating_file, ""); !done) {
        return fail(done.error());
    }
    std::uint64_t end = segment_header_bytes;
    {
        std::string records;
        if (!first.entries.empty()) {
            encode_record(header, segment_header_bytes, first.entries, records);
        }
        end += records.size();
        auto writer = SegmentWriter::create(files_, directory, header,
                                            std::max<std::uint64_t>(options_.segment_bytes, end));
        if (!writer) {
            return fail(writer.error());
        }
        auto written =
            in_order([&] { return writer->write(records); }, [&] { return writer->sync(); });
        if (!written) {
            return fail(written.error());
        }
    }
    const HardState& state = first.hard_state;
    auto vote = SlotFile::create(files_, directory / vote_file.name, vote_file.kind,
                                 {state.term, state.voted_for, 0, 0});
    if (!vote) {
        return fail(vote.error());
    }
    auto mark =
        SlotFile::create(files_, directory / mark_file.name, mark_file.kind, {1, end, 0, 0});
    if (!mark) {
        return fail(mark.error());
    }
    auto done = in_order([&] { return write_known_peers(files_, directory, known_peers_); },
                         [&] { return write_identity(files_, directory, identity_); },
                         [&] { return files_.remove(directory / creating_file); },
                         [&] { return files_.sync_directory(directory); });
    if (!done) {
        return fail(done.error());
    }
    return {};
}

std::expected<void, std::string> Storage::check_owner(const Identity& identity) const {
    if (node_of(identity.node) != options_.node || identity.cluster_name != options_.cluster_name) {
        return std::unexpected(fmt::format(
            "{}: belongs to node {} of cluster \"{}\", not to node {} of cluster \"{}\". {}",
            options_.directory.string(), node_of(identity.node), identity.cluster_name,
            options_.node, options_.cluster_name, use_own));
    }
    return {};
}

} // namespace concordat::log
