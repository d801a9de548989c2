#include "coordinator/cli/cuts/owners.hpp"

#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/json_members.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/characters.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace concordat::cli {
namespace {

// Only tables count: a view of that name would run its owner's code under the caller's role.
constexpr const char* sql_own_tables = R"(
SELECT quote_ident(nspname), relname,
       has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') AND NOT row_security_active(c.oid),
       CASE WHEN NOT has_schema_privilege(n.oid, 'USAGE')
            THEN format('GRANT USAGE ON SCHEMA %I TO %I; ', nspname, current_user) ELSE '' END
       || format('GRANT SELECT ON %I.%I TO %I', nspname, relname, current_user)
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
 WHERE relname IN ('concordat_identity', 'concordat_outcome', 'concordat_branch')
   AND relkind IN ('r', 'p') AND relpersistence <> 't')";

// A committed branch names its peers, and each of them has left a row in its own database. The row
// of an old transaction may have been deleted, so only a recent one proves an absence. The sample
// bounds the cost.
constexpr const char* sql_named_peers = R"(
SELECT peer ->> 'participant', string_agg(xid || ':' || (peer ->> 'branch'), ' '),
       bool_or(created_at > now() - interval '1 hour')
  FROM (SELECT * FROM {0}.concordat_branch ORDER BY xid DESC LIMIT 1000) sample
  JOIN {0}.concordat_outcome USING (xid, branch), jsonb_path_query(context::jsonb, '$.participants[*]') peer
 WHERE outcome = 'committed' GROUP BY 1)";

constexpr const char* sql_any_branch = R"(
SELECT 1 FROM unnest(string_to_array($1, ' ')) named
 WHERE EXISTS (SELECT FROM {0}.concordat_branch WHERE context IS NOT NULL
                  AND xid = split_part(named, ':', 1) AND branch::text = split_part(named, ':', 2))
    OR EXISTS (SELECT FROM {0}.concordat_outcome WHERE outcome <> 'aborted'
                  AND xid = split_part(named, ':', 1) AND branch::text = split_part(named, ':', 2))
 LIMIT 1)";

/// The branches of one participant that its peers have named.
struct NamedBranches {
    std::string list; ///< XID:BRANCH, with spaces between
    bool has_recent = false;
};
using NamedBranchesByOwner = std::map<std::string, NamedBranches>;

constexpr const char* name_own_database = "Give the URL of the database that its service uses";

CutResult<DatabaseIdentity> read_identity(Databases& databases, const std::string& participant,
                                          const Databases::Rows& tables) {
    DatabaseIdentity identity;
    std::map<std::string, int> branch_tables;
    std::string sql;
    for (const auto& row : tables) {
        const std::string& schema = row.at(0);
        const bool is_readable = row.at(2) == "t";
        if (row.at(1) != "concordat_identity") {
            identity.shows_branches = identity.shows_branches && is_readable;
            if (++branch_tables[schema] == 2) {
                identity.schemas.push_back(schema);
            }
            continue;
        }
        identity.has_id_table = true;
        if (is_readable) {
            sql += fmt::format("SELECT id FROM {}.concordat_identity;", schema);
        } else {
            identity.grant = wire::plain_text(row.at(3), std::string::npos);
        }
    }
    const auto ids = databases.query_at({participant}, sql.c_str());
    if (!ids) {
        return std::unexpected(ids.error());
    }
    for (const auto& row : ids->at(participant)) {
        identity.ids.insert(wire::plain_text(row.at(0), std::string::npos));
    }
    return identity;
}

CutFailure foreign_database(const std::string& participant, const DatabaseIdentity& identity,
                            const RegisteredParticipants& registered) {
    std::vector<std::string> owners;
    for (const auto& [name, other] : registered) {
        if (identity.ids.contains(other.database)) {
            owners.push_back(name);
        }
    }
    const std::string found =
        !owners.empty()        ? fmt::format("it belongs to {}", fmt::join(owners, ", "))
        : identity.ids.empty() ? std::string("its concordat_identity is empty")
                               : fmt::format("it has the id {}", fmt::join(identity.ids, ", "));
    return database_failure(ExitCode::refused, participant,
                            fmt::format("{}, and {} is registered with the database {}", found,
                                        participant, registered.at(participant).database),
                            name_own_database);
}

bool shows_its_branches(const DatabaseIdentity& identity) {
    return identity.schemas.size() == 1 && identity.shows_branches;
}

CutResult<NamedBranchesByOwner> read_named_branches(Databases& databases,
                                                    const DatabaseIdentities& identities) {
    NamedBranchesByOwner all;
    for (const auto& [participant, identity] : identities) {
        if (!shows_its_branches(identity)) {
            continue;
        }
        const std::string sql =
            fmt::format(fmt::runtime(sql_named_peers), identity.schemas.front());
        const auto results = databases.query_at({participant}, sql.c_str());
        if (!results) {
            return std::unexpected(results.error());
        }
        for (const auto& row : results->at(participant)) {
            NamedBranches& named = all[row.at(0)];
            named.list += row.at(1) + " ";
            named.has_recent = named.has_recent || row.at(2) == "t";
        }
    }
    return all;
}

/// True if the database has a branch of the participant, and false if nothing shows.
CutResult<bool> has_own_branch(Databases& databases, const std::string& participant,
                               const DatabaseIdentity& identity, const NamedBranches& named) {
    if (identity.schemas.empty()) {
        return std::unexpected(
            database_failure(ExitCode::refused, participant, "it has no tables of Concordat",
                             fmt::format("{}. If that needs none, add --unchecked {}",
                                         name_own_database, participant)));
    }
    if (!shows_its_branches(identity)) {
        return false;
    }
    const std::string sql = fmt::format(fmt::runtime(sql_any_branch), identity.schemas.front());
    const auto results = databases.query_at({participant}, sql.c_str(), {named.list});
    if (!results) {
        return std::unexpected(results.error());
    }
    const bool has_one = !results->at(participant).empty();
    if (!has_one && named.has_recent) {
        return std::unexpected(database_failure(
            ExitCode::refused, participant,
            fmt::format("recent transactions show that {} works in another database", participant),
            name_own_database));
    }
    return has_one;
}

CutFailure unknown_owner(const std::string& name, const RegisteredParticipant& participant,
                         const DatabaseIdentity& identity) {
    std::string remedy = "Compare the URL with the service's, and add --unchecked " + name;
    if (!participant.database.empty() && !identity.grant.empty()) {
        remedy = "As the owner, run: " + identity.grant;
    }
    return database_failure(ExitCode::refused, name,
                            "no id shows that it belongs to this participant", std::move(remedy));
}

/// Accepts only a document that has `member`. A role without the right gets ExitCode::refused.
CutResult<Json> read_document(Session& session, const std::string& target, const char* member) {
    CutFailure failure{ExitCode::unreachable, "no server", "Check --server"};
    for (const std::string& server : session.settings().servers) {
        const auto answer = session.ask(server, {.target = target});
        if (!answer) {
            if (failure.code == ExitCode::unreachable) {
                failure.cause = transport::without_user(server) + ": " + answer.error();
            }
            continue;
        }
        Json document = parse(answer->body).value_or(Json::object());
        if (answer->status == 200 && document.contains(member)) {
            return document;
        }
        const bool is_forbidden = answer->status == 401 || answer->status == 403;
        failure = {.code = is_forbidden ? ExitCode::refused : ExitCode::unhealthy,
                   .cause = describe_problem(*answer),
                   .remedy = "Check the caller's role, and the cluster's status",
                   .is_transient = answer->status >= 500 || answer->status == 429};
        if (answer->status < 500) {
            break;
        }
    }
    return std::unexpected(std::move(failure));
}

} // namespace

CutResult<RegisteredParticipants> list_registered(Session& session) {
    auto list = read_document(session, "/v1/participants", "participants");
    if (!list) {
        list.error().cause.insert(0, "the participants cannot be listed: ");
        return std::unexpected(std::move(list.error()));
    }
    RegisteredParticipants registered;
    for (const Json& item : items(*list, "participants")) {
        registered[cell(item, "name")] = {cell(item, "database"), item.contains("plain")};
    }
    return registered;
}

CutResult<DatabaseIdentities> read_identities(Databases& databases) {
    const auto tables = databases.query(sql_own_tables);
    if (!tables) {
        return std::unexpected(tables.error());
    }
    DatabaseIdentities identities;
    for (const auto& [participant, rows] : *tables) {
        auto identity = read_identity(databases, participant, rows);
        if (!identity) {
            return std::unexpected(identity.error());
        }
        identities.emplace(participant, std::move(*identity));
    }
    return identities;
}

CutResult<> check_ids(const RegisteredParticipants& registered,
                      const DatabaseIdentities& identities) {
    for (const auto& [name, identity] : identities) {
        const auto found = registered.find(name);
        if (found == registered.end()) {
            return std::unexpected(
                CutFailure{ExitCode::not_found, "no participant is named " + name,
                           "Each --database needs a name from concordat participant list"});
        }
        const std::string& id = found->second.database;
        if (!id.empty() && identity.has_id_table && identity.grant.empty() &&
            !identity.ids.contains(id)) {
            return std::unexpected(foreign_database(name, identity, registered));
        }
    }
    return {};
}

CutResult<> check_losses(Session& session, const RegisteredParticipants& registered,
                         const DatabaseIdentities& identities) {
    for (const auto& [name, participant] : registered) {
        const auto has_its_id = [&participant](const auto& named) {
            return named.second.ids.contains(participant.database);
        };
        if (!identities.contains(name) && std::ranges::none_of(identities, has_its_id)) {
            continue;
        }
        // This route adds up all shards, unlike a participant's health.
        auto recheck =
            read_document(session, "/v1/participants/" + name + "/recheck", "lost_count");
        if (!recheck && recheck.error().code != ExitCode::refused) {
            recheck.error().cause.insert(0, "lost commits cannot be ruled out: ");
            return std::unexpected(std::move(recheck.error()));
        }
        if (recheck && number_in(*recheck, "lost_count") > 0) {
            return std::unexpected(database_failure(
                ExitCode::refused, name, "it has lost commits that the other databases have",
                fmt::format(
                    "Repair them first (docs/operating/restore.md). To accept the loss, run: "
                    "concordat participant recheck {} --clear --yes --reason TEXT",
                    name)));
        }
    }
    return {};
}

CutResult<> check_owners(Databases& databases, const RegisteredParticipants& registered,
                         const DatabaseIdentities& identities,
                         const std::vector<std::string>& exempt) {
    std::vector<std::string> doubtful;
    for (const auto& [name, identity] : identities) {
        const std::string& id = registered.at(name).database;
        // A service with an id has Concordat's tables, so nothing excuses their absence.
        const bool lacks_tables = !id.empty() && identity.schemas.empty();
        if (!identity.ids.contains(id) && (lacks_tables || std::ranges::count(exempt, name) == 0)) {
            doubtful.push_back(name);
        }
    }
    auto named =
        doubtful.empty() ? NamedBranchesByOwner{} : read_named_branches(databases, identities);
    if (!named) {
        return std::unexpected(named.error());
    }
    CutResult<> verdict; // a database that is evidently wrong is reported first
    for (const std::string& name : doubtful) {
        const RegisteredParticipant& participant = registered.at(name);
        const DatabaseIdentity& identity = identities.at(name);
        const auto is_own = participant.is_plain
                                ? false
                                : has_own_branch(databases, name, identity, (*named)[name]);
        if (!is_own) {
            return std::unexpected(is_own.error());
        }
        if (!*is_own && verdict) {
            verdict = std::unexpected(unknown_owner(name, participant, identity));
        }
    }
    return verdict;
}

} // namespace concordat::cli
