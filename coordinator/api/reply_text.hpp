#pragma once

// Pieces of the API's answers. They are written by appending to one string, with these and
// participant-sdk/base/wire/json_text.hpp: answers are small and frequent, a document tree would
// cost more than the decision.
//
// Threading: pure functions.

#include "coordinator/calls/fields.hpp"
#include "coordinator/core/ids.hpp"
#include "participant-sdk/base/wire/json_text.hpp"

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace concordat::api {

using calls::append_metadata;

/// Appends a quoted RFC 3339 UTC time with milliseconds: "2026-01-31T08:00:00.000Z".
void append_time(std::string& out, core::WallTime time);

/// Adds a list to the object that `writer` writes to `out`; `append(item)` writes one item.
template <class Items, class Append>
void append_list(std::string& out, wire::ObjectWriter& writer, std::string_view name,
                 const Items& items, Append&& append) {
    writer.key(name);
    out += '[';
    bool first = true;
    for (const auto& item : items) {
        out += first ? "" : ",";
        first = false;
        append(item);
    }
    out += ']';
}

} // namespace concordat::api
