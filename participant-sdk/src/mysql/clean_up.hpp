#pragma once

// Deletes the rows of branches that ended before the retention. It needs no stored procedure.
//
// Threading: any thread. Errors: NotDone. Some rows may be deleted, and the call can be repeated.

#include "participant-sdk/src/mysql/session_pool.hpp"

#include <cstddef>
#include <expected>

namespace concordat::mysql {

/// Deletes up to 1000 branches and as many parts, and returns their number. It opens a connection
/// outside the pool, so it takes none from a decision, and a busy pool does not stop it.
[[nodiscard]] std::expected<std::size_t, NotDone> forget_batch(const MysqlOptions& options,
                                                               Style style);

} // namespace concordat::mysql
