// The daily partitions of concordat_inbox, which have dead letters and the ids of earlier versions.
//
// Threading: that of the connection. Errors: throws as libpqxx does.
#pragma once

#include "participant-sdk/src/inbox/store.hpp"

#include <concordat/pqxx.hpp>

#include <chrono>

namespace concordat::inbox {

// If the role owns the tables, expires one slice of old ids. After the last slice it makes the
// partitions of the coming days, and drops the old ones. Complains if tomorrow has none, unless a
// stored retention bounds the table without partitions.
[[nodiscard]] Maintenance look_after_partitions(PqxxConnection& connection, std::chrono::hours keep,
                                                bool has_retention);

} // namespace concordat::inbox
