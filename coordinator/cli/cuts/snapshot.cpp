#include "coordinator/cli/cuts/snapshot.hpp"

#include "coordinator/cli/child_command.hpp"
#include "coordinator/cli/cuts/owners.hpp"
#include "coordinator/cli/cuts/sagas_file.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <cstdio>
#include <map>
#include <set>
#include <utility>

namespace concordat::cli {
namespace {

constexpr const char* sql_snapshot_obstacles = R"(
WITH needed (name) AS (VALUES ('concordat_outcome'), ('concordat_branch'))
SELECT 'it has no table ' || name,
       'Name the participant''s own database, with its schema in the role''s search_path'
  FROM needed WHERE to_regclass(name) IS NULL
UNION ALL
SELECT 'the role may not read ' || name,
       format('As the owner, run: GRANT SELECT ON concordat_outcome, concordat_branch TO %I', current_user)
  FROM needed WHERE NOT has_table_privilege(to_regclass(name), 'SELECT')
UNION ALL
SELECT 'row security may hide rows of ' || name, 'Connect as its owner, or as a role with BYPASSRLS'
  FROM needed WHERE row_security_active(to_regclass(name)::oid))";

// A gid is PREFIX:XID:BRANCH. Services choose their prefix.
constexpr const char* sql_prepared_branches = R"(
SELECT reverse(split_part(reverse(gid), ':', 2)), reverse(split_part(reverse(gid), ':', 1))
  FROM pg_prepared_xacts WHERE database = current_database() AND gid ~ ':[A-Za-z0-9._-]+:[0-9]+$'
UNION ALL
SELECT xid, branch::text FROM concordat_branch WHERE reserved)";

// The session idles while the command runs. PostgreSQL 17 added transaction_timeout.
constexpr const char* sql_export_snapshot = R"(
BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
SET LOCAL idle_in_transaction_session_timeout = 0;
SELECT pg_export_snapshot();
SELECT set_config('transaction_timeout', '0', true)
 WHERE current_setting('transaction_timeout', true) IS NOT NULL;
SAVEPOINT exported)";

constexpr const char* sql_committed_branches = R"(
SELECT xid, branch FROM concordat_outcome
 WHERE xid = ANY (string_to_array($1, ' ')) AND outcome = 'committed')";

using BranchesByXid = std::map<std::string, std::set<std::string>>;

BranchesByXid branches_by_xid(const Databases::Results& results) {
    BranchesByXid branches;
    for (const auto& [participant, rows] : results) {
        for (const auto& row : rows) {
            branches[row.at(0)].insert(row.at(1));
        }
    }
    return branches;
}

/// A restored group cannot hold transactions that it does not know: their participants learn the
/// outcome from each other. Their branches were prepared before the snapshots, so take() lists the
/// prepared branches first, and verify() looks for them in the snapshots.
class Snapshots {
public:
    explicit Snapshots(Databases& databases) : databases_(databases) {}

    CutResult<> take() {
        if (!exported_.empty()) {
            if (auto discarded = databases_.check("ROLLBACK"); !discarded) {
                return discarded;
            }
        }
        const auto prepared = databases_.query(sql_prepared_branches);
        if (!prepared) {
            return std::unexpected(prepared.error());
        }
        auto exported = databases_.query(sql_export_snapshot);
        if (!exported) {
            return std::unexpected(exported.error());
        }
        prepared_ = branches_by_xid(*prepared);
        exported_ = std::move(*exported);
        return {};
    }

    CutResult<> verify(const Cut& cut) {
        std::string xids;
        for (const auto& [xid, branches] : prepared_) {
            xids += cut.sagas.contains(xid) ? "" : xid + " ";
        }
        const auto committed = databases_.query(sql_committed_branches, {xids});
        if (!committed) {
            return std::unexpected(committed.error());
        }
        for (const auto& [xid, branches] : branches_by_xid(*committed)) {
            if (!std::ranges::includes(branches, prepared_[xid])) {
                return std::unexpected(
                    CutFailure{.code = ExitCode::conflict,
                               .cause = fmt::format("{} is committed in only some snapshots", xid),
                               .remedy = "Start all its participants, so that they finish it. "
                                         "Check that --server names their cluster",
                               .is_transient = true});
            }
        }
        // Releases the lock on concordat_outcome, which would block migrations.
        return databases_.check("ROLLBACK TO exported");
    }

    /// CONCORDAT_SNAPSHOT_ORDERS=00000003-0000001B-1 and so on.
    [[nodiscard]] std::vector<std::string> variables() const {
        std::vector<std::string> all;
        for (const auto& [participant, rows] : exported_) {
            std::string name = participant;
            std::ranges::transform(name, name.begin(), [](unsigned char letter) {
                return letter == '-' ? '_' : static_cast<char>(std::toupper(letter));
            });
            all.push_back(fmt::format("CONCORDAT_SNAPSHOT_{}={}", name, rows.at(0).at(0)));
        }
        return all;
    }

private:
    Databases& databases_;
    BranchesByXid prepared_;
    Databases::Results exported_;
};

/// Chooses the participants of the cut: all but those whose ids show that they use other databases.
class CutScope {
public:
    /// Sets `options.participants`, now and in verify().
    CutScope(Session& session, CutOptions& options) : session_(session), options_(options) {}

    CutResult<> choose(Databases& databases) {
        const auto registered = list_registered(session_);
        if (!registered) {
            return registered.error().code == ExitCode::refused
                       ? choose_without_registry(databases)
                       : std::unexpected(registered.error());
        }
        const auto identities = read_identities(databases);
        if (!identities) {
            return std::unexpected(identities.error());
        }
        if (auto checked = check_ids(*registered, *identities); !checked) {
            return checked;
        }
        if (auto checked = check_losses(session_, *registered, *identities); !checked) {
            return checked;
        }
        std::set<std::string> ids;
        for (const auto& [name, identity] : *identities) {
            if (!identity.shows_all_ids()) {
                why_all_ = fmt::format("the database of {} shows no id", name);
                why_all_ += identity.grant.empty() ? "" : " without " + identity.grant;
                return {};
            }
            ids.insert(identity.ids.begin(), identity.ids.end());
        }
        for (const auto& [name, participant] : *registered) {
            if (!participant.database.empty() && !ids.contains(participant.database)) {
                elsewhere_.emplace(name, participant.database);
            }
        }
        if (!elsewhere_.empty()) {
            options_.participants = names_to_cut(*registered);
        }
        return {};
    }

    /// After the cut: a service may have registered or moved since the choice.
    CutResult<> verify() {
        if (options_.participants.empty()) {
            return {};
        }
        const auto registered = list_registered(session_);
        if (!registered) {
            CutFailure failure = registered.error();
            failure.is_transient = true;
            return std::unexpected(std::move(failure));
        }
        const auto before = std::exchange(options_.participants, names_to_cut(*registered));
        if (!std::ranges::includes(before, options_.participants)) {
            return std::unexpected(
                CutFailure{.code = ExitCode::conflict,
                           .cause = "a participant has registered during the snapshot",
                           .remedy = "Raise --attempts",
                           .is_transient = true});
        }
        return {};
    }

    /// A failure may name a participant that the caller has not named.
    [[nodiscard]] CutFailure explained(CutFailure failure) const {
        if (failure.is_transient && !why_all_.empty()) {
            failure.remedy += ". The snapshot covers all participants, because " + why_all_;
        }
        return failure;
    }

private:
    /// A cut of all participants takes no names, so an empty cut checks them first.
    CutResult<> choose_without_registry(const Databases& databases) {
        CutOptions named = options_;
        named.participants = databases.participants();
        const auto nothing = [](const Cut&) { return CutResult<>{}; };
        if (const auto cut = take_cut(session_, named, {nothing, nothing}); !cut) {
            CutFailure failure = cut.error();
            failure.is_transient = false; // it has had its attempts
            return std::unexpected(std::move(failure));
        }
        why_all_ = "they could not be listed, which needs the role viewer";
        return {};
    }

    [[nodiscard]] std::vector<std::string>
    names_to_cut(const RegisteredParticipants& registered) const {
        std::vector<std::string> names;
        for (const auto& [name, participant] : registered) {
            if (!elsewhere_.contains({name, participant.database})) {
                names.push_back(name);
            }
        }
        return names;
    }

    Session& session_;
    CutOptions& options_;
    std::set<std::pair<std::string, std::string>> elsewhere_; ///< names with their ids
    std::string why_all_;
};

CutResult<int> run_in_cut(const Cut& cut, const std::vector<std::string>& command,
                          std::vector<std::string> variables) {
    SagasFile file;
    const auto path = file.write(cut.sagas);
    if (!path) {
        return std::unexpected(path.error());
    }
    variables.push_back("CONCORDAT_CUT=" + cut.id);
    variables.push_back("CONCORDAT_CUT_SAGAS_FILE=" + *path);
    return run_child(command, std::move(variables));
}

} // namespace

CutResult<int> run_with_snapshots(Session& session, Databases& databases, CutOptions options,
                                  const SnapshotOptions& snapshot) {
    if (const auto checked = databases.check(sql_snapshot_obstacles); !checked) {
        return std::unexpected(checked.error());
    }
    // A new session loads its catalog caches with the first query. Commits must not wait for that.
    if (const auto warmed = databases.query(sql_prepared_branches); !warmed) {
        return std::unexpected(warmed.error());
    }
    CutScope scope(session, options);
    const auto choose = [&] { return scope.choose(databases); };
    if (const auto chosen = with_attempts(options.attempts, choose); !chosen) {
        return std::unexpected(chosen.error());
    }
    Snapshots snapshots(databases);
    const auto verify = [&](const Cut& confirmed) -> CutResult<> {
        if (!snapshot.accepts_sagas && !confirmed.sagas.empty()) {
            return std::unexpected(CutFailure{
                .code = ExitCode::conflict,
                .cause =
                    fmt::format("the saga {} is unfinished, and may be half done in the snapshots",
                                *confirmed.sagas.begin()),
                .remedy =
                    "Raise --attempts. Or add --with-sagas, and let the command allow for the "
                    "sagas in $CONCORDAT_CUT_SAGAS_FILE",
                .is_transient = true});
        }
        const auto covered = scope.verify();
        return covered ? snapshots.verify(confirmed) : covered;
    };
    const auto cut =
        take_cut(session, options,
                 {.during = [&](const Cut&) { return snapshots.take(); }, .after = verify});
    if (!cut) {
        return std::unexpected(scope.explained(cut.error()));
    }
    return run_in_cut(*cut, snapshot.command, snapshots.variables());
}

} // namespace concordat::cli
