// LibpqConnection: the guard that keeps a service's work from ending its transaction.
//
// PostgreSQL evaluates a cursor WITH HOLD at COMMIT, and the guard's cursor fails then. It ends
// with its transaction, so closing it also proves that the transaction is still the same. It needs
// no function, because the SDK works with the tables of earlier versions.

#include "participant-sdk/src/postgres/libpq/libpq_connection.hpp"

#include <utility>

namespace concordat::postgres {

bool is_about_guard(std::string_view error) {
    return primary_message(error).contains("concordat_guard");
}

// The setting is committed, so that it outlasts a rollback. The chained transaction stays as
// writable as the first one.
Commands LibpqConnection::begin_guarded(Command begin) {
    is_guarded_ = is_used_ = true;
    return {std::move(begin), {"SET default_transaction_read_only = on"}, {"COMMIT AND CHAIN"}};
}

Commands LibpqConnection::set_guard() {
    return {
        {"DECLARE concordat_guard NO SCROLL CURSOR WITH HOLD FOR SELECT "
         "pg_catalog.current_setting('concordat_guard: the work of a branch must not commit')"}};
}

void LibpqConnection::guard_lead() {
    if (!lead_.empty() && !is_guarded_) {
        lead_ = guarded(std::move(lead_));
    }
}

bool LibpqConnection::has_lost_transaction() const {
    return is_guarded_ && lead_.empty() && !has_lead_failed_ &&
           PQtransactionStatus(handle_.get()) == PQTRANS_IDLE;
}

// It closes and resets the guard too, so it sets that again.
SqlResult LibpqConnection::renew_and_run(const std::string& statements) {
    auto done = run("CLOSE ALL; DEALLOCATE ALL; DISCARD SEQUENCES; " + sql_of(settings_) +
                    "SET default_transaction_read_only = on; " + sql_of(set_guard()) + statements);
    if (done) {
        statements_.deallocated();
    }
    return done;
}

// A failed transaction cannot close the cursor. Its rollback drops it.
Commands LibpqConnection::lift_guard() {
    if (!std::exchange(is_guarded_, false) ||
        PQtransactionStatus(handle_.get()) == PQTRANS_INERROR) {
        return {};
    }
    return {{"CLOSE concordat_guard"}};
}

} // namespace concordat::postgres
