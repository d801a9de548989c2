#pragma once

// Replies of the core about transactions to HTTP answers.
//
// Rule: never 200 for something undecided. A decision is 200, an opened interactive transaction
// 201, everything that still runs 202 with Location and Retry-After.
//
// Threading: pure functions. Schemas: openapi.yaml.

#include "coordinator/core/client_requests.hpp"
#include "participant-sdk/base/transport/message.hpp"

#include <string>

namespace concordat::api {

/// What the client asked to wait for, which decides between 200 and 202.
enum class Awaited : std::uint8_t { opening, decision, completion };

/// Answer to a submission, commit or abort.
[[nodiscard]] transport::Response render_progress(const core::TransactionReply& reply,
                                                  Awaited awaited);
/// Answer to an enlistment: 201 and the transaction.
[[nodiscard]] transport::Response render_enlisted(const core::TransactionReply& reply);
/// What became of the step that was sent: 202 while it is not known. With `coordinators` it has the
/// PREPARE that the participant carries.
[[nodiscard]] transport::Response render_step(const core::TransactionReply& reply,
                                              const std::vector<std::string>* coordinators);
/// Answer to a read: the transaction with its timeline.
[[nodiscard]] transport::Response render_transaction(const core::TransactionReply& reply);
[[nodiscard]] transport::Response render_page(const core::TransactionPage& page);
[[nodiscard]] transport::Response render_summary(const core::SummaryReply& reply);
/// 200 with the outcome, 202 while there is none.
[[nodiscard]] transport::Response render_inquiry(const core::InquiryReply& reply);
/// The answer of the group as an acceptor, in the form in which participants answer ballots.
[[nodiscard]] transport::Response render_ballot(const core::BallotReply& reply);

} // namespace concordat::api
