#pragma once

// How a store keeps what a branch must remember beside its data: as text, in the form in which it
// arrived. So there is one decoder, and one set of limits.
//
// Threading: pure.

#include "participant-sdk/base/wire/participant_contract.hpp"

#include <concordat/resource.hpp>
#include <concordat/vocabulary.hpp>

#include <optional>
#include <string>
#include <string_view>

namespace concordat::store {

[[nodiscard]] std::string
encode_context(const BranchContext& context,
               vocabulary::Operation operation = vocabulary::Operation::prepare);
/// Whether the text is the context of a commit in one phase.
[[nodiscard]] bool is_one_phase(std::string_view text);
/// Nothing: the text is no context.
[[nodiscard]] std::optional<BranchContext> decode_context(std::string_view text);
/// Moves the context out of a call.
[[nodiscard]] BranchContext take_context(wire::BranchRequest& request);

} // namespace concordat::store
