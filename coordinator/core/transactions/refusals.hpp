#pragma once

// What clients hear whose request cannot be served.

#include "coordinator/core/client_requests.hpp"
#include "coordinator/core/turn.hpp"

#include <string>

namespace concordat::core {

inline constexpr const char* waits_for_locks = "the transaction still waits for its locks";

[[nodiscard]] Rejected rejected(RejectCode code, std::string detail);
/// It may be served in a moment.
[[nodiscard]] Rejected overloaded(Limit limit, std::string detail);
/// For who comes too late: what was decided, and why.
[[nodiscard]] std::string already(const Decide& decision);
/// With the way out, unless an operator has paused it.
[[nodiscard]] std::string why_paused(const ParticipantName& name, PauseCause cause);
/// False if another caller has begun the transaction. For `owner`, see EnlistRequest.
[[nodiscard]] bool belongs_to(const Begin& begin, const std::string& owner) noexcept;
/// True: another caller than `owner` has begun it, and the request has its refusal.
[[nodiscard]] bool is_of_other_caller(Turn& turn, RequestToken token, const Begin& begin,
                                      const std::string& owner);

} // namespace concordat::core
