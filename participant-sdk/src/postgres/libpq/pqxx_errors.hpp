#pragma once

// Gives the errors of run() and query() the types that libpqxx itself would throw.

#include "participant-sdk/src/postgres/connection.hpp"

#include <string>

namespace concordat::postgres {

/// Throws pqxx::broken_connection, or the subclass of pqxx::sql_error for the SQLSTATE.
[[noreturn]] void throw_error(const SqlError& error, const std::string& statement);

} // namespace concordat::postgres
