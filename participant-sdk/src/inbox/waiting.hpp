// Tells which exceptions of a handler let its record wait, without using up an attempt.
#pragma once

#include <concordat/error.hpp>
#include <concordat/votes.hpp>

#include <exception>
#include <expected>

namespace concordat::inbox {

// A handler passes an error of the client on by calling value() of the result.
[[nodiscard]] inline bool asks_to_wait(const std::exception& thrown) noexcept {
    if (const auto* failed = dynamic_cast<const std::bad_expected_access<ClientError>*>(&thrown)) {
        return must_wait(failed->error());
    }
    if (const auto* failed =
            dynamic_cast<const std::bad_expected_access<TransactionError>*>(&thrown)) {
        return must_wait(failed->error());
    }
    return dynamic_cast<const TryLater*>(&thrown) != nullptr;
}

} // namespace concordat::inbox
