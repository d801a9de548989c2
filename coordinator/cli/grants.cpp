#include "coordinator/cli/grants.hpp"

#include <fmt/format.h>
#include <strings.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <map>
#include <string_view>

namespace concordat::cli {
namespace {

using Purpose = Grant::Purpose;

struct TablePrivileges {
    Purpose purpose;
    std::string_view privileges;
    std::string_view tables; ///< only one for a relay, because MySQL takes no list
};

constexpr std::string_view read_and_write = "SELECT, INSERT, UPDATE, DELETE";
constexpr auto table_privileges = std::to_array<TablePrivileges>({
    {Purpose::service, read_and_write,
     "concordat_outcome, concordat_branch, concordat_alarm, concordat_use, concordat_result"},
    {Purpose::service, "SELECT, INSERT", "concordat_outbox, concordat_identity"},
    {Purpose::service, "SELECT, INSERT, DELETE", "concordat_inbox"},
    {Purpose::service, "SELECT, UPDATE", "concordat_inbox_retention"},
    {Purpose::service, "SELECT, INSERT, UPDATE", "concordat_inbox_position, concordat_fence"},
    {Purpose::service, read_and_write,
     "concordat_inbox_id, concordat_inbox_offsets, concordat_inbox_legacy, concordat_inbox_cursor, "
     "concordat_inbox_parked, concordat_inbox_retry, concordat_inbox_state"},
    {Purpose::service, "SELECT",
     "concordat_outbox_parked, concordat_outbox_dead, concordat_outbox_lease"},
    {Purpose::relay, "SELECT, INSERT, DELETE", "concordat_outbox"},
    {Purpose::relay, "SELECT, INSERT, UPDATE", "concordat_outbox_lease"},
    {Purpose::relay, read_and_write, "concordat_outbox_relay"},
    {Purpose::relay, read_and_write, "concordat_outbox_parked"},
    {Purpose::relay, "SELECT, INSERT, DELETE", "concordat_outbox_dead"},
    {Purpose::backup, "SELECT", "concordat_outcome, concordat_branch, concordat_identity"},
});

// PostgreSQL only warns about a GRANT from a role that has the privilege but may not pass it on.
constexpr const char* sql_require_owner = R"(DO $$ BEGIN
    IF NOT (SELECT pg_has_role(relowner, 'USAGE') FROM pg_class WHERE oid = 'concordat_outcome'::regclass) THEN
        RAISE insufficient_privilege USING MESSAGE =
            format('the role %I does not own Concordat''s tables. Connect as their owner', current_user);
    END IF;
END $$)";

// Roles usually have the schema and our functions through PUBLIC, and the functions for restore
// points need a superuser. So this grants only what is missing, and then checks the result.
constexpr const char* sql_grant_missing = R"(DO {tag} DECLARE
    grantee text := {role};
    home    oid := (SELECT relnamespace FROM pg_class WHERE oid = 'concordat_outcome'::regclass);
    missing text;
BEGIN
    FOR attempt IN 1..2 LOOP
        SELECT string_agg(format('GRANT %s TO %I', privilege, grantee), '; ') INTO missing
          FROM (SELECT 'USAGE ON SCHEMA ' || home::regnamespace
                 WHERE NOT has_schema_privilege(grantee, home, 'USAGE')
                UNION ALL
                SELECT 'EXECUTE ON FUNCTION ' || oid::regprocedure FROM pg_proc
                 WHERE {functions}
                   AND NOT has_function_privilege(grantee, oid, 'EXECUTE')) lacking (privilege);
        IF missing IS NULL THEN RETURN; END IF;
        BEGIN EXECUTE missing; EXCEPTION WHEN insufficient_privilege THEN EXIT; END;
    END LOOP;
    RAISE insufficient_privilege USING MESSAGE =
        format('the role %I may not grant all that %I needs. As a superuser, run in the database %I: %s',
               current_user, grantee, current_database(), missing);
END {tag})";
constexpr const char* sql_is_our_function =
    "pronamespace = home AND starts_with(proname, 'concordat_')";
constexpr const char* sql_is_backup_function =
    "oid IN ('pg_create_restore_point(text)'::regprocedure, 'pg_switch_wal()'::regprocedure)";

/// Encloses the text in the first character of `special`, and doubles each special character.
std::string enclosed(std::string_view text, std::string_view special) {
    std::string out(1, special.front());
    for (const char next : text) {
        out.append(special.contains(next) ? 2 : 1, next);
    }
    return out + special.front();
}

std::string grant_schema_and_functions(const Grant& grant) {
    std::string tag = "$grant$";
    while (grant.role.contains(tag)) {
        tag.insert(1, "_");
    }
    return fmt::format(sql_grant_missing, fmt::arg("tag", tag),
                       fmt::arg("role", "E" + enclosed(grant.role, "'\\")),
                       fmt::arg("functions", grant.purpose == Purpose::backup
                                                 ? sql_is_backup_function
                                                 : sql_is_our_function));
}

std::string mysql_account(std::string_view role) {
    const std::size_t at = role.rfind('@');
    return enclosed(role.substr(0, at), "`") +
           (at == std::string_view::npos ? "" : "@" + enclosed(role.substr(at + 1), "`"));
}

void add_table_grants(std::vector<std::string>& statements, Purpose purpose,
                      const std::string& grantee) {
    for (const TablePrivileges& row : table_privileges) {
        if (row.purpose == purpose) {
            statements.push_back(
                fmt::format("GRANT {} ON {} TO {}", row.privileges, row.tables, grantee));
        }
    }
}

std::expected<Grant, std::string> parse_grant(const std::string& argument, bool is_postgres) {
    const std::map<std::string, Purpose> purposes{
        {"service=", Purpose::service}, {"relay=", Purpose::relay}, {"backup=", Purpose::backup}};
    const auto found = purposes.find(argument.substr(0, argument.find('=') + 1));
    if (found == purposes.end()) {
        return std::unexpected("write service=ROLE, relay=ROLE or backup=ROLE");
    }
    const std::string role = argument.substr(found->first.size());
    const std::string user = is_postgres ? role : role.substr(0, role.rfind('@'));
    if (user.empty() ||
        std::ranges::any_of(role, [](unsigned char c) { return std::iscntrl(c); })) {
        return std::unexpected("the role's name is empty, or has a control character");
    }
    if (strcasecmp(user.c_str(), "public") == 0) { // it has this meaning even in quotes
        return std::unexpected("PUBLIC means every user of the server. Name one role");
    }
    if (found->second == Purpose::backup && !is_postgres) {
        return std::unexpected("restore points exist only on PostgreSQL. Leave this option out");
    }
    return Grant{found->second, role};
}

} // namespace

std::expected<std::vector<Grant>, std::string>
parse_grants(const std::vector<std::string>& arguments, bool is_postgres) {
    std::vector<Grant> grants;
    for (const std::string& argument : arguments) {
        const auto grant = parse_grant(argument, is_postgres);
        if (!grant) {
            return std::unexpected(fmt::format("--grant {}: {}", argument, grant.error()));
        }
        grants.push_back(*grant);
    }
    std::ranges::sort(grants, {}, &Grant::purpose);
    return grants;
}

std::vector<std::string> postgres_grants(const std::vector<Grant>& grants) {
    if (grants.empty()) {
        return {};
    }
    std::vector<std::string> statements{sql_require_owner};
    for (const Grant& grant : grants) {
        const std::string grantee = enclosed(grant.role, "\"");
        add_table_grants(statements, grant.purpose, grantee);
        if (grant.purpose == Purpose::relay) {
            statements.push_back("GRANT SELECT ON SEQUENCE concordat_outbox_id_seq TO " + grantee);
        }
    }
    for (const Grant& grant : grants) {
        statements.push_back(grant_schema_and_functions(grant));
    }
    return statements;
}

std::vector<std::string> mysql_grants(const std::vector<Grant>& grants, bool is_mariadb) {
    std::vector<std::string> statements;
    for (const Grant& grant : grants) {
        if (grant.purpose == Purpose::service) {
            // The whole database, because running services call a corrected procedure as soon as an
            // upgrade has added it.
            statements.push_back(fmt::format("GRANT {}, EXECUTE ON * TO {}", read_and_write,
                                             mysql_account(grant.role)));
        } else {
            add_table_grants(statements, grant.purpose, mysql_account(grant.role));
        }
    }
    for (const Grant& grant : grants) {
        if (grant.purpose == Purpose::service && !is_mariadb) {
            statements.push_back("GRANT XA_RECOVER_ADMIN ON *.* TO " + mysql_account(grant.role));
        }
    }
    return statements;
}

} // namespace concordat::cli
