#pragma once

// Includes libpqxx, and gives its connection one name in all supported versions.

#include <concordat/cxx23.hpp>

// libpqxx 6 includes <ciso646>, of which libstdc++ warns. That would stop a build with -Werror.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wcpp"
#include <pqxx/pqxx>
#pragma GCC diagnostic pop

namespace concordat {

/// libpqxx 6 has a base class for its connections. Version 7 keeps that name as an alias, and
/// version 8 lacks it.
#if PQXX_VERSION_MAJOR < 7
using PqxxConnection = pqxx::connection_base;
#else
using PqxxConnection = pqxx::connection;
#endif

} // namespace concordat
