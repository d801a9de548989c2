#pragma once

// Turns a stored reason into the members `reason` and `kind` of an answer. The way into the store
// is escaped_reason() in <concordat/resource.hpp>.

#include "participant-sdk/base/wire/participant_contract.hpp"

#include <string>

namespace concordat::participant {

/// Without a reason the answer gets no kind: the store may not know why the branch was aborted.
void set_refusal(wire::BranchAnswer& answer, std::string stored_reason);

/// Coordinators before 0.3.0 reject an answer with a member that they do not know. Only a call for
/// a step shows that its sender is newer. Elsewhere the mark in the reason gives the kind.
void drop_members_of_steps(wire::BranchAnswer& answer);

} // namespace concordat::participant
