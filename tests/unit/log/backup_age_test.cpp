#include "coordinator/log/backup_age.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <memory>

namespace concordat::log {
namespace {

using std::chrono::days;
using std::chrono::minutes;

constexpr core::WallTime saved{days{20'000}};

core::SnapshotContent finished_at(core::WallTime last) {
    core::SnapshotContent content;
    for (const core::WallTime end : {last - days{100}, last, last - days{50}}) {
        const auto record = std::make_shared<core::TransactionRecord>();
        record->finished_at = end;
        content.finished.push_back(record);
    }
    return content;
}

TEST(BackupAge, ARecentBackupIsAccepted) {
    for (const core::WallTime now : {saved - minutes{1}, saved, saved + days{29}}) {
        EXPECT_EQ(objection_to_age(finished_at(saved), now), "");
    }
}

TEST(BackupAge, ParticipantsMayHaveForgottenWhatFollowedAnOldOne) {
    EXPECT_TRUE(objection_to_age(finished_at(saved), saved + days{31}).contains("31 days old"));
}

TEST(BackupAge, AnUnfinishedTransactionCounts) {
    core::SnapshotContent content = finished_at(saved - days{40});
    const auto record = std::make_shared<core::TransactionRecord>();
    record->begin.created_at = saved;
    content.unfinished.push_back(record);
    EXPECT_EQ(objection_to_age(content, saved), "");
}

TEST(BackupAge, ABackupFromTheFutureShowsAWrongClock) {
    EXPECT_TRUE(
        objection_to_age(finished_at(saved), saved - minutes{90}).contains("90 minutes behind"));
}

TEST(BackupAge, AnEmptyBackupHasNoAge) {
    EXPECT_EQ(objection_to_age({}, saved), "");
}

} // namespace
} // namespace concordat::log
