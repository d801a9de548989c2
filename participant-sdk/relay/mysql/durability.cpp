#include "participant-sdk/relay/mysql/durability.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace concordat::relay {
namespace {

constexpr std::chrono::seconds replication_check_interval{1};

// MariaDB and MySQL's older plug-in say "master".
std::string show_semi_sync(std::string_view list, std::string_view name) {
    return fmt::format("SHOW GLOBAL {0} WHERE Variable_name IN ('rpl_semi_sync_master_{1}', "
                       "'rpl_semi_sync_source_{1}')",
                       list, name);
}

bool has_setting(const MysqlResult& result, std::string_view value) {
    return std::ranges::any_of(result.rows, [&](const Cells& row) { return row[1] == value; });
}

} // namespace

OrError<> Durability::check_replication(MysqlConnection& connection) {
    const auto shown = connection.run({show_semi_sync("VARIABLES", "enabled"),
                                       show_semi_sync("VARIABLES", "wait_point"),
                                       show_semi_sync("STATUS", "status")});
    if (!shown) {
        return std::unexpected(shown.error());
    }
    is_semi_synchronous_ = connection.has_binary_log() && has_setting(shown->at(0), "ON");
    shows_commits_early_ = !has_setting(shown->at(1), "AFTER_SYNC");
    const bool waits = is_semi_synchronous_ && has_setting(shown->at(2), "ON");
    if (requires_replica_ && !waits) {
        return std::unexpected(DatabaseError{
            .detail = "events wait, because the server commits without a semi-synchronous replica: "
                      "connect one, or switch database.require_replica off"});
    }
    const bool is_lost = is_semi_synchronous_ && !waits;
    if (!std::exchange(has_lost_replica_, is_lost) && is_lost) {
        daemon::log_event(
            daemon::Severity::warning, "replica_lost",
            {{"message", "the server has stopped waiting for its replica, so a fail-over can undo "
                         "published events: set database.require_replica to hold them back"}});
    }
    next_check_ = std::chrono::steady_clock::now() + replication_check_interval;
    return {};
}

OrError<> Durability::await(MysqlConnection& connection, std::int16_t own_bucket) {
    if (std::chrono::steady_clock::now() >= next_check_) {
        if (auto checked = check_replication(connection); !checked) {
            return checked;
        }
    }
    const bool awaits_replica = is_semi_synchronous_ && (shows_commits_early_ || !has_written_);
    if (connection.has_binary_log() && !awaits_replica && !requires_replica_) {
        return {};
    }
    const auto written = connection.run({fmt::format(
        "UPDATE concordat_outbox_lease SET expires_at = expires_at + INTERVAL 1 MICROSECOND "
        "WHERE bucket = {}",
        own_bucket)});
    if (is_semi_synchronous_ && connection.has_timed_out()) {
        return std::unexpected(DatabaseError{
            .detail = "events wait, because no semi-synchronous replica acknowledges them"});
    }
    if (!written) {
        return std::unexpected(written.error());
    }
    if (written->front().affected_rows == 0) {
        return std::unexpected(
            DatabaseError{.detail = "rows of concordat_outbox_lease are missing"});
    }
    has_written_ = true;
    // The commit also ends when the server gives its replica up.
    return requires_replica_ ? check_replication(connection) : OrError<>();
}

} // namespace concordat::relay
