#pragma once

// Copies registrations of participants between groups. Once the groups have one list, the nodes
// send each change to all of them.
//
// Threading: one thread; calls block. Errors: the exit code; the sentence is on stderr already.

#include "coordinator/cli/json_members.hpp"
#include "coordinator/cli/session.hpp"

#include <expected>
#include <map>
#include <string>

namespace concordat::cli {

/// By name, as GET /v1/participants has them. Each member is its JSON text.
using Registrations = std::map<std::string, Json>;

[[nodiscard]] std::expected<Registrations, ExitCode> read_registrations(Session& group);
/// The value of a member that is a string, and otherwise an empty one.
[[nodiscard]] std::string text_in(const Json& participant, const char* name);
/// By its database if both have one, and else by its URL and functions.
[[nodiscard]] bool is_same_service(const Json& left, const Json& right);
/// Registers the participant as another group has it, with its database and its pause.
[[nodiscard]] std::expected<void, ExitCode> copy_registration(Session& group,
                                                              const Json& participant);

} // namespace concordat::cli
