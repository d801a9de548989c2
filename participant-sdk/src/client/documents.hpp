#pragma once

// The JSON of the coordinator's API, as far as the client needs it.
//
// Threading: pure functions. Errors: a body that cannot be understood is a ClientError "bad-answer"
// whose effect is unknown. Members that this version does not know are skipped.

#include <concordat/client.hpp>

#include <chrono>
#include <string>
#include <string_view>

namespace concordat::client {

using vocabulary::Mode;

[[nodiscard]] std::string write_submission(const Submission& submission, Mode mode,
                                           bool joined = false);
[[nodiscard]] std::string write_branch(const BranchOrder& branch);
[[nodiscard]] std::string write_step(const StepOrder& step);
[[nodiscard]] std::string write_commit(const std::vector<std::string>& steps, WaitFor wait_for);
[[nodiscard]] std::string write_wait_for(WaitFor wait_for);
[[nodiscard]] std::string write_registration(const ParticipantRegistration& where,
                                             bool wants_secret = false);
[[nodiscard]] std::string write_duration(std::chrono::milliseconds duration); ///< "250ms"

[[nodiscard]] ClientResult<TransactionStatus> read_transaction(std::string_view body);
[[nodiscard]] ClientResult<BranchStatus> read_step(std::string_view body);
[[nodiscard]] ClientResult<std::uint16_t> read_branch_number(std::string_view step);
/// The clock's epoch if the transaction names no time, as after its record is forgotten.
[[nodiscard]] std::chrono::system_clock::time_point
read_creation_time(std::string_view transaction);
/// Of any answer that is not 2xx, also one that some proxy made.
[[nodiscard]] ClientError read_problem(int status, std::string_view body);

/// An error of the caller's own, found before anything is sent; empty = none.
[[nodiscard]] std::string check_payload(std::string_view payload);
[[nodiscard]] std::string check_payloads(const Submission& submission);

} // namespace concordat::client
