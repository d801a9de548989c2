#pragma once

// How a participant names its database in a registration and in the answer 421.

#include "participant-sdk/base/wire/participant_contract.hpp"

#include <algorithm>
#include <chrono>
#include <span>
#include <string>

namespace concordat::wire {

/// A node may hold a registration this long while it asks the database that has the name.
inline constexpr std::chrono::seconds longest_registration_hold{3};

/// The value of database_header for sorted ids.
[[nodiscard]] inline std::string list_of_ids(std::span<const std::string> ids) {
    std::string list;
    for (const std::string& id : ids.first(std::min(ids.size(), max_database_ids))) {
        list += list.empty() ? "" : ",";
        list += id;
    }
    return list;
}

} // namespace concordat::wire
