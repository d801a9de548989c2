#include "participant-sdk/src/mysql/migrations.hpp"

#include <concordat/mysql.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace concordat {
namespace {

constexpr std::string_view breakpoint = "-- statement-breakpoint\n\n";

std::string heading_of(const mysql::Migration& migration) {
    return fmt::format("-- {:06}_{}\n\n", migration.version, migration.name);
}

} // namespace

std::vector<std::string_view> mysql::statements_of(const Migration& migration) {
    std::vector<std::string_view> statements;
    for (std::string_view rest = migration.sql; !rest.empty();) {
        const std::string_view text = rest.substr(0, rest.find(breakpoint));
        statements.push_back(text.substr(0, text.rfind(';')));
        rest.remove_prefix(std::min(rest.size(), text.size() + breakpoint.size()));
    }
    return statements;
}

std::string mysql_participant_schema(int after) {
    std::string sql;
    for (const mysql::Migration& migration : mysql::migrations()) {
        const bool is_used = std::cmp_less_equal(migration.version, mysql::branch_migrations) ||
                             migration.name == mysql::identity_migration;
        if (is_used && migration.version > after) {
            sql += fmt::format("{}{}\n", heading_of(migration), migration.sql);
        }
    }
    return sql;
}

std::string full_mysql_schema(int after) {
    std::string sql;
    for (const mysql::Migration& migration : mysql::migrations()) {
        if (migration.version <= after) {
            continue;
        }
        sql += heading_of(migration);
        for (const std::string_view statement : mysql::statements_of(migration)) {
            sql += statement.contains("CREATE PROCEDURE")
                       ? fmt::format("DELIMITER //\n{} //\nDELIMITER ;\n\n", statement)
                       : fmt::format("{};\n\n", statement);
        }
    }
    return sql;
}

std::string repeatable_mysql_schema() {
    return std::string(mysql::participant_mysql_sql());
}

} // namespace concordat
