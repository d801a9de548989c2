#pragma once

// Texts with values in them: {"$": {"text": "Order {/xid}"}}. With "encoded" in the place of "text"
// each value is percent-encoded, so the service can decode it exactly.
//
// Why below "$": 0.4.0 rejects this form, and sends every other one as it is. So no registration
// that exists changes its requests.
//
// Threading: pure functions. Errors: the end of a sentence.

#include "coordinator/calls/plain/templates.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::calls::plain {

/// "{/" opens a pointer, and the next "}" closes it. All other braces are text.
struct TextTemplate {
    std::string text;
    bool encodes = false;

    /// A pointer without its "}" counts as the pointer "?".
    [[nodiscard]] std::vector<std::string> pointers() const;
    /// A JSON string.
    [[nodiscard]] Filled fill(const Values& values) const;
};

/// Nothing if the JSON value is not a text template.
[[nodiscard]] std::optional<TextTemplate> text_template_of(std::string_view json);
/// The text templates at any depth of a JSON template.
[[nodiscard]] std::vector<TextTemplate> text_templates_in(std::string_view json);
/// What a text shows for the pointer.
[[nodiscard]] Filled text_at(std::string_view pointer, const Values& values);

/// The first "{/xid}" or the like in a plain string of a JSON template. It is sent as it is, which
/// is rarely meant. Empty if there is none.
[[nodiscard]] std::string unfilled_pointer_in(std::string_view json);

} // namespace concordat::calls::plain
