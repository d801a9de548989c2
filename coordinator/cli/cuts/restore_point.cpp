#include "coordinator/cli/cuts/restore_point.hpp"

#include "coordinator/cli/cuts/owners.hpp"
#include "coordinator/cli/dated_backups.hpp"
#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/groups/listed_groups.hpp"
#include "coordinator/cli/json_members.hpp"
#include "coordinator/cli/written_file.hpp"
#include "coordinator/log/backup_file.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <map>
#include <ranges>
#include <set>

namespace concordat::cli {
namespace {

/// PostgreSQL allows 63 bytes, and the cut's id needs the rest.
constexpr std::size_t longest_point_name = 20;

CutFailure unwritable_state(const std::string& file) {
    return {ExitCode::refused, fmt::format("{} cannot be written: {}", file, std::strerror(errno)),
            "Choose another --state"};
}

CutResult<> check_state_file(const std::string& file) {
    std::error_code ignored;
    if (std::filesystem::exists(file, ignored) || file == "-") {
        return std::unexpected(
            CutFailure{ExitCode::usage, fmt::format("--state {} is not a new file", file),
                       "Each restore point needs its own state. Choose another name"});
    }
    if (::access(std::filesystem::absolute(file, ignored).parent_path().c_str(), W_OK) != 0) {
        return std::unexpected(unwritable_state(file));
    }
    return {};
}

/// Returns the participants that get no mark. A forgotten database would otherwise show only on the
/// day of the restore.
CutResult<std::vector<std::string>> check_coverage(const RegisteredParticipants& registered,
                                                   const DatabaseIdentities& identities,
                                                   const RestorePointOptions& point) {
    std::vector<std::string> without;
    std::vector<std::string> missing;
    for (const auto& [name, participant] : registered) {
        if (!identities.contains(name)) {
            (std::ranges::count(point.without, name) > 0 ? without : missing).push_back(name);
        }
    }
    if (!missing.empty()) {
        return std::unexpected(
            CutFailure{ExitCode::refused,
                       fmt::format("no --database is given for {}", fmt::join(missing, ", ")),
                       "Add it, or accept with --without NAME that this participant cannot be "
                       "restored to the point"});
    }
    return without;
}

/// Checks that the databases are those of the group's participants, and that their WAL is kept.
/// Returns the participants that get no mark.
CutResult<std::vector<std::string>> check_scope(Session& session, Databases& databases,
                                                const WalServers& servers,
                                                const RestorePointOptions& point) {
    const auto registered = list_registered(session);
    if (!registered) {
        return std::unexpected(registered.error());
    }
    const auto identities = read_identities(databases);
    if (!identities) {
        return std::unexpected(identities.error());
    }
    if (const auto known = check_ids(*registered, *identities); !known) {
        return std::unexpected(known.error());
    }
    if (const auto whole = check_losses(session, *registered, *identities); !whole) {
        return std::unexpected(whole.error());
    }
    auto without = check_coverage(*registered, *identities, point);
    if (!without) {
        return std::unexpected(without.error());
    }
    auto checked = check_owners(databases, *registered, *identities, point.wal.unchecked);
    if (checked) {
        checked = servers.check_keepers();
    }
    if (!checked) {
        return std::unexpected(checked.error());
    }
    return without;
}

/// The leader's URL comes last, because it may be reachable only from the other nodes.
std::vector<std::string> state_sources(Session& session) {
    std::vector<std::string> servers = session.settings().servers;
    if (const auto cluster = ask_for_cluster(session)) {
        for (const Json& node : items(parse(cluster->body).value_or(Json::object()), "nodes")) {
            if (cell(node, "is_leader") == "true" && !cell(node, "api_url").empty()) {
                servers.push_back(cell(node, "api_url"));
            }
        }
    }
    return servers;
}

/// Only the leader has the state of a cut, and the other nodes do not forward the request.
CutResult<std::string> fetch_cut_state(Session& session, std::string_view cut) {
    const ApiRequest request{.target = "/v1/cuts/" + transport::percent_encode(cut) + "/state"};
    std::string cause;
    for (const std::string& server : state_sources(session)) {
        auto answer = session.ask(server, request);
        if (!answer || answer->status != 200) {
            cause = answer ? describe_problem(*answer) : answer.error();
        } else if (const auto facts = log::check_backup(answer->body); !facts) {
            cause = facts.error();
        } else {
            return std::move(answer->body);
        }
    }
    return std::unexpected(
        CutFailure{.code = ExitCode::unhealthy,
                   .cause = "the state of the snapshot cannot be fetched: " + cause,
                   .remedy = "Only the leader has it. Name every node with --server",
                   .is_transient = true});
}

/// By their files.
using CutStates = std::map<std::string, std::string>;

/// The id of a cut of several groups has a part for each.
CutResult<CutStates> fetch_cut_states(Session& session, const Cut& cut, const std::string& file) {
    std::vector<std::string_view> parts;
    for (const auto part : std::views::split(cut.id, '.')) {
        parts.emplace_back(part);
    }
    const auto view = parts.size() > 1 ? read_groups(session) : GroupsView{};
    if (parts.size() > 1 && (!view || view->groups.size() < parts.size())) {
        return std::unexpected(CutFailure{ExitCode::unhealthy,
                                          "the shards of the snapshot are not known",
                                          "See concordat group list", true});
    }
    CutStates states;
    for (std::size_t group = 0; group < parts.size(); ++group) {
        Session own(parts.size() > 1 ? settings_for(session.settings(), view->groups[group])
                                     : session.settings());
        auto state = fetch_cut_state(own, parts[group]);
        if (!state) {
            return std::unexpected(state.error());
        }
        states[group == 0 ? file : file + "." + view->groups[group].name] = std::move(*state);
    }
    return states;
}

CutResult<> store_point(const std::string& file, const std::string& state) {
    if (auto checked = check_state_file(file); !checked) { // again, after the wait for the archives
        return checked;
    }
    constexpr mode_t owner_only = 0600; // the state holds what services have sent
    if (!write_whole_file(file, state, owner_only)) {
        CutFailure failure = unwritable_state(file);
        ::unlink(file.c_str()); // it has its name if only the sync of its folder has failed
        return std::unexpected(std::move(failure));
    }
    return {};
}

/// The first group's file comes last, so it exists only if all others do.
CutResult<> store_points(CutStates& states, const log::RestorePoint& point) {
    for (auto next = states.rbegin(); next != states.rend(); ++next) {
        auto stored = store_point(next->first, log::with_point(std::move(next->second), point));
        if (!stored) {
            std::for_each(states.rbegin(), next,
                          [](const auto& state) { ::unlink(state.first.c_str()); });
            return stored;
        }
    }
    return {};
}

/// Recovery stops at the first mark of a name, and broken cuts leave marks behind. The first
/// group's part of the id never repeats.
std::string full_point_name(const RestorePointOptions& point, const Cut& cut) {
    return point.name + "-" + cut.id.substr(0, cut.id.find('.'));
}

/// Both are points of one group with this NAME. The number of dashes tells `hourly` from
/// `hourly-2`.
bool is_same_series(const log::BackupFacts& old, const log::BackupFacts& added,
                    const std::string& name) {
    return old.point && added.point && old.group == added.group &&
           old.point->name.starts_with(name + "-") &&
           std::ranges::count(old.point->name, '-') == std::ranges::count(added.point->name, '-');
}

/// A file's name does not prove that this command has written it, so its content decides.
CutResult<> prune_points(const RestorePointOptions& point, const CutStates& states) {
    const std::string& file = states.begin()->first;
    const auto added = log::check_backup_file(file);
    const auto files_of = [&](const std::filesystem::path& first) -> BackupPaths {
        const auto old = log::check_backup_file(first);
        if (!old || !is_same_series(*old, *added, point.name)) {
            return {};
        }
        BackupPaths files{first};
        for (const std::string& other : states | std::views::keys | std::views::drop(1)) {
            const std::string shard = first.string() + other.substr(file.size());
            if (log::check_point(shard, old->point->name)) {
                files.emplace_back(shard);
            }
        }
        return files;
    };
    if (!added || !prune_dated_sets(point.state_file, point.keep, file, files_of)) {
        return std::unexpected(
            CutFailure{ExitCode::refused,
                       added ? "the new point is complete, but old ones remain" : added.error(),
                       "Check the folder of --state"});
    }
    return {};
}

std::string utc_text(std::time_t time) {
    std::tm parts{};
    ::gmtime_r(&time, &parts);
    return fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", parts);
}

Json databases_of(const log::RestorePoint& point) {
    Json databases = Json::array();
    for (const log::PointMark& mark : point.marks) {
        databases.push_back({{"participants", mark.participants},
                             {"system", mark.system},
                             {"timeline", mark.timeline},
                             {"lsn", mark.lsn}});
    }
    return databases;
}

/// The point is usable without this record.
void record_point(Session& session, const log::RestorePoint& point) {
    const Json body{
        {"name", point.name}, {"databases", databases_of(point)}, {"without", point.without}};
    const auto answer =
        ask_any(session, {.method = "PUT", .target = "/v1/restore-point", .body = body.dump()});
    if (!answer) {
        fmt::print(
            stderr,
            "concordat: note: the point is complete, but the cluster has not recorded it: {}\n",
            answer.error());
    }
}

void print_point(const log::RestorePoint& point, const Cut& cut, const CutStates& states,
                 const std::set<std::string>& unchecked, bool json) {
    Json document{
        {"restore_point", point.name}, {"at", point.time},      {"state", states.begin()->first},
        {"held_ms", cut.held_ms},      {"sagas", cut.sagas},    {"databases", databases_of(point)},
        {"without", point.without},    {"unchecked", unchecked}};
    for (const log::PointMark& mark : point.marks) {
        for (const std::string& participant : mark.participants) {
            document["wal_files"][participant] = mark.wal_file;
        }
    }
    for (const std::string& file : states | std::views::keys | std::views::drop(1)) {
        document["other_states"].push_back(file);
        fmt::print(stderr, "concordat: {} has the state of shard {}\n", file,
                   file.substr(file.rfind('.') + 1));
    }
    for (const std::string& line : log::describe(point)) {
        fmt::print(stderr, "concordat: {}\n", line);
    }
    fmt::print("{}\n",
               json ? document.dump(-1, ' ', false, Json::error_handler_t::replace) : point.name);
}

} // namespace

std::string check_point_name(const std::string& name) {
    const bool is_plain = std::ranges::all_of(name, [](unsigned char letter) {
        return std::isalnum(letter) != 0 || letter == '.' || letter == '_' || letter == '-';
    });
    return is_plain && !name.empty() && name.size() <= longest_point_name
               ? ""
               : fmt::format("needs 1 to {} characters of A-Z, a-z, 0-9, ., _ and -",
                             longest_point_name);
}

CutResult<> create_restore_point(Session& session, Databases& databases, CutOptions options,
                                 const RestorePointOptions& point) {
    if (std::error_code ignored;
        point.keep > 0 &&
        (point.state_file == "-" || std::filesystem::is_directory(point.state_file, ignored))) {
        return std::unexpected(
            CutFailure{ExitCode::usage, "--keep needs a plain file", "Choose another --state"});
    }
    const std::string file =
        point.keep > 0 ? dated_name(point.state_file).string() : point.state_file;
    if (auto checked = check_state_file(file); !checked) {
        return checked;
    }
    auto servers = WalServers::inspect(databases, point.wal);
    if (!servers) {
        return std::unexpected(servers.error());
    }
    CutResult<std::vector<std::string>> without;
    const auto check = [&] {
        without = check_scope(session, databases, *servers, point);
        return without ? CutResult<>{} : std::unexpected(without.error());
    };
    if (auto checked = with_attempts(options.attempts, check); !checked) {
        return checked;
    }
    std::time_t marked_at = 0;
    const auto mark = [&](const Cut& open) {
        marked_at = std::time(nullptr);
        return servers->mark(full_point_name(point, open));
    };
    CutStates states;
    const auto fetch = [&](const Cut& confirmed) -> CutResult<> {
        auto fetched = fetch_cut_states(session, confirmed, file);
        if (!fetched) {
            return std::unexpected(fetched.error());
        }
        states = std::move(*fetched);
        return {};
    };
    options.save = true;
    const auto cut = take_cut(session, options, {.during = mark, .after = fetch});
    if (!cut) {
        return std::unexpected(cut.error());
    }
    if (auto secured = servers->secure(); !secured) {
        return secured;
    }
    const log::RestorePoint made{.name = full_point_name(point, *cut),
                                 .time = utc_text(marked_at),
                                 .marks = servers->marks(),
                                 .without = *without};
    if (auto stored = store_points(states, made); !stored) {
        return stored;
    }
    record_point(session, made);
    print_point(made, *cut, states, {point.wal.unchecked.begin(), point.wal.unchecked.end()},
                session.settings().json);
    if (point.keep == 0) {
        return {};
    }
    fmt::print(stderr, "concordat: {} has the state\n", file);
    return prune_points(point, states);
}

} // namespace concordat::cli
