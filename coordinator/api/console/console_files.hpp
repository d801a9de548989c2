#pragma once

// The console: a page for people, in coordinator/console, which uses the public API and nothing
// else. Its files are a part of the program and tell nothing, so everybody may read them.
//
// Threading: pure functions.

#include "participant-sdk/base/transport/message.hpp"

#include <optional>
#include <span>
#include <string_view>

namespace concordat::api {

struct ConsoleFile {
    std::string_view name;
    std::string_view content;
    std::string_view tag; ///< of this content
};
[[nodiscard]] std::span<const ConsoleFile> console_files() noexcept;

/// Of GET for `/`, which leads there, and for what lies below /console/. Nothing: it is another
/// path.
[[nodiscard]] std::optional<transport::Response> console_answer(const transport::Request& request);

} // namespace concordat::api
