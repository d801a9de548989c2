#include "participant-sdk/relay/mysql/database.hpp"

#include "participant-sdk/base/wire/text_file.hpp"
#include "participant-sdk/relay/mysql/admin.hpp"
#include "participant-sdk/relay/mysql/connection.hpp"
#include "participant-sdk/relay/mysql/leases.hpp"
#include "participant-sdk/relay/mysql/source.hpp"

#include <utility>

namespace concordat::relay {
namespace {

class MysqlOutbox final : public Database {
public:
    MysqlOutbox(const Options& options, std::string instance)
        : options_(options), instance_(std::move(instance)) {}

    std::string complaint() const override {
        if (!options_.database.schema.empty()) {
            return "database.schema is only for PostgreSQL: name the database in the URL";
        }
        if (options_.database.password_file.empty()) {
            return {};
        }
        const auto password = wire::read_first_line(options_.database.password_file);
        return password ? "" : "the password: " + password.error();
    }

    std::unique_ptr<OutboxSource> make_source(RowTable& rows, Telemetry& telemetry,
                                              std::function<void()> wake) const override {
        return make_mysql_source(options_, instance_, lease_server_, rows, telemetry, wake);
    }

    OrError<std::unique_ptr<LeaseTables>> open_leases() const override {
        return open_mysql_leases(options_, instance_, lease_server_);
    }

    OrError<std::unique_ptr<AdminTables>> open_admin() const override {
        return MysqlConnection::open(options_.database, &lease_server_)
            .transform([](MysqlConnection&& connection) {
                return make_mysql_admin(std::move(connection));
            });
    }

private:
    const Options& options_;
    const std::string instance_;
    mutable LeaseServer lease_server_;
};

} // namespace

std::unique_ptr<Database> make_mysql_database(const Options& options, std::string instance) {
    return std::make_unique<MysqlOutbox>(options, std::move(instance));
}

} // namespace concordat::relay
