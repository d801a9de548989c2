#include "coordinator/cli/json_members.hpp"

#include "participant-sdk/base/wire/characters.hpp"

#include <fmt/format.h>

namespace concordat::cli {

std::optional<Json> parse(const std::string& text) {
    Json document = Json::parse(text, nullptr, false);
    if (!document.is_object()) {
        return std::nullopt;
    }
    return document;
}

std::string cell(const Json& object, const char* name) {
    const auto found = object.find(name);
    if (found == object.end() || found->is_null()) {
        return {};
    }
    // Lines, tabs and control sequences would break the table, or act on the terminal.
    return wire::plain_text(found->is_string() ? found->get_ref<const std::string&>()
                                               : found->dump(),
                            std::string::npos);
}

std::uint64_t number_in(const Json& object, const char* name) {
    const auto found = object.find(name);
    return found != object.end() && found->is_number_unsigned() ? found->get<std::uint64_t>() : 0;
}

std::vector<Json> items(const Json& object, const char* name) {
    const auto found = object.find(name);
    return found != object.end() && found->is_array() ? found->get<std::vector<Json>>()
                                                      : std::vector<Json>{};
}

bool printed_raw(const std::string& body, bool json, const std::optional<Json>& document) {
    if (json || !document) {
        fmt::print("{}\n", body);
        return true;
    }
    return false;
}

} // namespace concordat::cli
