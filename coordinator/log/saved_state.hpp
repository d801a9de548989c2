#pragma once

// A group's state in one file: saved from a node's data directory, and the beginning of a new
// group.
//
// Why a new group, and not the old one: it goes on from the past. Nodes of the old group that are
// still alive must have no part in it, and nothing that they did since may be done under the same
// number twice.
//
// The file has the format of a snapshot (docs/internals/log-format.md). Both functions need the
// directory for themselves: its node must not run. Errors are sentences that say what to do.

#include "coordinator/core/replicated_state.hpp"
#include "coordinator/log/decision_log.hpp"
#include "coordinator/log/log_types.hpp"

#include <expected>
#include <filesystem>
#include <fstream>
#include <functional>
#include <string>
#include <vector>

namespace concordat::log {

/// What was written, for people.
using SavedOrNot = std::expected<std::string, std::string>;

/// The log has the URLs with which the members joined. A backup needs those of today.
[[nodiscard]] SnapshotMetadata with_listed_urls(SnapshotMetadata metadata,
                                                const std::vector<Member>& listed);

/// All that the directory holds, also entries that no majority has confirmed: whoever needs this
/// has lost the majority.
[[nodiscard]] SavedOrNot save_state(const Options& options, const core::RetentionLimits& limits,
                                    const std::filesystem::path& file);

/// The same file for a state in memory, which a leader of `term` has captured. It has no name any
/// more. This function may use the data directory of a running node, one call at a time.
[[nodiscard]] std::expected<std::ifstream, std::string>
open_as_backup(const core::SnapshotContent& content, std::uint64_t term,
               const std::vector<Member>& members, const std::filesystem::path& directory);

/// What the directory of a new group's only member begins with.
struct RestoredGroup {
    SnapshotMetadata metadata;
    core::SnapshotContent content;
};
[[nodiscard]] RestoredGroup restored_group(const SnapshotMetadata& saved,
                                           core::SnapshotContent content,
                                           const VotingMember& only_member, core::WallTime now,
                                           bool original_answers = false);

/// One of these URLs at which that group still answers; empty: none.
using FindOriginal =
    std::function<std::string(core::GroupId group, const std::vector<std::string>& urls)>;

/// Makes the directory of this node as the only member of a new group. The others are taken in with
/// empty directories. Without `accepts_age`, it refuses a state of the wrong age (backup_age.hpp).
[[nodiscard]] SavedOrNot restore_state(const Options& options, const std::filesystem::path& file,
                                       const FindOriginal& find_original, bool accepts_age);

} // namespace concordat::log
