#pragma once

// Includes libpqxx, and gives its connection one name in all supported versions.

#include <concordat/cxx23.hpp>

#include <pqxx/pqxx>

namespace concordat {

/// libpqxx 6 has a base class for its connections. Version 7 keeps that name as an alias, and
/// version 8 lacks it.
#if PQXX_VERSION_MAJOR < 7
using PqxxConnection = pqxx::connection_base;
#else
using PqxxConnection = pqxx::connection;
#endif

} // namespace concordat
