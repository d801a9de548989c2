// The files of a node: the log on the disk thread, snapshots on theirs.

#include "coordinator/log/encoding/snapshot_codec.hpp"
#include "coordinator/log/failpoint_kinds.hpp"
#include "coordinator/log/node_log_impl.hpp"
#include "coordinator/log/saved_state.hpp"

#include <fmt/core.h>
#include <spdlog/spdlog.h>

#include <cerrno>
#include <utility>

namespace concordat::log {
namespace {

constexpr std::chrono::seconds snapshot_watch_interval{1};

} // namespace

IoResult<void> NodeLogImpl::agree(const std::vector<Founder>& founders) {
    return storage_->agree(founders);
}

std::expected<Recovered, std::string> NodeLogImpl::begin(const FirstState& first,
                                                         std::optional<Peer> admitted_as) {
    return storage_->begin(first, admitted_as);
}

void NodeLogImpl::store_own_snapshot(const SnapshotMetadata& metadata, const TermStarts& terms,
                                     core::SnapshotContent content) {
    const auto shared = std::make_shared<const core::SnapshotContent>(std::move(content));
    snapshots_.add([this, metadata, terms, shared] {
        CONCORDAT_FAILPOINT("log.snapshot.before");
        const auto stored = storage_->store_snapshot(with_listed_urls(metadata, options_.members),
                                                     snapshot_data(*shared, terms));
        CONCORDAT_FAILPOINT("log.snapshot.stored");
        if (!stored && !stored.error().is_no_space()) {
            disk_failed(stored.error().message);
            return;
        }
        post([this, metadata, is_stored = stored.has_value()] {
            replica_.own_snapshot_stored(metadata, is_stored);
        });
    });
}

/// If the files are gone, the memory of this process may hold the last copy of the state.
void NodeLogImpl::disk_failed(const std::string& reason) {
    if (!storage_->has_lost_files()) {
        fatal(reason);
        return;
    }
    post([this, reason] { rescue_and_end(reason); });
}

void NodeLogImpl::rescue_and_end(const std::string& reason) {
    const SnapshotMetadata metadata = replica_.engine().metadata_of_applied();
    if (fatal_reported_ || metadata.index == 0) {
        fatal(reason);
        return;
    }
    const core::SnapshotContent content = machine_.capture();
    const auto rescued =
        storage_->rescue(with_listed_urls(metadata, options_.members), snapshot_data(content));
    fatal(rescued
              ? fmt::format("{}. The state up to entry {} is saved in {}", reason, metadata.index,
                            (options_.data_directory / rescued_file).string())
              : fmt::format("{}. The state cannot be saved: {}", reason, rescued.error().message));
}

/// Without its snapshot the node could not start again.
void NodeLogImpl::watch_snapshot(core::Instant now) {
    const SnapshotMetadata& newest = replica_.engine().snapshot();
    if (newest.index == 0 || now - snapshot_watched_at_ < snapshot_watch_interval ||
        watches_snapshot_.exchange(true)) {
        return;
    }
    snapshot_watched_at_ = now;
    snapshots_.add([this, newest] {
        const auto file =
            environment_.files->open_to_read(options_.data_directory / snapshot_name(newest));
        if (!file && file.error().code == ENOENT) {
            report_lost(newest, file.error());
        }
        watches_snapshot_ = false;
    });
}

void NodeLogImpl::report_lost(const SnapshotMetadata& metadata, const IoError& error) {
    if (error.code == EMFILE || error.code == ENFILE) { // a new file could not be opened either
        spdlog::warn("decision log: {}", error.message);
        return;
    }
    post([this, index = metadata.index, reason = error.message] {
        replica_.snapshot_lost(index, reason);
    });
}

void NodeLogImpl::store_received_snapshot(const SnapshotMetadata& metadata,
                                          core::SharedBytes data) {
    snapshots_.add([this, metadata, data = std::move(data)] {
        auto content = decode_snapshot(*data);
        if (!content) {
            fatal("a snapshot of the leader cannot be used: " + content.error());
            return;
        }
        auto stored = storage_->store_snapshot(metadata, *data);
        while (!stored && stored.error().is_no_space() && snapshots_.wait_for_space()) {
            stored = storage_->store_snapshot(metadata, *data);
        }
        if (!stored) {
            if (!stored.error().is_no_space()) {
                disk_failed(stored.error().message);
            }
            return;
        }
        post([this, metadata,
              shared = std::make_shared<core::SnapshotContent>(std::move(*content))] {
            replica_.received_snapshot_stored(metadata, std::move(*shared));
        });
    });
}

} // namespace concordat::log
