#pragma once

// Texts that the check of a participant builds or reads.
//
// Threading: no shared state.

#include "coordinator/cli/json_members.hpp"

#include <expected>
#include <string>
#include <string_view>

namespace concordat::cli::contract {

[[nodiscard]] std::string replaced(std::string text, std::string_view what, const std::string& by);
/// Runs a command of the user in a shell, with `name` as $1. The error is a sentence.
[[nodiscard]] std::expected<std::string, std::string> output_of(const std::string& command,
                                                                const std::string& name);
/// The same JSON value with its members in reverse order.
[[nodiscard]] std::string reordered(const std::string& text);
/// The body of a step that is a ballot, with this capability unless the step has its own.
[[nodiscard]] std::string ballot_of(const Json& step, const char* capability);
/// Describes the call that a step of vectors.json sends.
[[nodiscard]] std::string words_of(const Json& step);
/// Why a coordinator cannot use this answer to a step of a saga. Empty if it can.
[[nodiscard]] std::string breach_in(int status, const std::string& body);

} // namespace concordat::cli::contract
