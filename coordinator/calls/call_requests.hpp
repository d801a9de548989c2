#pragma once

// A call of the core as the participant contract spells it. Used by the caller and by the
// simulator, so that both send the same.
//
// Threading: pure.

#include "coordinator/core/participant_calls.hpp"
#include "participant-sdk/base/transport/client.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"

#include <string>
#include <vector>

namespace concordat::calls {

/// `coordinators`: base URLs at which the participant may inquire; told with PREPARE only.
[[nodiscard]] wire::BranchRequest branch_request(const core::ParticipantCall& call,
                                                 const std::vector<std::string>& coordinators);
/// Of a call that has a ballot.
[[nodiscard]] transport::OutboundRequest ballot_request(const core::ParticipantCall& call);

} // namespace concordat::calls
