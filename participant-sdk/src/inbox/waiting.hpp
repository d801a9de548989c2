// Tells which exceptions of a handler let its record wait, without using up an attempt.
#pragma once

#include "participant-sdk/base/wire/unreadable_response.hpp"

#include <concordat/error.hpp>
#include <concordat/inbox.hpp>
#include <concordat/votes.hpp>

#include <exception>
#include <expected>

namespace concordat::inbox {

// A handler passes an error on by calling value() of the result.
template <class Passed>
[[nodiscard]] bool passes_on_outage(const std::exception& thrown) noexcept {
    const auto* failed = dynamic_cast<const std::bad_expected_access<Passed>*>(&thrown);
    return failed != nullptr && must_wait(failed->error()) &&
           !failed->error().detail.contains(wire::unreadable_response);
}

[[nodiscard]] inline bool asks_to_wait(const std::exception& thrown) noexcept {
    return passes_on_outage<ClientError>(thrown) || passes_on_outage<TransactionError>(thrown) ||
           passes_on_outage<concordat::Error>(thrown) ||
           dynamic_cast<const TryLater*>(&thrown) != nullptr;
}

} // namespace concordat::inbox
