#pragma once

// `concordat group add`. It checks all groups before it changes one. Then it stores the list in the
// first group, whose log orders concurrent commands, in the new group, and in the others. Each
// step can be repeated.
//
// Threading: one thread; calls block. Errors: the exit code; the sentence is on stderr already.

#include "coordinator/cli/session.hpp"

#include <string>
#include <vector>

namespace concordat::cli {

struct NewGroup {
    std::string name;
    std::vector<std::string> urls;
    std::string first = "a"; ///< the name of the group at --server, if there is no list yet
    bool replaces = false;   ///< a listed group that is lost
};

[[nodiscard]] ExitCode add_group(Session& session, const NewGroup& wanted);

} // namespace concordat::cli
