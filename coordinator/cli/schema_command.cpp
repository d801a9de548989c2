// `concordat schema`: the tables and functions that a participant, its outbox and its inbox need,
// for services that do not make them at their start, and for installations where only the tables'
// owner may.

#include "coordinator/cli/age_indexes.hpp"
#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/grants.hpp"
#include "participant-sdk/src/postgres/schema/schema_upgrade.hpp"

#include <concordat/mysql.hpp>
#include <concordat/postgres.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cstdio>
#include <memory>
#include <set>

namespace concordat::cli {
namespace {

/// Without this mode, MariaDB would create a mistyped user, and give it no password.
constexpr const char* only_existing = "SET STATEMENT sql_mode = 'NO_AUTO_CREATE_USER' FOR ";

struct Place {
    std::string database;
    std::string password_file;
    std::string gid_prefix;
    std::vector<std::string> grants;

    [[nodiscard]] bool is_postgres() const {
        return !database.starts_with("mysql://") && !database.starts_with("mariadb://");
    }
};

ExitCode fail(const PostgresError& error) {
    fmt::print(stderr, "concordat: {}\n", error.detail);
    // Without a code there was no server to give one.
    return error.sqlstate.empty() ? ExitCode::unreachable : ExitCode::refused;
}

ExitCode fail(const MysqlError& error) {
    fmt::print(stderr, "concordat: {}\n", error.detail);
    // The client library's own errors have the numbers from 2000 to 2999.
    return error.code / 1000 == 2 ? ExitCode::unreachable : ExitCode::refused;
}

std::expected<std::set<std::string>, MysqlError> our_tables(MysqlDatabase& database) {
    const auto found = database.run({R"(SHOW TABLES LIKE 'concordat\_%')"});
    if (!found) {
        return std::unexpected(found.error());
    }
    std::set<std::string> names;
    for (const auto& row : found->rows) {
        names.insert(row.at(0).value_or(""));
    }
    return names;
}

/// MySQL has no record of applied migrations, so a dropped table looks like one that is new.
void report_added_tables(MysqlDatabase& database, const std::set<std::string>& before) {
    auto added = our_tables(database).value_or(before);
    std::erase_if(added, [&before](const std::string& name) { return before.contains(name); });
    if (!before.empty() && !added.empty()) {
        fmt::print(stderr,
                   "concordat: these tables were missing, and were created empty: {}.\n"
                   "That is normal at an upgrade, or at the first run on a service's database. If "
                   "a table was dropped, restore its rows from a backup.\n",
                   fmt::join(added, ", "));
    }
}

ExitCode grant_on_mysql(MysqlDatabase& database, const std::vector<Grant>& grants) {
    const auto version = database.run({"SELECT VERSION()"});
    if (!version) {
        return fail(version.error());
    }
    const bool is_mariadb = version->rows.at(0).at(0).value_or("").contains("MariaDB");
    for (const std::string& sql : mysql_grants(grants, is_mariadb)) {
        auto done = is_mariadb ? database.run({"EXECUTE IMMEDIATE ?", {only_existing + sql}})
                               : database.run({sql});
        if (!done) {
            done.error().detail = fmt::format("{} failed: {}\nCheck that this user exists and is "
                                              "spelled correctly, and connect as an administrator.",
                                              sql, done.error().detail);
            return fail(done.error());
        }
    }
    return ExitCode::ok;
}

ExitCode apply_to_mysql(const Place& place, const std::vector<Grant>& grants) {
    if (!place.gid_prefix.empty()) {
        fmt::print(stderr, "concordat: leave --gid-prefix out: XA ids have the database's name\n");
        return ExitCode::usage;
    }
    const MysqlOptions options{.url = place.database, .password_file = place.password_file};
    MysqlDatabase database(options);
    const auto before = our_tables(database);
    if (!before) {
        return fail(before.error());
    }
    const auto made = complete_mysql_schema(options);
    report_added_tables(database, *before);
    return made ? grant_on_mysql(database, grants) : fail(made.error());
}

ExitCode grant_on_postgres(const Place& place, const std::vector<Grant>& grants) {
    constexpr std::string_view undefined_object = "42704";
    // Two sessions that grant on one table at the same time would fail.
    const std::string take_turn =
        "SET LOCAL client_min_messages = error; "
        "SELECT pg_advisory_xact_lock(hashtextextended('concordat schema', 0)); ";
    const auto connection = postgres::connect_for_schema({place.database, place.password_file});
    if (!connection) {
        return fail(connection.error());
    }
    for (const std::string& sql : postgres_grants(grants)) {
        if (const auto done = (*connection)->run(take_turn + sql); !done) {
            const std::string& text = done.error().message; // further lines name places in our SQL
            PostgresError error{done.error().sqlstate, text.substr(0, text.find('\n'))};
            if (error.sqlstate == undefined_object) {
                error.detail += ". Check its spelling, or create it with CREATE ROLE. Then run "
                                "this command again";
            }
            return fail(error);
        }
    }
    return ExitCode::ok;
}

ExitCode apply_to_postgres(const Place& place, const std::vector<Grant>& grants) {
    if (const auto made = complete_participant_schema(place.database, place.password_file); !made) {
        return fail(made.error());
    }
    if (!place.gid_prefix.empty()) {
        const auto set = set_gid_prefix(place.database, place.gid_prefix, place.password_file);
        if (!set) {
            return fail(set.error());
        }
    }
    return grants.empty() ? ExitCode::ok : grant_on_postgres(place, grants);
}

ExitCode apply(const Place& place, const Settings& settings) {
    if (settings.curl) {
        fmt::print(stderr, "concordat: tables are made in the database, not by HTTP\n");
        return ExitCode::usage;
    }
    const bool is_postgres = place.is_postgres();
    const auto grants = parse_grants(place.grants, is_postgres);
    if (!grants) {
        fmt::print(stderr, "concordat: {}\n", grants.error());
        return ExitCode::usage;
    }
    const ExitCode code =
        is_postgres ? apply_to_postgres(place, *grants) : apply_to_mysql(place, *grants);
    if (code == ExitCode::ok) {
        fmt::print("the database has the tables of participants\n");
        if (!grants->empty()) {
            fmt::print("granted: {}\n", fmt::join(place.grants, ", "));
        }
    }
    return code;
}

ExitCode build_indexes(const Place& place, const Settings& settings) {
    if (settings.curl) {
        fmt::print(stderr, "concordat: indexes are built in the database, not by HTTP\n");
        return ExitCode::usage;
    }
    if (!place.is_postgres()) {
        fmt::print(stderr, "concordat: MySQL and MariaDB get these indexes with their tables\n");
        return ExitCode::usage;
    }
    if (const auto built = build_age_indexes({place.database, place.password_file}); !built) {
        return fail(built.error());
    }
    fmt::print("the database has the indexes for clean-up\n");
    return ExitCode::ok;
}

void add_place_options(CLI::App& command, Place& place) {
    command
        .add_option("--database", place.database,
                    "libpq connection string, or a mysql:// or mariadb:// URL; put passwords in "
                    "--password-file or PGPASSFILE")
        ->envname("CONCORDAT_DATABASE")
        ->required();
    command.add_option("--password-file", place.password_file,
                       "File whose first line is the password");
}

void add_grant_option(CLI::App& command, std::vector<std::string>& grants) {
    command
        .add_option("--grant", grants,
                    "service=ROLE, relay=ROLE or backup=ROLE: give an existing role the privileges "
                    "for that purpose; repeat")
        ->allow_extra_args(false);
}

void add_apply(CommandLine& line, CLI::App& group) {
    const auto place = std::make_shared<Place>();
    CLI::App& command = *group.add_subcommand(
        "apply",
        "Create or upgrade Concordat's tables in a service's database. Run it as their owner");
    command.footer("Example:\n  concordat schema apply --database postgresql://owner@db/orders "
                   "--grant service=shop --grant relay=relay");
    add_place_options(command, *place);
    command.add_option("--gid-prefix", place->gid_prefix,
                       "Prefix for the names of this database's prepared transactions, if several "
                       "systems share a server");
    add_grant_option(command, place->grants);
    line.on(command, [place](Session& session) { return apply(*place, session.settings()); });
}

void add_index(CommandLine& line, CLI::App& group) {
    const auto place = std::make_shared<Place>();
    CLI::App& command = *group.add_subcommand(
        "index", "Build the indexes for clean-up in a PostgreSQL database from before 0.8.0, while "
                 "its services run. Run it as the tables' owner");
    add_place_options(command, *place);
    line.on(command,
            [place](Session& session) { return build_indexes(*place, session.settings()); });
}

struct SchemaSelection {
    int after = 0;
    bool repeatable = false;
    bool all = false;
    std::string kind = "postgresql";
    std::vector<std::string> grants;
};

std::string selected_schema(const SchemaSelection& wanted) {
    if (wanted.kind == "postgresql") {
        return wanted.repeatable ? repeatable_participant_schema()
                                 : participant_schema(wanted.after);
    }
    if (wanted.repeatable) {
        return repeatable_mysql_schema();
    }
    // A relay's privileges need the tables of the outbox.
    return wanted.all || !wanted.grants.empty() ? full_mysql_schema(wanted.after)
                                                : mysql_participant_schema(wanted.after);
}

ExitCode print_schema(const SchemaSelection& wanted) {
    const bool is_postgres = wanted.kind == "postgresql";
    const auto grants = parse_grants(wanted.grants, is_postgres);
    if (!grants) {
        fmt::print(stderr, "concordat: {}\n", grants.error());
        return ExitCode::usage;
    }
    fmt::print("{}", selected_schema(wanted));
    const char* separator = wanted.repeatable && !is_postgres ? "-- statement-breakpoint\n\n" : "";
    for (const std::string& sql :
         is_postgres ? postgres_grants(*grants) : mysql_grants(*grants, wanted.kind == "mariadb")) {
        fmt::print("{}{}{};\n", separator, wanted.kind == "mariadb" ? only_existing : "", sql);
    }
    return ExitCode::ok;
}

void add_print(CommandLine& line, CLI::App& group) {
    const auto wanted = std::make_shared<SchemaSelection>();
    CLI::App& command = *group.add_subcommand(
        "print", "Print the SQL of the tables and functions, for a migration tool of your own");
    CLI::Option* const partial =
        command.add_option("--after", wanted->after, "Only the migrations after this number")
            ->check(CLI::NonNegativeNumber);
    command
        .add_flag("--repeatable", wanted->repeatable,
                  "SQL that skips what the database already has")
        ->excludes(partial);
    command.add_flag(
        "--all", wanted->all,
        "MySQL and MariaDB: also outbox, inbox, and the procedures for languages "
        "other than C++, with DELIMITER; --repeatable has them without it. --grant implies --all");
    command
        .add_option("--for", wanted->kind,
                    "The kind of database; mysql and mariadb differ only in grants")
        ->check(CLI::IsMember({"postgresql", "mysql", "mariadb"}))
        ->capture_default_str();
    add_grant_option(command, wanted->grants);
    line.on(command, [wanted](Session&) { return print_schema(*wanted); });
}

} // namespace

void add_schema_command(CommandLine& line) {
    CLI::App& group =
        *line.parser.add_subcommand("schema", "Manage the tables that participants need");
    group.require_subcommand(1);
    add_apply(line, group);
    add_index(line, group);
    add_print(line, group);
}

} // namespace concordat::cli
