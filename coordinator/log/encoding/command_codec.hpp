#pragma once

// Encoding of log entries: eight bytes of version and length, protobuf
// (command.proto), zeros up to a multiple of eight (libraft wants that). A node that meets
// something it does not know gets an error instead of a guess, and stops before applying it
// (rolling upgrade).
//
// Pure functions; any thread.

#include "coordinator/core/commands.hpp"

#include <expected>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::log {

[[nodiscard]] std::string encode_commands(std::span<const core::Command> commands);
[[nodiscard]] std::expected<std::vector<core::Command>, std::string>
decode_commands(std::string_view bytes);
/// The level in the frame of an entry that this node has encoded or decoded.
[[nodiscard]] core::Level level_of_entry(std::string_view bytes);

} // namespace concordat::log
