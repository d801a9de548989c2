#include "participant-sdk/relay/postgres/database.hpp"

#include "participant-sdk/relay/postgres/admin.hpp"
#include "participant-sdk/relay/postgres/leases.hpp"
#include "participant-sdk/relay/postgres/source.hpp"
#include "participant-sdk/src/postgres/libpq/shared_sessions.hpp"

#include <fmt/format.h>

#include <utility>

namespace concordat::relay {
namespace {

std::vector<std::string> session_settings(const Options::Database& options) {
    std::vector<std::string> out{"TimeZone = 'UTC'", "client_encoding = 'UTF8'",
                                 "default_transaction_isolation = 'read committed'",
                                 fmt::format("statement_timeout = {}", options.timeout.count())};
    if (!options.schema.empty()) {
        std::string schema = "\"";
        for (const char c : options.schema) {
            schema += c == '"' ? "\"\"" : std::string(1, c);
        }
        out.push_back("search_path = " + schema + "\"");
    }
    return out;
}

class PostgresOutbox final : public Database {
public:
    PostgresOutbox(const Options& options, std::string instance)
        : options_(options),
          instance_(std::move(instance)),
          server_{.conninfo = options.database.conninfo,
                  .password_file = options.database.password_file},
          settings_(session_settings(options.database)) {}

    std::string complaint() const override {
        const auto conninfo = postgres::connection_string(server_, options_.database.timeout);
        return conninfo ? std::string() : conninfo.error();
    }

    std::string why_unusable() const override {
        const auto conninfo = postgres::connection_string(server_, options_.database.timeout,
                                                          {{"connect_timeout", "2"}});
        return conninfo && postgres::shares_sessions(*conninfo) == true
                   ? postgres::sessions_are_shared
                   : "";
    }

    std::unique_ptr<OutboxSource> make_source(RowTable& rows, Telemetry& telemetry,
                                              std::function<void()> wake) const override {
        return make_postgres_source(options_, instance_, server_, settings_, rows, telemetry,
                                    std::move(wake));
    }

    OrError<std::unique_ptr<LeaseTables>> open_leases() const override {
        auto connection = connect();
        if (!connection) {
            return std::unexpected(connection.error());
        }
        return open_postgres_leases(std::move(*connection), instance_, options_.http.admin);
    }

    OrError<std::unique_ptr<AdminTables>> open_admin() const override {
        return connect().transform(
            [](Connection&& connection) { return make_postgres_admin(std::move(connection)); });
    }

private:
    OrError<Connection> connect() const {
        return Connection::open(server_, options_.database.timeout, settings_);
    }

    const Options& options_;
    const std::string instance_;
    const postgres::Server server_;
    const std::vector<std::string> settings_;
};

} // namespace

std::unique_ptr<Database> make_postgres_database(const Options& options, std::string instance) {
    return std::make_unique<PostgresOutbox>(options, std::move(instance));
}

} // namespace concordat::relay
