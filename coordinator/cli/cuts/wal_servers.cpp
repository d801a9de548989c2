#include "coordinator/cli/cuts/wal_servers.hpp"

#include "participant-sdk/base/wire/characters.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <thread>
#include <utility>

namespace concordat::cli {
namespace {

constexpr std::size_t wal_name_digits = 24;
constexpr std::size_t timeline_digits = 8; ///< with which the name of a WAL file begins

constexpr const char* sql_point_obstacles = R"sql(
SELECT 'wal_level is minimal', 'Set wal_level = replica, and archive the WAL'
 WHERE current_setting('wal_level') = 'minimal'
UNION ALL
SELECT 'the role may not create restore points',
       format('As a superuser, and with %s as ROLE, run: concordat schema apply --database URL --grant backup=ROLE', current_user)
 WHERE NOT (has_function_privilege('pg_create_restore_point(text)', 'EXECUTE')
            AND has_function_privilege('pg_switch_wal()', 'EXECUTE')))sql";

// Clones have one system identifier, so the time of the start tells them apart. archive_command is
// often `true` while there is no archive, because archive_mode needs a restart.
constexpr const char* sql_server = R"sql(
WITH archiving AS (
    SELECT max(setting) FILTER (WHERE name = 'archive_command') AS command,
           max(setting) FILTER (WHERE name = 'archive_library') AS library FROM pg_settings)
SELECT system_identifier, extract(epoch FROM pg_postmaster_start_time()),
       CASE WHEN current_setting('archive_mode') = 'off' THEN 'archive_mode is off'
            WHEN coalesce(library, '') = '' AND command ~ '^\s*(((/usr)?/bin/)?true|:|exit 0|cd \.)\s*$'
            THEN 'archive_command keeps nothing' END,
       last_archived_wal
  FROM pg_control_system(), archiving, pg_stat_archiver)sql";

constexpr const char* sql_mark =
    "SELECT lsn, pg_walfile_name(lsn) FROM pg_create_restore_point($1) lsn";

constexpr const char* sql_archiver = R"sql(
SELECT last_archived_wal,
       CASE WHEN last_failed_time > coalesce(last_archived_time, '-infinity') THEN last_failed_wal END,
       (SELECT bool_and(setting = '') FROM pg_settings WHERE name IN ('archive_command', 'archive_library'))
  FROM pg_stat_archiver)sql";

// A switch does nothing unless the WAL has a new record.
constexpr const char* sql_next_wal_file =
    "SELECT pg_create_restore_point('concordat: next file'); SELECT pg_switch_wal()";

constexpr const char* sql_slot = R"(
SELECT count(*), bool_or(restart_lsn >= $2::pg_lsn), bool_or(active)
  FROM pg_replication_slots WHERE slot_name::text = $1 AND slot_type = 'physical')";

/// The archiver also reports the history files of backups and timelines, and partial files.
bool is_wal_file(const std::string& name) {
    return name.size() == wal_name_digits &&
           name.find_first_not_of("0123456789ABCDEF") == std::string::npos;
}

} // namespace

CutResult<WalServers> WalServers::inspect(Databases& databases, const WalOptions& options) {
    if (const auto checked = databases.check(sql_point_obstacles); !checked) {
        return std::unexpected(checked.error());
    }
    const auto results = databases.query(sql_server);
    if (!results) {
        return std::unexpected(results.error());
    }
    WalServers all(databases);
    all.wait_ = std::chrono::seconds{options.wait_seconds};
    std::map<std::pair<std::string, std::string>, std::size_t> places;
    for (const auto& [participant, rows] : *results) {
        const auto& row = rows.at(0);
        const auto [place, is_new] = places.try_emplace({row.at(0), row.at(1)}, places.size());
        if (is_new) {
            all.servers_.push_back(
                {.mark = {.system = row.at(0)},
                 .keeper = row.at(2).empty() ? Keeper::archiver : Keeper::unknown,
                 .no_archiver = row.at(2),
                 .last_archived = row.at(3)});
        }
        all.servers_[place->second].mark.participants.push_back(participant);
    }
    for (const std::string& participant : options.unchecked) {
        const auto server = all.server_of(participant, "--unchecked");
        if (!server) {
            return std::unexpected(server.error());
        }
        (*server)->consenting.insert(participant);
        if ((*server)->consenting.size() == (*server)->mark.participants.size()) {
            (*server)->keeper = Keeper::accepted;
        }
    }
    for (const std::string& argument : options.slots) {
        if (const auto used = all.use_slot(argument); !used) {
            return std::unexpected(used.error());
        }
    }
    return all;
}

CutResult<WalServers::Server*> WalServers::server_of(const std::string& participant,
                                                     const char* option) {
    for (Server& server : servers_) {
        if (std::ranges::count(server.mark.participants, participant) > 0) {
            return &server;
        }
    }
    return std::unexpected(CutFailure{
        ExitCode::usage, fmt::format("{} names {}, which has no --database", option, participant)});
}

CutResult<> WalServers::use_slot(const std::string& argument) {
    const std::size_t end = argument.find('=');
    if (end == std::string::npos) {
        return std::unexpected(CutFailure{ExitCode::usage, "--slot must be PARTICIPANT=SLOT"});
    }
    const auto found = server_of(argument.substr(0, end), "--slot");
    if (!found) {
        return std::unexpected(found.error());
    }
    Server& server = **found;
    const std::string slot = argument.substr(end + 1);
    if (server.keeper == Keeper::slot && server.slot != slot) {
        return std::unexpected(database_failure(ExitCode::usage, server.session(),
                                                "its server has two slots", "Give one --slot"));
    }
    server.keeper = Keeper::slot;
    server.slot = slot;
    const auto row = ask(server, sql_slot, {slot, "0/0"});
    if (!row) {
        return std::unexpected(row.error());
    }
    if (row->at(0) == "0") {
        return std::unexpected(database_failure(ExitCode::refused, argument.substr(0, end),
                                                "its server has no physical slot " + slot,
                                                "Name the slot that pg_receivewal uses"));
    }
    return {};
}

CutResult<> WalServers::check_keepers() const {
    for (const Server& server : servers_) {
        for (const std::string& name : server.mark.participants) {
            if (server.keeper != Keeper::unknown || server.consenting.contains(name)) {
                continue;
            }
            return std::unexpected(database_failure(
                ExitCode::refused, name,
                server.no_archiver + ", so nothing shows that the point's WAL is kept",
                fmt::format("Archive the WAL, or add --slot {0}=SLOT for pg_receivewal. If a "
                            "provider keeps the WAL, add --unchecked {0}",
                            name)));
        }
    }
    return {};
}

CutResult<> WalServers::mark(const std::string& name) {
    const auto results = databases_->query_at(sessions(), sql_mark, {name});
    if (!results) {
        return std::unexpected(results.error());
    }
    for (Server& server : servers_) {
        const auto& row = results->at(server.session()).at(0);
        server.mark.lsn = row.at(0);
        server.mark.wal_file = row.at(1);
        const std::string timeline = row.at(1).substr(0, timeline_digits);
        std::from_chars(timeline.data(), timeline.data() + timeline.size(), server.mark.timeline,
                        16);
    }
    return {};
}

CutResult<> WalServers::secure() {
    if (const auto switched = databases_->query_at(sessions(), "SELECT pg_switch_wal()");
        !switched) {
        return std::unexpected(switched.error());
    }
    std::vector<Server*> awaited;
    for (Server& server : servers_) {
        if (server.keeper == Keeper::archiver || server.keeper == Keeper::slot) {
            awaited.push_back(&server);
        }
    }
    const auto deadline = std::chrono::steady_clock::now() + wait_;
    while (true) {
        const bool is_last = std::chrono::steady_clock::now() >= deadline;
        std::vector<std::string> causes;
        for (Server* server : std::exchange(awaited, {})) {
            const auto lag =
                server->keeper == Keeper::slot ? poll_slot(*server) : poll_archiver(*server);
            if (!lag) {
                return std::unexpected(lag.error());
            }
            if (lag->cause.empty()) {
                continue;
            }
            awaited.push_back(server);
            causes.push_back(describe(*server, *lag));
            if (lag->is_fault && !is_last && !std::exchange(server->was_reported, true)) {
                fmt::print(stderr, "concordat: still waiting: {}\n", causes.back());
            }
        }
        if (awaited.empty()) {
            return {};
        }
        if (is_last) {
            return std::unexpected(CutFailure{
                ExitCode::unhealthy, fmt::format("{}", fmt::join(causes, "\nconcordat: ")),
                "There is no restore point. See the server's log. If it is only slow, raise "
                "--wait"});
        }
        std::this_thread::sleep_for(std::chrono::milliseconds{100});
    }
}

CutResult<WalServers::Lag> WalServers::poll_archiver(Server& server) {
    const auto row = ask(server, sql_archiver);
    if (!row) {
        return std::unexpected(row.error());
    }
    const std::string& last = row->at(0);
    const std::string& wanted = server.mark.wal_file;
    if (is_wal_file(last) && last.starts_with(wanted.substr(0, timeline_digits)) &&
        last >= wanted) {
        return Lag{};
    }
    // Another kind of file may have followed the awaited one. An idle server would never tell.
    if (std::exchange(server.last_archived, last) != last && !is_wal_file(last)) {
        if (const auto switched = ask(server, sql_next_wal_file); !switched) {
            return std::unexpected(switched.error());
        }
    }
    if (row->at(2) == "t") {
        return Lag{"archive_command is empty", true};
    }
    if (!row->at(1).empty()) {
        return Lag{"the archiver fails at " + row->at(1), true};
    }
    return Lag{last.empty() ? "the archiver has finished no file"
                            : "the archiver has only reached " + last};
}

CutResult<WalServers::Lag> WalServers::poll_slot(const Server& server) {
    const auto row = ask(server, sql_slot, {server.slot, server.mark.lsn});
    if (!row) {
        return std::unexpected(row.error());
    }
    if (row->at(1) == "t") {
        return Lag{};
    }
    return row->at(2) == "t" ? Lag{fmt::format("the receiver of the slot {} lags", server.slot)}
                             : Lag{fmt::format("the slot {} has no receiver", server.slot), true};
}

CutResult<std::vector<std::string>> WalServers::ask(const Server& server, const char* sql,
                                                    const std::vector<std::string>& parameters) {
    const auto results = databases_->query_at({server.session()}, sql, parameters);
    if (!results) {
        return std::unexpected(results.error());
    }
    return results->at(server.session()).at(0);
}

std::vector<std::string> WalServers::sessions() const {
    std::vector<std::string> names(servers_.size());
    std::ranges::transform(servers_, names.begin(), &Server::session);
    return names;
}

std::string WalServers::describe(const Server& server, const Lag& lag) const {
    return wire::plain_text(fmt::format("the server {} of {} has not archived {}: {}",
                                        databases_->address(server.session()),
                                        fmt::join(server.mark.participants, ", "),
                                        server.mark.wal_file, lag.cause),
                            std::string::npos);
}

std::vector<log::PointMark> WalServers::marks() const {
    std::vector<log::PointMark> all(servers_.size());
    std::ranges::transform(servers_, all.begin(), &Server::mark);
    return all;
}

} // namespace concordat::cli
