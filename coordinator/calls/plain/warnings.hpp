#pragma once

// What is well-formed in the registration of a plain service, but wrong or probably not meant. The
// reader cannot reject it, because an earlier version has stored such registrations.
//
// Threading: pure functions.

#include "coordinator/core/plain_service.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"

#include <string>
#include <vector>

namespace concordat::calls::plain {

/// What leads to wrong outcomes. A new or changed description must have none of these.
[[nodiscard]] std::vector<wire::Complaint> mistakes_in(const core::PlainService& service);

/// Sentences that begin with the JSON pointer of their place in the registration. They include the
/// mistakes.
[[nodiscard]] std::vector<std::string> warnings_about(const core::PlainService& service);

} // namespace concordat::calls::plain
