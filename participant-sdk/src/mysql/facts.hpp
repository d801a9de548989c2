#pragma once

// Reads the facts of a database. Unlike the rest of the SDK, it needs the stored procedures.
//
// Threading: any thread.

#include "participant-sdk/src/mysql/session_pool.hpp"

#include <concordat/resource.hpp>

#include <expected>
#include <string>

namespace concordat::mysql {

/// See Resource::database_facts().
[[nodiscard]] std::expected<std::string, NotDone> read_database_facts(SessionPool& pool);

} // namespace concordat::mysql
