// What snapshots mean for engine, disk and state machine: the replica's own, and received ones.

#include "coordinator/core/assert.hpp"
#include "coordinator/log/failpoint_kinds.hpp"
#include "coordinator/log/replica/replica.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

namespace concordat::log {

// ---------------------------------------------------------------- own

void Replica::take_snapshot(SnapshotDone done) {
    if (!engine_started_) {
        done(std::unexpected("this node takes no part in a cluster"));
        return;
    }
    own_snapshots_.request(std::move(done));
    maybe_take_snapshot();
}

void Replica::snapshot_lost(Index index, const std::string& reason) {
    if (index == engine_->snapshot_index() && !is_installing_ && !own_snapshots_.is_busy()) {
        spdlog::error("decision log: {}; this node writes a new snapshot", reason);
        take_snapshot([](const auto&) {});
    }
}

void Replica::maybe_take_snapshot() {
    const auto metadata = own_snapshots_.begin(
        *engine_, self(), [this] { return sent_snapshots_.is_any_on_its_way(*engine_); });
    if (metadata) {
        disk_.store_own_snapshot(*metadata, engine_->terms(), machine_.capture());
    }
}

void Replica::own_snapshot_stored(const SnapshotMetadata& metadata, bool stored) {
    if (!stored) {
        own_snapshots_.failed();
        return;
    }
    own_snapshots_.stored(metadata);
    const std::uint64_t trailing =
        std::min(options_.trailing_entries,
                 engine_->entries_within(metadata.index, options_.snapshot_after_bytes / 4));
    auto [used, obligations] = engine_->snapshot_taken(time(), metadata, trailing);
    if (used) {
        disk_.add(DiskThread::Compact{engine_->first_index() - 1});
    }
    fulfil(std::move(obligations));
    CONCORDAT_FAILPOINT("log.snapshot.used");
}

/// Removes the payloads of finished transactions from the disk. It closes the last segment, takes a
/// snapshot behind it, and deletes all earlier segments. Slow followers get the trailing entries
/// from memory.
void Replica::sweep() {
    const Milliseconds interval = options_.sweep_interval;
    if (interval == 0 || is_installing_) {
        return;
    }
    if (!next_sweep_) { // Members that start together take turns, so no majority pauses at once.
        const auto& list = options_.list;
        const auto earlier = static_cast<Milliseconds>(std::ranges::count_if(
            list, [this](const VotingMember& one) { return node_of(one.id) < options_.node; }));
        next_sweep_ = time() + interval - interval * earlier / (2 * list.size() + 1);
    }
    if (time() >= *next_sweep_) {
        next_sweep_ = time() + interval;
        is_sweeping_ |= swept_through_ != engine_->last_index();
        swept_through_ = engine_->last_index();
        if (is_sweeping_) {
            disk_.add(DiskThread::CloseSegment{});
        }
    }
    if (is_sweeping_ && engine_->applied_index() >= swept_through_) {
        is_sweeping_ = false;
        take_snapshot([this](const auto& taken) {
            if (taken) {
                disk_.add(DiskThread::Compact{taken->index});
            } else {
                swept_through_ = 0;
            }
        });
    }
}

// ---------------------------------------------------------------- received

void Replica::fulfil_one(InstallReceivedSnapshot& obligation) {
    CONCORDAT_FAILPOINT("log.snapshot_install.received");
    is_installing_ = true;
    disk_.store_received_snapshot(obligation.metadata, std::move(obligation.data));
}

void Replica::received_snapshot_stored(const SnapshotMetadata& metadata,
                                       core::SnapshotContent content) {
    CONCORDAT_FAILPOINT("log.snapshot_install.stored");
    installing_ = Installing{metadata, std::move(content)};
    disk_.add(DiskThread::RestartLog{metadata.index + 1});
}

void Replica::log_restarted() {
    CONCORDAT_ASSERT(installing_);
    Installing installed = std::move(*installing_);
    installing_.reset();
    own_snapshots_.log_restarted();
    CONCORDAT_FAILPOINT("log.snapshot_install.log_restarted");
    machine_.restore(std::move(installed.content));
    is_installing_ = false;
    fulfil(engine_->snapshot_installed(time(), installed.metadata));
    if (const auto peer = std::exchange(turned_away_, std::nullopt)) {
        peers_.hang_up(*peer);
    }
    CONCORDAT_FAILPOINT("log.snapshot_install.restored");
}

} // namespace concordat::log
