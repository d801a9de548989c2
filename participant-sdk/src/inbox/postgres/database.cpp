#include "participant-sdk/src/inbox/postgres/database.hpp"

#include "participant-sdk/src/postgres/libpq/connection_string.hpp"
#include "participant-sdk/src/postgres/libpq/durable_commits.hpp"
#include "participant-sdk/src/postgres/schema/missing_rights.hpp"

#include <libpq-events.h>

#include <algorithm>
#include <array>
#include <stdexcept>
#include <string_view>

namespace concordat::inbox {
namespace {

// Classes of SQLSTATE by their beginning: lost connections, rolled back for the sake of others,
// a full server, ended by an operator or a time-out, a disk that fails, a lock that was not to be
// had, a standby.
constexpr std::array<std::string_view, 7> faults_of_the_database{"08", "40",    "53",   "57",
                                                                 "58", "55P03", "25006"};

// libpq tells of every result, errors included.
int note_error(PGEventId event, void* information, void* last_error) {
    if (event == PGEVT_RESULTCREATE) {
        const PGresult* const result = static_cast<const PGEventResultCreate*>(information)->result;
        const char* const state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
        if (state != nullptr && std::string_view(state) != "25P02") { // follows an earlier error
            *static_cast<std::string*>(last_error) = state;
        }
    }
    return 1;
}

} // namespace

std::expected<void, std::string> Database::open() {
    if (session_ != nullptr) {
        return {};
    }
    auto session = std::make_unique<Session>();
    const auto conninfo = postgres::connection_string(
        {.conninfo = options_.conninfo, .password_file = options_.password_file},
        postgres::silence_limit, {{"connect_timeout", "5"}});
    if (!conninfo) {
        return std::unexpected(conninfo.error());
    }
    session->handle.reset(postgres::connect_to(*conninfo));
    PGconn* const raw = session->handle.get();
    if (PQstatus(raw) != CONNECTION_OK ||
        PQregisterEventProc(raw, note_error, "concordat inbox", &session->last_error) == 0) {
        return std::unexpected(postgres::why_not_connected(raw));
    }
    // A pooler that gives each statement another session says so only now.
    for (const char* const sql : {"BEGIN", "COMMIT"}) {
        const std::unique_ptr<PGresult, decltype(&PQclear)> done(PQexec(raw, sql), &PQclear);
        if (PQresultStatus(done.get()) != PGRES_COMMAND_OK) {
            return std::unexpected(std::string(PQerrorMessage(raw)));
        }
    }
    try {
        session->view = std::make_unique<postgres::PqxxView>(raw);
        // The offset follows the commit: a commit that a crash may take back would lose the record.
        pqxx::nontransaction work(session->view->connection());
        work.exec(postgres::sql_durable_commits);
        // Only the keepalives, because any handler may stream a result.
        work.exec(std::string("SELECT set_config(name, value, false) FROM (") +
                  postgres::sql_missing_tcp_limits +
                  ") AS missing WHERE name <> 'tcp_user_timeout'");
        const auto missing =
            work.exec_params(postgres::sql_missing_rights, "{concordat_inbox,concordat_inbox}",
                             "{SELECT,INSERT}")
                .at(0)
                .at(0)
                .as<std::string>();
        if (!missing.empty()) {
            return std::unexpected(missing);
        }
    } catch (const std::exception& error) {
        return std::unexpected(std::string(error.what()));
    }
    session_ = std::move(session);
    return {};
}

void Database::transact(const std::function<void()>& work) {
    transaction_ = std::make_unique<pqxx::work>(connection());
    try {
        work();
        transaction_->commit();
    } catch (...) {
        transaction_.reset();
        throw;
    }
    transaction_.reset();
}

void Database::require_no_failure() const {
    if (PQtransactionStatus(session_->handle.get()) == PQTRANS_INERROR) {
        throw std::runtime_error("the handler ignored a failed statement, with SQLSTATE " +
                                 session_->last_error);
    }
}

bool Database::is_to_blame() const noexcept {
    return PQstatus(session_->handle.get()) != CONNECTION_OK ||
           std::ranges::any_of(faults_of_the_database, [this](std::string_view beginning) {
               return session_->last_error.starts_with(beginning);
           });
}

} // namespace concordat::inbox
