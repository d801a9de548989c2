#pragma once

// Which database has a participant's name, and which address gets its calls. When a service
// registers at its start, or renews while it runs:
//
//   its database is      and                                          then
//   another              the name is pinned, or the holder answers    it is refused
//   another              otherwise                                    it takes name and address
//   the holder           it starts, and the address is silent         it takes the address
//   the holder           it renews and answers, and the address is    it takes the address
//                        that of a silent replica
//   the holder           otherwise                                    nothing changes
//
// A database that gets or has a name is pinned to it, until an operator removes the pin. Branches
// that have begun stay bound to their database, so a wrong choice here cannot misdirect them.
//
// Threading: a pure function.

#include "coordinator/core/client_requests.hpp"

#include <map>
#include <string>
#include <variant>
#include <vector>

namespace concordat::core::name_rule {

/// The ids of the database that has answered at each URL that was probed. None means silence.
using Answers = std::map<std::string, std::vector<DatabaseId>>;

struct Facts {
    const PutParticipantRequest& request; ///< It sets no pin, and is not for a plain service.
    const ParticipantDefinition* holder;  ///< Null if the name is free.
    const Answers& answers;
};

struct Accept {
    DatabaseId database;
    bool takes_address = false; ///< The request's URL replaces the registered one.
};
struct Refuse {};
/// The rule must be applied again, with the answer from this URL.
struct Probe {
    std::string url;
};
using Verdict = std::variant<Accept, Refuse, Probe>;

[[nodiscard]] Verdict judge(const Facts& facts);

} // namespace concordat::core::name_rule
