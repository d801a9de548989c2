#pragma once

// What the modelled server answers with.

#include "participant-sdk/src/postgres/connection.hpp"

#include <expected>
#include <string>
#include <string_view>
#include <utility>

namespace concordat::simulation {

inline std::unexpected<postgres::SqlError> failed(std::string_view state, std::string message) {
    return std::unexpected(postgres::SqlError{std::string(state), std::move(message), false});
}

/// No rows, and the command's tag.
inline postgres::Rows tagged(std::string tag) {
    return {{}, std::move(tag)};
}

} // namespace concordat::simulation
