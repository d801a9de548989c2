#pragma once

// `concordat schema index`: replaces the BRIN indexes of an older database by the B-trees with
// which clean-up finds old rows. Services of any version keep running meanwhile.
//
// No migration can do this, because a concurrent build runs outside a transaction, and waits for
// every prepared branch.

#include "participant-sdk/src/postgres/schema/schema_upgrade.hpp"

#include <expected>

namespace concordat::cli {

/// Has no time limit, and prints what it builds and waits for. After an error or an interruption,
/// the next call goes on.
[[nodiscard]] std::expected<void, PostgresError>
build_age_indexes(const postgres::SchemaPlace& place);

} // namespace concordat::cli
