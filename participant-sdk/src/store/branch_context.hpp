#pragma once

// How a store keeps what a branch must remember beside its data: as text, in the form in which it
// arrived. So there is one decoder, and one set of limits.
//
// Threading: pure.

#include <concordat/resource.hpp>

#include <optional>
#include <string>
#include <string_view>

namespace concordat::store {

[[nodiscard]] std::string encode_context(const BranchContext& context);
/// Nothing: the text is no context.
[[nodiscard]] std::optional<BranchContext> decode_context(std::string_view text);

} // namespace concordat::store
