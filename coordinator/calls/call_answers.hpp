#pragma once

// The meaning of a participant's answer.
//
// What: HTTP status, headers and body of one answer, or of one part of a batch, become the
// alternative of CallResult that the core reacts to.
// Why so suspicious: participants are written by others. Whatever is not exactly an answer of the
// contract is Unknown, and the core asks again; nothing is ever read as consent by accident.
//
// Threading: pure functions.

#include "coordinator/core/participant_calls.hpp"
#include "participant-sdk/base/transport/message.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"

#include <chrono>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace concordat::calls {

using CallAnswer = core::CallResult::Answer;

/// Type and size of what somebody sent who does not speak the contract. Not a word of it: it may
/// quote the payload, and all clients read the detail of a transaction.
[[nodiscard]] std::string kind_of_body(const transport::Response& response);
/// ", a redirect to URL", or empty.
[[nodiscard]] std::string redirect_in(const transport::Response& response);

[[nodiscard]] CallAnswer answer_from(core::Operation operation, const wire::BranchAnswer& answer);

[[nodiscard]] std::optional<core::FirstUse> first_use_in(const wire::BranchAnswer& answer);
/// The ids in a header Concordat-Database. Nothing if it holds anything else.
[[nodiscard]] std::optional<std::vector<core::DatabaseId>> parse_databases(std::string_view header);

/// The answer to a single call. It sets `first_use`, if that is given.
[[nodiscard]] CallAnswer answer_from(core::Operation operation, const transport::Response& response,
                                     std::optional<core::FirstUse>* first_use = nullptr);

[[nodiscard]] CallAnswer answer_to_ballot(int status, std::string_view body);

/// The answers to a batch, in its order; `operations` says what was asked. `first_uses` is empty,
/// or has a place for each.
[[nodiscard]] std::vector<CallAnswer>
answers_from_batch(const std::vector<core::Operation>& operations,
                   const transport::Response& response,
                   std::span<std::optional<core::FirstUse>> first_uses = {});

/// The participant has not seen the call. Only a one-phase commit must be told from an unknown
/// effect: as long as nothing was sent its transaction can still be aborted. Elsewhere the detail
/// is worth more to people.
[[nodiscard]] CallAnswer not_sent(core::Operation operation, const std::string& detail);

} // namespace concordat::calls
