#pragma once

// `concordat inbox status`: what consumers remember.

#include "coordinator/cli/inbox/inbox_database.hpp"

namespace concordat::cli {

[[nodiscard]] ExitCode show_inbox(const InboxDatabase& database, const Settings& settings);

} // namespace concordat::cli
