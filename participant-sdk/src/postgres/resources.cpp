// Opens the two resources: their protocol gets sessions of libpq and the service's callbacks.

#include "participant-sdk/src/postgres/libpq/branch_work.hpp"
#include "participant-sdk/src/postgres/libpq/libpq_connection.hpp"
#include "participant-sdk/src/postgres/protocol/branch_store.hpp"
#include "participant-sdk/src/postgres/protocol/prepared_branches.hpp"
#include "participant-sdk/src/postgres/protocol/reserved_branches.hpp"

#include <concordat/postgres.hpp>

#include <utility>

namespace concordat {

std::expected<std::shared_ptr<PostgresResource>, PostgresError>
PostgresResource::open(PostgresOptions options, PostgresWork work, PostgresWork undo) {
    if (auto checked = postgres::fit_to_database(options); !checked) {
        return std::unexpected(checked.error());
    }
    return postgres::prepared_branches(
        options, postgres::libpq_sessions(options),
        postgres::on_libpq(std::move(work), std::move(undo), options),
        postgres::on_libpq(options.after_commit), postgres::decision_sessions(options));
}

std::expected<std::shared_ptr<ReservationResource>, PostgresError>
ReservationResource::open(PostgresOptions options, ReservationWork work) {
    if (auto checked = postgres::fit_to_database(options); !checked) {
        return std::unexpected(checked.error());
    }
    options.decision_url.clear(); // a reservation holds no row until its decision
    return postgres::reserved_branches(
        options, postgres::libpq_sessions(options),
        {postgres::on_libpq(std::move(work.reserve), work.undo, options, postgres::PutOff::is_sent),
         postgres::second_phase_on_libpq(work.confirm, Outcome::committed, options),
         postgres::second_phase_on_libpq(work.release, Outcome::aborted, options),
         work.release_when_begun},
        postgres::on_libpq(options.after_commit));
}

} // namespace concordat
