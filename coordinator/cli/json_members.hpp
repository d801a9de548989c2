#pragma once

// Members of the JSON documents that the command line prints.
//
// Pure functions, except printed_raw, which writes to stdout.

#include <nlohmann/json.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace concordat::cli {

using Json = nlohmann::json;

/// The document; nothing when it is not an object.
[[nodiscard]] std::optional<Json> parse(const std::string& text);
/// A member as a cell of a table; empty when it is absent or null.
[[nodiscard]] std::string cell(const Json& object, const char* name);
/// 0 unless the member is a whole number.
[[nodiscard]] std::uint64_t number_in(const Json& object, const char* name);
/// The elements of an array member; none when it is absent.
[[nodiscard]] std::vector<Json> items(const Json& object, const char* name);
/// Prints the document as it is when JSON is wanted or there is nothing better.
[[nodiscard]] bool printed_raw(const std::string& body, bool json,
                               const std::optional<Json>& document);

} // namespace concordat::cli
