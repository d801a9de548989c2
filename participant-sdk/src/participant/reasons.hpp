#pragma once

// Turns a stored reason into the members `reason`, `kind`, `code` and `details` of an answer. The
// way into the store is stored_reason() in <concordat/resource.hpp>.

#include "participant-sdk/base/wire/participant_contract.hpp"

#include <string_view>

namespace concordat::participant {

/// Without a reason the answer gets no kind: the store may not know why the branch was aborted.
void set_refusal(wire::BranchAnswer& answer, std::string_view stored);

} // namespace concordat::participant
