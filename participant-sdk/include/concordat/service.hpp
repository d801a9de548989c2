#pragma once

// A participant as a whole process: settings, tables, HTTP, registration, signals, an orderly end.
//
//   int main(int argc, char** argv) {
//       return concordat::Service({.name = "wallet"}).work(charge, refund).run(argc, argv);
//   }
//
// Settings come from the environment and from flags, SERVICE_DATABASE or --database; `--help` lists
// them. They win over the options of the program. A database or a coordinator that is not there yet
// is waited for, and the log says so (<concordat/log.hpp>).
//
// Threading: run() from main(). It takes SIGTERM, SIGINT and SIGHUP from the program's handlers.
// The other functions before run() or start(), but for client(), joining(), query(),
// local_transaction(), options() and stop().

#include <concordat/client.hpp>
#include <concordat/component.hpp>
#include <concordat/cxx23.hpp>
#include <concordat/joining.hpp>
#include <concordat/participant.hpp>
#include <concordat/postgres.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

namespace concordat {

struct ServiceOptions {
    std::string name{};      ///< under which coordinators know it
    std::string tables{};    ///< SQL that makes the service's own tables where they are missing
    std::string advertise{}; ///< base URL for coordinators and peers; empty: where it listens
    PostgresOptions postgres{};
    ParticipantOptions participant{};
    /// GET /metrics is answered with Participant::metrics() where `service` answers 404.
    ParticipantServerOptions server{};
    ClientOptions client{};
    bool make_tables = true; ///< those of the SDK
    bool registers = true;   ///< false needs `participant.secret_file`
    /// How long run() goes on serving after SIGTERM while /readyz answers 503, so that load
    /// balancers notice. The default is 5 s, and none for a service that listens on loopback.
    std::optional<std::chrono::milliseconds> drain_notice{};
    /// How long stop() waits for prepared branches, which keep their locks while no replica runs.
    std::chrono::milliseconds drain_patience{10'000};
    JoiningOptions joining{}; ///< for join() and joining(), which are beta
    /// Beta. All groups, in place of `client.coordinators`, for a service that works in several.
    /// client() then reaches no coordinator: give the list to Groups::open().
    std::vector<Group> groups{};
    bool strict = false; ///< `true` calls set_strict(), and `false` has no effect
    /// The keys of the transaction's metadata that handlers read with `branch.metadata(key)`.
    std::vector<std::string> metadata{};
};

class Service {
public:
    CONCORDAT_OF_SERVICE explicit Service(ServiceOptions options);
    ~Service(); // stop()
    Service(const Service&) = delete;
    Service& operator=(const Service&) = delete;

    /// The service's share of a transaction, and what undoes it where it was a step of a saga.
    Service& work(PostgresWork work, PostgresWork undo = {});
    /// Adds handlers for payloads that name this operation, as concordat::operation() makes them.
    /// Other payloads go to work() if there is one. Throws std::invalid_argument for a second
    /// operation of the same name.
    Service& operation(const std::string& name, PostgresWork work, PostgresWork undo = {});
    /// Instead of work(), for databases without prepared transactions.
    Service& reserve(ReservationWork work);
    /// Beta. Adds an endpoint that joins its caller's transaction, and calls enable_joining().
    Service& join(JoinedRoute route);
    Service& join(std::string pattern, JoinedRoute::Handler handler,
                  JoinedRoute::Calls calls = JoinedRoute::Calls::once);
    /// Lets the service's database take part in joined transactions. The service is a participant
    /// then, even without work(). With reserve() or another database() it does not start.
    Service& enable_joining();
    /// Runs beside the participant until stop(), on a thread of its own: an inbox, a job. If it
    /// throws, the error is logged and run() ends with 1.
    ///
    /// A service with tasks and without work() or reserve() is no participant. It serves no HTTP,
    /// needs no coordinators, and run() ends when all its tasks have returned. It needs no database
    /// either if it makes no tables.
    Service& beside(std::function<void(std::stop_token)> task);
    /// Opens the resource for a database other than PostgreSQL, and creates its tables. The URL and
    /// the password's file are in `postgres`. After NotDone::Kind::later it is called again.
    using OpenResource =
        std::function<std::expected<std::shared_ptr<Resource>, NotDone>(const ServiceOptions&)>;
    /// If the database's URL begins with `scheme` and "://", `open` takes the place of work(),
    /// reserve() and `tables`. For MySQL see docs/guides/mysql.md.
    Service& database(const std::string& scheme, OpenResource open);
    /// A setting of the service's own: --flag, or SERVICE_FLAG. `value` must outlive this object.
    Service& setting(std::string flag, std::string& value, std::string help);

    /// Reads the settings. A value is the exit status of a program that must end: after --help, or
    /// after an error, which is printed. run() does it, too; call this to use options() before.
    /// It leaves signals alone.
    [[nodiscard]] std::optional<int> configure(int argc = 0, const char* const* argv = nullptr);
    [[nodiscard]] const ServiceOptions& options() const noexcept;

    /// configure(), start(), until SIGTERM or SIGINT, stop(). Returns main()'s exit status.
    [[nodiscard]] int run(int argc = 0, const char* const* argv = nullptr);
    /// For tests, and for a program with its own server: serves on threads of the SDK until stop(),
    /// and leaves signals alone. Returns the port, or 0 if it is no participant. Error: a sentence.
    [[nodiscard]] std::expected<std::uint16_t, std::string> start();
    /// For the service's routes and tasks, once it has started.
    [[nodiscard]] Client& client() noexcept;
    /// The same, to open joined transactions. They have a database only after enable_joining().
    [[nodiscard]] Joining& joining();
    /// For routes and tasks: runs one statement on the service's PostgreSQL database, and commits
    /// it at once. It is never part of a distributed transaction, so a handler must use its branch
    /// instead. It runs at read committed. Throws pqxx::sql_error, or pqxx::broken_connection if
    /// no connection is available or the outcome is unknown. A statement that only reads tables is
    /// sent once more if its connection breaks.
    StatementResult query(const Statement& statement);
    /// For routes and tasks: runs `work` in one transaction of that database, and commits it after
    /// a yes, without a coordinator. `work` may run twice, as a handler may. Its hooks run before
    /// this returns. Errors: `refused` after a no or an exception, `aborted` or `not_begun` if
    /// another try may succeed, and `unknown` if the connection broke at the commit.
    /// Throws std::logic_error inside a handler or another local transaction.
    [[nodiscard]] TransactionResult<void> local_transaction(const PostgresWork& work);
    /// What is under way ends in order; transactions that wait for an outcome are left.
    void stop();

private:
    class Impl;
    std::unique_ptr<Impl> impl_;
};

} // namespace concordat
