#include "coordinator/log/backup_age.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>

namespace concordat::log {
namespace {

constexpr std::chrono::days usual_outcome_retention{30};
constexpr std::chrono::minutes usual_skew{1};

core::WallTime newest_time_in(const core::SnapshotContent& backup) {
    core::WallTime newest{};
    const auto note = [&newest](const auto& record) {
        newest = std::max(newest, record->finished_at.value_or(record->begin.created_at));
    };
    std::ranges::for_each(backup.unfinished, note);
    backup.finished.for_each(note);
    for (const auto& [index, action] : backup.audit) {
        newest = std::max(newest, action.at);
    }
    return newest;
}

} // namespace

std::string objection_to_age(const core::SnapshotContent& backup, core::WallTime now) {
    const core::WallTime newest = newest_time_in(backup);
    if (newest == core::WallTime{}) {
        return {};
    }
    if (newest - now > usual_skew) {
        return fmt::format(
            "this machine's clock is {} minutes behind the backup's last entry. "
            "Fencing tokens come from this clock. If it is wrong, correct it and restore again",
            std::chrono::floor<std::chrono::minutes>(newest - now).count());
    }
    if (now - newest > usual_outcome_retention) {
        return fmt::format(
            "the backup's last entry is {} days old, and participants keep outcomes "
            "for {} by default. Unless the cluster has been idle since, or the databases went back "
            "to "
            "this state too, they may have forgotten commits: use a newer backup or disk, or "
            "reconcile your data",
            std::chrono::floor<std::chrono::days>(now - newest).count(),
            usual_outcome_retention.count());
    }
    return {};
}

} // namespace concordat::log
