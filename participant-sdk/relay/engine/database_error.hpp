// How a call to any database fails.
#pragma once

#include <expected>
#include <string>

namespace concordat::relay {

struct DatabaseError {
    bool connection_lost = false; // the effect of the statement is unknown
    std::string detail;           // one line
};

template <typename Value = void>
using OrError = std::expected<Value, DatabaseError>;

template <typename Value>
[[nodiscard]] OrError<> without_value(const OrError<Value>& result) {
    return result ? OrError<>() : std::unexpected(result.error());
}

} // namespace concordat::relay
