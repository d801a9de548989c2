#include "participant-sdk/base/wire/log_lines.hpp"
#include "participant-sdk/src/postgres/protocol/branch_store.hpp"
#include "participant-sdk/src/postgres/schema/migrations.hpp"
#include "participant-sdk/src/postgres/schema/schema_upgrade.hpp"

#include <concordat/postgres.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>

namespace concordat {

using postgres::Urgency;

namespace {

std::expected<void, PostgresError> check_prefix(const PostgresOptions& options) {
    // More than is documented: whoever has used it has branches of that name.
    const auto is_allowed = [](char c) {
        return c > ' ' && c <= '~' && c != ':' && c != '\'' && c != '\\';
    };
    constexpr std::size_t longest = 128;
    const std::string& prefix = options.gid_prefix;
    if (prefix.empty() || prefix.size() > longest || !std::ranges::all_of(prefix, is_allowed)) {
        return std::unexpected(
            PostgresError{{}, "gid_prefix must be 1 to 32 characters of A-Z, a-z, 0-9, _ and -"});
    }
    return {};
}

/// A migration that the database has had does not run again.
std::expected<void, PostgresError> refuse_dropped_tables(const postgres::SchemaPlace& place) {
    auto connection = postgres::connect_for_schema(place);
    if (!connection) {
        return std::unexpected(std::move(connection.error()));
    }
    const auto dropped =
        (*connection)->run("SELECT array_to_string(concordat_missing_tables(), ', ')");
    if (!dropped && dropped.error().sqlstate == "42883") { // the function comes with a migration
        return {};
    }
    if (!dropped) {
        return std::unexpected(PostgresError{dropped.error().sqlstate, dropped.error().message});
    }
    if (const std::string_view names = dropped->front().text(0, 0); !names.empty()) {
        return std::unexpected(PostgresError{
            "42P01",
            fmt::format("dropped from the database: {}. Restore the tables from a backup if you "
                        "can. For the rest, run schema apply on a new database, and load its "
                        "`pg_dump --schema-only --no-owner -T 'concordat_inbox_2*'` into this one. "
                        "Ignore the errors about what exists, and repeat the grants",
                        names)});
    }
    return {};
}

} // namespace

std::expected<void, PostgresError> postgres::fit_to_database(PostgresOptions& options) {
    if (auto checked = check_prefix(options); !checked) {
        return checked;
    }
    auto checked = check_participant_schema(options.url, options.password_file);
    if (!checked || options.gid_prefix != PostgresOptions().gid_prefix) {
        return checked;
    }
    auto connection = connect_for_schema({options.url, options.password_file});
    if (!connection) {
        return std::unexpected(std::move(connection.error()));
    }
    // Nobody else would end the branches that are still prepared under the default.
    const auto stored =
        (*connection)
            ->run(fmt::format("SELECT {} WHERE NOT EXISTS (SELECT FROM pg_prepared_xacts "
                              "WHERE database = current_database() AND starts_with(gid, '{}:'))",
                              sql_stored_prefix, options.gid_prefix));
    if (!stored) {
        return std::unexpected(PostgresError{stored.error().sqlstate, stored.error().message});
    }
    if (stored->front().size() == 1 && !stored->front().is_null(0, 0)) {
        options.gid_prefix = stored->front().text(0, 0);
    }
    return check_prefix(options);
}

std::expected<void, PostgresError> apply_participant_schema(const std::string& url,
                                                            const std::string& password_file) {
    const postgres::SchemaPlace place{url, password_file};
    auto made = postgres::upgrade_schema(place, Urgency::beside_service);
    if (!made && !made.error().may_wait) {
        return std::unexpected(std::move(made.error().error));
    }
    if (!made && made.error().error.sqlstate == postgres::sqlstate::insufficient_privilege) {
        wire::log(
            {LogLevel::warning, "schema_outdated",
             "the role may not upgrade Concordat's tables; "
             "let their owner run `concordat schema apply --database URL --grant service=ROLE`"});
    } else if (!made && made.error().error.sqlstate == postgres::sqlstate::feature_not_supported) {
        wire::log({LogLevel::warning, "schema_outdated", made.error().error.detail});
    } else if (!made) {
        postgres::upgrade_schema_later(place);
    }
    return {};
}

std::expected<void, PostgresError> complete_participant_schema(const std::string& url,
                                                               const std::string& password_file) {
    // Without the table of versions, the first migrations would create empty tables.
    if (auto whole = refuse_dropped_tables({url, password_file}); !whole) {
        return whole;
    }
    auto made = postgres::upgrade_schema({url, password_file}, Urgency::at_once);
    if (!made) {
        return std::unexpected(std::move(made.error().error));
    }
    return refuse_dropped_tables({url, password_file});
}

std::string participant_schema(int after) {
    std::string sql;
    for (const postgres::Migration& migration : postgres::migrations()) {
        if (migration.version > after) {
            sql += fmt::format("-- {:06}_{}\n\n{}\n", migration.version, migration.name,
                               migration.sql);
        }
    }
    return sql;
}

std::string repeatable_participant_schema() {
    return std::string(postgres::participant_sql());
}

std::expected<void, PostgresError> set_gid_prefix(const std::string& url, const std::string& prefix,
                                                  const std::string& password_file) {
    constexpr std::string_view allowed =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-";
    constexpr std::size_t longest = 32;
    if (prefix.empty() || prefix.size() > longest ||
        prefix.find_first_not_of(allowed) != std::string::npos) {
        return std::unexpected(PostgresError{
            "22023", "a gid prefix has 1 to 32 characters of A-Z, a-z, 0-9, _ and -"});
    }
    auto connection = postgres::connect_for_schema({url, password_file});
    if (!connection) {
        return std::unexpected(std::move(connection.error()));
    }
    const auto set = (*connection)
                         ->run(fmt::format(R"(DO $do$ BEGIN
        IF concordat_gid_prefix() <> '{0}' THEN
            IF EXISTS (SELECT FROM pg_prepared_xacts WHERE database = current_database()
                       AND starts_with(gid, concordat_gid_prefix() || ':')) THEN
                RAISE object_in_use USING MESSAGE = format('branches are prepared under the prefix '
                    '%s: let their transactions end first', concordat_gid_prefix());
            END IF;
            CREATE OR REPLACE FUNCTION concordat_gid_prefix() RETURNS text LANGUAGE sql IMMUTABLE
                AS $$ SELECT '{0}' $$;
        END IF;
    END $do$)",
                                           prefix));
    if (!set) {
        return std::unexpected(PostgresError{set.error().sqlstate, set.error().message});
    }
    return {};
}

std::expected<void, PostgresError> check_participant_schema(const std::string& url,
                                                            const std::string& password_file) {
    auto connection = postgres::connect_for_schema({url, password_file});
    if (!connection) {
        return std::unexpected(connection.error());
    }
    // The tables themselves, not the record of who applied what: a service may run the files with
    // the migration tool of its own.
    const auto missing = (*connection)
                             ->run("SELECT string_agg(name, ', ') FROM unnest(ARRAY["
                                   "'concordat_outcome', 'concordat_branch', 'concordat_alarm']) "
                                   "AS name WHERE to_regclass(name) IS NULL");
    if (!missing) {
        return std::unexpected(PostgresError{missing.error().sqlstate, missing.error().message});
    }
    if (!missing->front().is_null(0, 0)) {
        return std::unexpected(
            PostgresError{{},
                          fmt::format("missing: {}; apply migrations/participant or call "
                                      "apply_participant_schema()",
                                      missing->front().text(0, 0))});
    }
    return {};
}

} // namespace concordat
