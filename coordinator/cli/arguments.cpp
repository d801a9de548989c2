#include "coordinator/cli/arguments.hpp"

#include "participant-sdk/base/wire/duration_text.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/text_file.hpp"

#include <fmt/format.h>

#include <iostream>
#include <iterator>

namespace concordat::cli {

bool split_pair(const std::string& text, const char* option, std::string& name,
                std::string& value) {
    const std::size_t equals = text.find('=');
    if (equals == std::string::npos || equals == 0) {
        fmt::print(stderr, "concordat: {} {}: is not NAME=VALUE\n", option, text);
        return false;
    }
    name = text.substr(0, equals);
    value = text.substr(equals + 1);
    return true;
}

std::string not_empty(const std::string& value) {
    return value.empty() ? "must not be empty" : "";
}

std::string as_seconds(const std::string& value) {
    const auto duration = wire::parse_duration(value);
    return duration ? fmt::format("{}", std::chrono::duration<double>(*duration).count()) : value;
}

std::optional<std::string> read_all(const std::string& file) {
    const bool is_input = file == "-";
    auto text = is_input ? wire::text_as_saved(std::string(std::istreambuf_iterator(std::cin), {}))
                         : wire::read_text_file(file);
    if (!text) {
        fmt::print(stderr, "concordat: {}{}\n", is_input ? "standard input " : "", text.error());
        return std::nullopt;
    }
    return std::move(*text);
}

bool is_json(const std::string& text, const std::string& source) {
    const std::string why_not = wire::why_no_value(text);
    if (!why_not.empty()) {
        fmt::print(stderr, "concordat: {} {}\n", source, why_not);
    }
    return why_not.empty();
}

std::vector<std::string> split_at(const std::string& text, char separator) {
    std::vector<std::string> pieces;
    for (std::size_t begin = 0; begin <= text.size();) {
        const std::size_t end = std::min(text.find(separator, begin), text.size());
        pieces.push_back(text.substr(begin, end - begin));
        begin = end + 1;
    }
    return pieces;
}

} // namespace concordat::cli
