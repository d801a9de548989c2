// Counts repeats in the positions, for `concordat inbox status`. Errors: throws as libpqxx does.
#pragma once

#include "participant-sdk/src/inbox/record.hpp"

#include <pqxx/pqxx>

#include <map>

namespace concordat::inbox {

void add_skipped(pqxx::work& work, const std::string& consumer,
                 const std::map<Partition, std::int64_t>& repeats);

} // namespace concordat::inbox
