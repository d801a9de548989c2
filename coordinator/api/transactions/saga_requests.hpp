#pragma once

// Steps of sagas in requests, and what an operator says of one.
//
// Threading: pure functions. Errors: complaints with JSON pointers; the request had no effect.

#include "coordinator/api/body_reading.hpp"
#include "coordinator/core/client_requests.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace concordat::api {

/// [{name, participant, payload, timeout?, after?, uses?, pivot?, delay?, compensation?}]. Names
/// stand for earlier steps only, so no circle can be written.
void read_steps(wire::JsonReader& reader, std::vector<core::BranchSpec>& out);

/// One step of an interactive saga: {name, participant, payload, timeout?, compensation}. It comes
/// after all that are done already. Another participant cannot undo it: the step's own writes that
/// down with the step, for a program that comes back under the same xid.
/// A joined step may also have `counts` or `failure`, which do not make it another step.
[[nodiscard]] Decoded<core::StepRequest> decode_step(std::string_view body);

/// {STEP: count, …}
void read_counts(wire::JsonReader& reader, core::PartCounts& out);

/// What a step adds to the digest of a submission; see digest_of().
void append_step(std::string& out, const core::Step& step);

/// {step, reason, force?}
struct SettleBody {
    std::string step;
    std::string reason;
    bool force = false;
};
[[nodiscard]] Decoded<SettleBody> decode_settle(std::string_view body);

/// {step, undo?, done, result?, reason}: all of the request but the xid, and who says it.
[[nodiscard]] Decoded<core::AnswerRequest> decode_answer(std::string_view body);

} // namespace concordat::api
