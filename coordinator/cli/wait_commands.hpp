#pragma once

// `concordat txn waits` and `concordat txn resolve`, and the waits in `concordat cluster status`.
//
// Threading: one thread.

#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/group_findings.hpp"

#include <string>

namespace concordat::cli {

void add_wait_commands(CommandLine& line, CLI::App& group); ///< of `txn`

/// Asks the node at `url` for the waits. One that needs attention is a trouble, and so is a list
/// that cannot be read.
void add_waits_to(GroupFindings& findings, Settings settings, const std::string& url);

} // namespace concordat::cli
