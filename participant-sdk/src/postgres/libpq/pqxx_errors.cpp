#include "participant-sdk/src/postgres/libpq/pqxx_errors.hpp"

#include <concordat/pqxx.hpp>

#include <array>
#include <concepts>
#include <string_view>

namespace concordat::postgres {
namespace {

// In libpqxx 6, a deadlock and its relatives are no sql_error and have no SQLSTATE. Services rely
// on both, so those stay a plain sql_error there.
template <class Exception>
void throw_as(const SqlError& error, const std::string& statement) {
    if constexpr (std::derived_from<Exception, pqxx::sql_error>) {
        throw Exception(error.message, statement, error.sqlstate.c_str());
    }
}

struct ErrorClass {
    std::string_view prefix; ///< of the SQLSTATE; the first match counts
    void (*raise)(const SqlError&, const std::string&);
};

constexpr auto error_classes = std::to_array<ErrorClass>({
    {"0A", throw_as<pqxx::feature_not_supported>},
    {"22", throw_as<pqxx::data_exception>},
    {"23001", throw_as<pqxx::restrict_violation>},
    {"23502", throw_as<pqxx::not_null_violation>},
    {"23503", throw_as<pqxx::foreign_key_violation>},
    {"23505", throw_as<pqxx::unique_violation>},
    {"23514", throw_as<pqxx::check_violation>},
    {"23", throw_as<pqxx::integrity_constraint_violation>},
    {"24", throw_as<pqxx::invalid_cursor_state>},
    {"26", throw_as<pqxx::invalid_sql_statement_name>},
    {"34", throw_as<pqxx::invalid_cursor_name>},
    {"40001", throw_as<pqxx::serialization_failure>},
    {"40P01", throw_as<pqxx::deadlock_detected>},
    {"42501", throw_as<pqxx::insufficient_privilege>},
    {"42601", throw_as<pqxx::syntax_error>},
    {"42703", throw_as<pqxx::undefined_column>},
    {"42883", throw_as<pqxx::undefined_function>},
    {"42P01", throw_as<pqxx::undefined_table>},
    {"53100", throw_as<pqxx::disk_full>},
#if PQXX_VERSION_MAJOR < 8
    {"53200", throw_as<pqxx::out_of_memory>},
#else
    {"53200", throw_as<pqxx::server_out_of_memory>},
#endif
    {"53", throw_as<pqxx::insufficient_resources>},
    {"P0001", throw_as<pqxx::plpgsql_raise>},
    {"P0002", throw_as<pqxx::plpgsql_no_data_found>},
    {"P0003", throw_as<pqxx::plpgsql_too_many_rows>},
    {"P0", throw_as<pqxx::plpgsql_error>},
});

} // namespace

void throw_error(const SqlError& error, const std::string& statement) {
    if (error.connection_lost) {
        throw pqxx::broken_connection(error.message);
    }
    for (const ErrorClass& one : error_classes) {
        if (error.sqlstate.starts_with(one.prefix)) {
            one.raise(error, statement);
        }
    }
    throw pqxx::sql_error(error.message, statement, error.sqlstate.c_str());
}

} // namespace concordat::postgres
