#pragma once

// Headers of the coordinator's call that a thread works on. They carry the metadata of a
// transaction that the participant's registration asks for.

#include <optional>
#include <string>
#include <string_view>

namespace concordat {

/// Within the function that does, undoes, confirms or releases a branch. The name's case does not
/// count. A reservation keeps the headers that carry metadata, so its recovery has them too.
/// Nothing: there is no such header. Any thread.
[[nodiscard]] std::optional<std::string> call_header(std::string_view name);

} // namespace concordat
