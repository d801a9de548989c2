#include "coordinator/calls/plain/text_templates.hpp"

#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/json_text.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace concordat::calls::plain {
namespace {

constexpr std::size_t longest_text = 1UL << 20;

/// Some text, and the pointer that follows it.
struct TextPiece {
    std::string_view text;
    std::string_view pointer; ///< empty at the end
};

std::vector<TextPiece> pieces_of(std::string_view text) {
    std::vector<TextPiece> pieces;
    while (!text.empty()) {
        const std::size_t open = text.find("{/");
        const std::size_t close = text.find('}', open);
        if (close == std::string_view::npos) {
            pieces.push_back({text, open == std::string_view::npos ? "" : "?"});
            break;
        }
        pieces.push_back({text.substr(0, open), text.substr(open + 1, close - open - 1)});
        text.remove_prefix(close + 1);
    }
    return pieces;
}

/// The value, if `json` is an object with this member and no other.
std::optional<std::string_view> only_member(std::string_view json, std::string_view name) {
    wire::JsonReader reader(json);
    std::size_t members = 0;
    bool has_name = false;
    std::optional<std::string_view> value;
    const auto take = [&](std::string_view key) {
        ++members;
        has_name = key == name;
        value = reader.raw();
    };
    const bool is_object = reader.next() == '{' && reader.lenient_object(take);
    return is_object && members == 1 && has_name ? value : std::nullopt;
}

} // namespace

std::vector<std::string> TextTemplate::pointers() const {
    std::vector<std::string> all;
    for (const TextPiece& piece : pieces_of(text)) {
        if (!piece.pointer.empty()) {
            all.emplace_back(piece.pointer);
        }
    }
    return all;
}

Filled TextTemplate::fill(const Values& values) const {
    std::string filled;
    for (const TextPiece& piece : pieces_of(text)) {
        Filled value = piece.pointer.empty() ? Filled{} : text_at(piece.pointer, values);
        if (!value) {
            return value;
        }
        filled.append(piece.text).append(encodes ? transport::percent_encode(*value) : *value);
        if (filled.size() > longest_text) {
            return std::unexpected("makes a text of more than 1 MiB");
        }
    }
    std::string json;
    wire::append_json_string(json, filled);
    return json;
}

std::optional<TextTemplate> text_template_of(std::string_view json) {
    const std::string_view inner = only_member(json, "$").value_or("null");
    const auto encoded = only_member(inner, "encoded");
    const auto text = encoded ? encoded : only_member(inner, "text");
    if (!text || !text->starts_with('"')) {
        return std::nullopt;
    }
    return TextTemplate{text_of_value(*text).value_or(""), encoded.has_value()};
}

std::vector<TextTemplate> text_templates_in(std::string_view json) {
    std::vector<TextTemplate> all;
    for (const std::string_view leaf : leaves_of(json)) {
        if (auto text = text_template_of(leaf)) {
            all.push_back(std::move(*text));
        }
    }
    return all;
}

Filled text_at(std::string_view pointer, const Values& values) {
    const auto found = find_value(values, pointer);
    if (!found) {
        return std::unexpected("finds nothing at " + std::string(pointer));
    }
    if (auto text = text_of_value(*found)) {
        return std::move(*text);
    }
    return std::unexpected("cannot put " + std::string(pointer) +
                           " into a text: it must be a text, a number, true or false");
}

std::string unfilled_pointer_in(std::string_view json) {
    constexpr std::array<std::string_view, 11> roots{"xid",     "step",    "key",    "hook",
                                                     "payload", "results", "result", "metadata",
                                                     "status",  "headers", "body"};
    for (const std::string_view leaf : leaves_of(json)) {
        const std::string text = text_of_value(leaf).value_or("");
        for (const TextPiece& piece : pieces_of(text)) {
            if (std::ranges::find(roots, root_of(piece.pointer)) != roots.end()) {
                return '{' + std::string(piece.pointer) + '}';
            }
        }
    }
    return {};
}

} // namespace concordat::calls::plain
