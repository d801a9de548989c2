#pragma once

// The ids of a database. The SDK needs only the table concordat_identity, and no procedure.
//
// Threading: any thread.

#include "participant-sdk/src/mysql/session_pool.hpp"

#include <concordat/resource.hpp>

#include <expected>
#include <string>

namespace concordat::mysql {

/// See Resource::database_ids().
[[nodiscard]] std::expected<DatabaseIds, NotDone> identify(SessionPool& pool,
                                                           const std::string& earlier);

} // namespace concordat::mysql
