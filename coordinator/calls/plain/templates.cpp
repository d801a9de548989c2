#include "coordinator/calls/plain/templates.hpp"

#include "coordinator/calls/plain/text_templates.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/json_text.hpp"

#include <algorithm>
#include <utility>

namespace concordat::calls::plain {
namespace {

using wire::JsonReader;

/// Of a body or a form: a payload can stand in one several times.
constexpr std::size_t largest_filled = 1UL << 20;
constexpr std::size_t longest_segment = 1024;

/// Calls `take(name, value)` for each member or element. False: it is neither an object nor an
/// array.
template <class Take>
bool for_each_item(std::string_view json, const Take& take) {
    JsonReader reader(json);
    if (reader.next() == '{') {
        return reader.lenient_object([&](std::string_view name) {
            const std::string key(name);
            take(key, reader.raw().value_or(""));
        });
    }
    return reader.next() == '[' && reader.array([&](std::size_t index) {
        take(std::to_string(index), reader.raw().value_or(""));
    });
}

std::string unescaped(std::string_view part) {
    std::string name;
    for (std::size_t at = 0; at < part.size(); ++at) {
        const bool is_escape = part[at] == '~' && at + 1 < part.size();
        name += is_escape ? (part[++at] == '1' ? '/' : '~') : part[at];
    }
    return name;
}

/// Of {"$": …}; nothing for all other values.
std::optional<std::string> pointer_of(std::string_view json) {
    std::size_t members = 0;
    std::optional<std::string> pointer;
    for_each_item(json, [&](const std::string& name, std::string_view value) {
        ++members;
        if (name == "$") {
            pointer = JsonReader(value).string().value_or("?");
        }
    });
    return members == 1 ? pointer : std::nullopt;
}

std::unexpected<std::string> nothing_at(std::string_view pointer) {
    return std::unexpected("finds nothing at " + std::string(pointer));
}

std::unexpected<std::string> too_large() {
    return std::unexpected<std::string>("makes a body of more than 1 MiB");
}

/// Calls `text` and `pointer` for the pieces of a path, in their order.
template <class Text, class Pointer>
void split_path(std::string_view path, const Text& text, const Pointer& pointer) {
    while (!path.empty()) {
        const std::size_t open = path.find('{');
        const std::size_t close = path.find('}', open);
        if (close == std::string_view::npos) {
            text(path);
            return;
        }
        text(path.substr(0, open));
        pointer(path.substr(open + 1, close - open - 1));
        path.remove_prefix(close + 1);
    }
}

struct Form {
    std::string text;
    /// Each name repeats those of its parents. Building it takes time even if it has no value, so
    /// the names have a limit of their own.
    std::size_t bytes_of_names = 0;

    [[nodiscard]] bool is_too_large() const {
        return text.size() > largest_filled || bytes_of_names > 16 * largest_filled;
    }
};

void append_fields(Form& form, const std::string& name, std::string_view json) {
    form.bytes_of_names += name.size();
    if (const auto text = text_of_value(json)) {
        form.text += (form.text.empty() ? "" : "&") + transport::percent_encode(name) + '=' +
                     transport::percent_encode(*text);
        return;
    }
    for_each_item(json, [&](const std::string& item, std::string_view value) {
        if (!form.is_too_large()) {
            append_fields(form, name.empty() ? item : name + '[' + item + ']', value);
        }
    });
}

} // namespace

bool is_pointer(std::string_view text) noexcept {
    for (std::size_t at = text.find('~'); at != std::string_view::npos;
         at = text.find('~', at + 1)) {
        if (at + 1 == text.size() || (text[at + 1] != '0' && text[at + 1] != '1')) {
            return false;
        }
    }
    return text.empty() || text.starts_with('/');
}

std::string_view root_of(std::string_view pointer) noexcept {
    return pointer.empty() ? pointer : pointer.substr(1, pointer.find('/', 1) - 1);
}

std::optional<std::string_view> find_value(std::string_view json, std::string_view pointer) {
    std::optional<std::string_view> found = JsonReader(json).raw();
    while (found && !pointer.empty()) {
        const std::string_view part = root_of(pointer);
        pointer.remove_prefix(1 + part.size());
        const std::string wanted = unescaped(part);
        for_each_item(std::exchange(found, std::nullopt).value_or(""),
                      [&](const std::string& name, std::string_view value) {
                          found = name == wanted ? value : found;
                      });
    }
    return found;
}

std::optional<std::string_view> find_value(const Values& values, std::string_view pointer) {
    const auto root = values.find(root_of(pointer));
    if (root == values.end()) {
        return std::nullopt;
    }
    pointer.remove_prefix(1 + root->first.size());
    return root->first == "headers" ? find_value(root->second, wire::in_lower_case(pointer))
                                    : find_value(root->second, pointer);
}

std::optional<std::string> text_of_value(std::string_view json) {
    JsonReader reader(json);
    const char first = reader.next();
    if (first == '"') {
        return reader.string();
    }
    return first == '{' || first == '[' || first == 'n' || first == '\0'
               ? std::nullopt
               : std::optional{std::string(json)};
}

std::vector<std::string> pointers_in_json(std::string_view json) {
    if (auto pointer = pointer_of(json)) {
        const auto text = text_template_of(json);
        return text ? text->pointers() : std::vector{std::move(*pointer)};
    }
    std::vector<std::string> all;
    for_each_item(json, [&all](const std::string&, std::string_view value) {
        std::ranges::move(pointers_in_json(value), std::back_inserter(all));
    });
    return all;
}

std::vector<std::string> pointers_in_path(std::string_view path) {
    std::vector<std::string> all;
    split_path(
        path, [](std::string_view) {},
        [&all](std::string_view pointer) { all.emplace_back(pointer); });
    return all;
}

std::vector<std::string_view> leaves_of(std::string_view json) {
    std::vector<std::string_view> all;
    const auto take = [&all](const std::string&, std::string_view value) {
        std::ranges::copy(leaves_of(value), std::back_inserter(all));
    };
    if (pointer_of(json) || !for_each_item(json, take)) {
        all.push_back(json);
    }
    return all;
}

Filled fill_json(std::string_view json, const Values& values) {
    if (const auto pointer = pointer_of(json)) {
        if (const auto text = text_template_of(json)) {
            return text->fill(values);
        }
        const auto found = find_value(values, *pointer);
        return found ? Filled{std::string(*found)} : nothing_at(*pointer);
    }
    const bool is_object = JsonReader(json).next() == '{';
    Filled out{is_object ? "{" : "["};
    const bool has_items =
        for_each_item(json, [&](const std::string& name, std::string_view value) {
            const Filled item = out ? fill_json(value, values) : out;
            if (!item || out->size() + item->size() > largest_filled) {
                out = item ? too_large() : item;
                return;
            }
            *out += out->size() == 1 ? "" : ",";
            if (is_object) {
                wire::append_json_string(*out, name);
                *out += ':';
            }
            *out += *item;
        });
    if (!has_items) {
        return std::string(json);
    }
    return out ? Filled{*out + (is_object ? '}' : ']')} : out;
}

Filled fill_segment(std::string_view pointer, const Values& values) {
    const auto found = find_value(values, pointer);
    if (!found) {
        return nothing_at(pointer);
    }
    const auto text = text_of_value(*found);
    if (!text || text->empty() || *text == "." || *text == ".." || text->size() > longest_segment) {
        return std::unexpected("cannot put " + std::string(pointer) +
                               " into its path: it must be a number, or a text of 1 to " +
                               std::to_string(longest_segment) +
                               R"( bytes other than "." and "..")");
    }
    return transport::percent_encode(*text);
}

Filled fill_path(std::string_view path, const Values& values) {
    return fill_known_segments(path, values, [](std::string_view) { return true; });
}

Filled fill_known_segments(std::string_view path, const Values& values,
                           bool (*is_known)(std::string_view pointer)) {
    Filled out;
    const auto append = [&out](const Filled& piece) {
        if (out) {
            out = piece ? Filled{*out + *piece} : piece;
        }
    };
    split_path(
        path, [&](std::string_view text) { append(std::string(text)); },
        [&](std::string_view pointer) {
            append(is_known(pointer) ? fill_segment(pointer, values)
                                     : Filled{'{' + std::string(pointer) + '}'});
        });
    return out;
}

Filled as_form(std::string_view json) {
    if (JsonReader(json).next() != '{') {
        return std::unexpected("sends a form, for which it needs an object");
    }
    Form form;
    append_fields(form, {}, json);
    return form.is_too_large() ? too_large() : Filled{std::move(form.text)};
}

} // namespace concordat::calls::plain
