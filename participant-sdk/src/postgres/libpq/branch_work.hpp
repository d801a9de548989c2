#pragma once

// Runs the service's callback in a transaction that the SDK has begun and will end.

#include "participant-sdk/src/postgres/work.hpp"

#include <concordat/postgres.hpp>

#include <cstdint>
#include <functional>
#include <string_view>

namespace concordat::postgres {

/// No connection was available, so nothing was sent. Work that passes it on is tried again later.
struct NoConnection : pqxx::broken_connection {
    using pqxx::broken_connection::broken_connection;
};

/// What PostgresBranch::add() has put off and no later statement has taken along.
enum class PutOff : std::uint8_t { is_sent, waits_for_the_end };

/// `work` on sessions of libpq_sessions(); `undo`, which may be empty, for branches that undo a
/// step of a saga.
[[nodiscard]] BranchWork on_libpq(PostgresWork work, PostgresWork undo,
                                  const PostgresOptions& options,
                                  PutOff rest = PutOff::waits_for_the_end);

/// `confirm` or `release` on such sessions. The vote is yes if it returned, and else a no.
[[nodiscard]] BranchWork second_phase_on_libpq(PostgresSecondPhase work, Outcome decided,
                                               const PostgresOptions& options);

/// `act`, which may be empty, on sessions of libpq_sessions().
[[nodiscard]] AfterCommit on_libpq(std::function<void(PqxxConnection&)> act);

/// What the callback throws becomes a no, unless it means "later". `errors` gets all of its text,
/// the reason what others may read.
[[nodiscard]] Worked run_work(const PostgresWork& work, const ErrorSink& errors,
                              Connection& connection, const store::WorkOrder& order,
                              PutOff rest = PutOff::is_sent);

/// Service::query() on a session of libpq_sessions() that has no transaction.
[[nodiscard]] StatementResult run_alone(Connection& connection, const Statement& statement);

/// Whether this thread is in a callback of run_work().
[[nodiscard]] bool is_inside_work() noexcept;

} // namespace concordat::postgres
