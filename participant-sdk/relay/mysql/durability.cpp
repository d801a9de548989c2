#include "participant-sdk/relay/mysql/durability.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <utility>

namespace concordat::relay {
namespace {

constexpr std::chrono::seconds replication_check_interval{1};

// MariaDB and MySQL's older plug-in say "master".
constexpr std::size_t prefix_length = std::string_view("rpl_semi_sync_master_").size();

std::string show_semi_sync(std::string_view list, std::initializer_list<std::string_view> names) {
    std::string all;
    for (const std::string_view name : names) {
        all += fmt::format("{0}'rpl_semi_sync_master_{1}', 'rpl_semi_sync_source_{1}'",
                           all.empty() ? "" : ", ", name);
    }
    return fmt::format("SHOW GLOBAL {} WHERE Variable_name IN ({})", list, all);
}

std::string value_of(const MysqlResult& shown, std::string_view name) {
    const auto row = std::ranges::find_if(shown.rows, [&](const Cells& cells) {
        return cells[0].value_or("").substr(prefix_length) == name;
    });
    return row == shown.rows.end() ? "" : (*row)[1].value_or("");
}

} // namespace

// What lets events pass once semi-synchronous replication is disabled. Empty if they pass anyway.
std::string_view Durability::further_step() const noexcept {
    if (requires_replica_) {
        return "switch database.require_replica off";
    }
    return has_seen_replica_ ? "restart the relays" : "";
}

DatabaseError Durability::not_acknowledged() const {
    return {
        .detail = fmt::format(
            "events wait, because no semi-synchronous replica acknowledges them, so a failover "
            "could undo their transactions. Connect a replica. To run without one, SET GLOBAL "
            "rpl_semi_sync_source_enabled = OFF, also in the server's configuration{}{}. MariaDB "
            "and MySQL's older plug-in say master",
            further_step().empty() ? "" : ", and ", further_step())};
}

OrError<> Durability::check_replication(MysqlConnection& connection) {
    const auto shown = connection.run({show_semi_sync("VARIABLES", {"enabled", "wait_no_slave"}),
                                       show_semi_sync("STATUS", {"status", "clients", "no_tx"})});
    if (!shown) {
        return std::unexpected(shown.error());
    }
    const MysqlResult& settings = shown->at(0);
    const MysqlResult& status = shown->at(1);
    is_semi_synchronous_ = connection.has_binary_log() && value_of(settings, "enabled") == "ON";
    unacknowledged_commits_ = integer(value_of(status, "no_tx"));
    // MariaDB's status stays ON in this case.
    const bool skips_waiting =
        value_of(settings, "wait_no_slave") == "OFF" && value_of(status, "clients") == "0";
    const bool waits = is_semi_synchronous_ && value_of(status, "status") == "ON" && !skips_waiting;
    // A server's restart or an incomplete promotion may disable it, although it is still wanted.
    has_seen_replica_ = has_seen_replica_ || (waits && value_of(status, "clients") != "0");
    const bool is_lost = is_semi_synchronous_ && !waits;
    if (!std::exchange(has_lost_replica_, is_lost) && is_lost) {
        daemon::log_event(daemon::Severity::warning, "replica_lost",
                          {{"message", not_acknowledged().detail}});
    }
    if (is_lost) {
        return std::unexpected(not_acknowledged());
    }
    if ((requires_replica_ || has_seen_replica_) && !is_semi_synchronous_) {
        return std::unexpected(DatabaseError{
            .detail = fmt::format("events wait, because semi-synchronous replication is disabled. "
                                  "Enable it and connect a replica. To run without one, {}",
                                  further_step())});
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
    if (connection.has_binary_log() && !is_semi_synchronous_) {
        return {};
    }
    // A commit also succeeds when the server gives its replica up, or after KILL QUERY. The server
    // counts such commits for all sessions together, so the first rise may have another cause.
    for (int attempt = 0; attempt < 2; ++attempt) {
        const std::int64_t before = unacknowledged_commits_;
        auto done = write(connection, own_bucket);
        if (done && is_semi_synchronous_) {
            done = check_replication(connection);
        }
        if (!done || !is_semi_synchronous_ || unacknowledged_commits_ == before) {
            return done;
        }
    }
    return std::unexpected(not_acknowledged());
}

OrError<> Durability::write(MysqlConnection& connection, std::int16_t own_bucket) const {
    const auto written = connection.run({fmt::format(
        "UPDATE concordat_outbox_lease SET expires_at = expires_at + INTERVAL 1 MICROSECOND "
        "WHERE bucket = {}",
        own_bucket)});
    if (is_semi_synchronous_ && connection.has_timed_out()) {
        return std::unexpected(not_acknowledged());
    }
    if (written && written->front().affected_rows == 0) {
        return std::unexpected(
            DatabaseError{.detail = "rows of concordat_outbox_lease are missing"});
    }
    return without_value(written);
}

} // namespace concordat::relay
