#include "coordinator/api/transactions/result_search.hpp"

#include "participant-sdk/base/wire/json_reader.hpp"

#include <cstddef>

namespace concordat::api {
namespace {

constexpr std::size_t longest_value = 128;

/// Reads one value. Empty unless it is a number or a short text.
std::string read_short_value(wire::JsonReader& reader) {
    const char first = reader.next();
    const std::string value(first == '"' ? reader.string().value_or("")
                                         : std::string(reader.raw().value_or("")));
    const bool is_number = first == '-' || (first >= '0' && first <= '9');
    return (first == '"' || is_number) && value.size() <= longest_value ? value : std::string();
}

} // namespace

bool result_matches(const std::string& result, std::string_view wanted) {
    // Few results need to be parsed: without escapes, they contain the value as it is written.
    if (!result.contains(wanted.substr(wanted.find('=') + 1)) && !result.contains('\\')) {
        return false;
    }
    wire::JsonReader reader(result);
    if (reader.next() != '{') {
        return read_short_value(reader) == wanted;
    }
    bool is_found = false;
    reader.lenient_object([&](std::string_view name) {
        const std::string value = read_short_value(reader);
        is_found |=
            !value.empty() && (wanted == value || wanted == std::string(name) + '=' + value);
    });
    return is_found;
}

} // namespace concordat::api
