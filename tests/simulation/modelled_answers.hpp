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

inline std::unexpected<postgres::SqlError> not_serializable() {
    return failed(postgres::sqlstate::serialization_failure,
                  "could not serialize access due to concurrent update");
}

inline postgres::Rows one_row(std::vector<postgres::Rows::Cell> cells,
                              std::string tag = "SELECT 1") {
    postgres::Rows::Table table;
    table.push_back(std::move(cells));
    return {std::move(table), std::move(tag)};
}

inline postgres::Rows truth(bool value) {
    return one_row({value ? "t" : "f"});
}

} // namespace concordat::simulation
