// LeaseTables on MySQL and MariaDB.
//
// Every write goes into the binary log, so a renewal usually writes only the relay's heartbeat. Its
// leases have a distant expires_at, and are tied to the heartbeat: they end when either expires.
// `flushes = -epoch` marks a tied lease. A new column would need an ALTER, and a new table a grant.
// A missing heartbeat ends no lease, because another process with the same name may have removed
// it.
//
// A lease that is not tied ends only at its expires_at. While a relay holds such a lease, all
// relays keep expires_at near.
#pragma once

#include "participant-sdk/relay/engine/lease_tables.hpp"
#include "participant-sdk/relay/mysql/connection.hpp"
#include "participant-sdk/relay/options.hpp"

#include <memory>
#include <string>

namespace concordat::relay {

// See Database::open_leases(). Sets `server` to the one that it reaches.
[[nodiscard]] OrError<std::unique_ptr<LeaseTables>>
open_mysql_leases(const Options& options, std::string instance, LeaseServer& server);

} // namespace concordat::relay
