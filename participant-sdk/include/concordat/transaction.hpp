#pragma once

// Options and results of a transaction that is written as a function: Client::saga() of
// <concordat/saga.hpp>, and Joining::transaction() of <concordat/joining.hpp>.
//
// Threading: values.

#include <concordat/cxx23.hpp>

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

namespace concordat {

struct TransactionOptions {
    /// The coordinators abort the transaction if it is not decided within this time.
    std::optional<std::chrono::milliseconds> timeout{};
    std::map<std::string, std::string> metadata{};
};

/// Why a transaction, or a step of it, has no value.
struct TransactionError {
    enum class Kind : std::uint8_t {
        refused,   ///< a step or the function says no. If the function returns it, it aborts
        not_begun, ///< the function has not run
        aborted,   ///< nothing of the transaction stays
        stopped,   ///< this run of a saga cannot go on, and has decided nothing
        unknown,   ///< the transaction may have committed: ask for `xid`
    };
    Kind kind = Kind::unknown;
    std::string detail{}; ///< for people
    std::string xid{};
    /// With `stopped`: an earlier run has committed, and its results are forgotten. Do not repeat.
    bool already_committed = false;
    /// The cause is not the request's, but for example a paused participant or a missing leader.
    bool is_outage = false;
    std::string code{};    ///< of a refusal, or of the one that has aborted the transaction
    std::string details{}; ///< of that refusal: JSON text, or empty

    /// The result with which a function aborts its transaction.
    [[nodiscard]] static std::unexpected<TransactionError>
    refusal(std::string reason, std::string code = {}, std::string details = {}) {
        return std::unexpected(TransactionError{.kind = Kind::refused,
                                                .detail = std::move(reason),
                                                .code = std::move(code),
                                                .details = std::move(details)});
    }
};

template <class Value>
using TransactionResult = std::expected<Value, TransactionError>;

namespace client {

template <class Value>
struct ResultOfFunction {
    using Type = TransactionResult<Value>;
};
template <class Value>
struct ResultOfFunction<TransactionResult<Value>> : ResultOfFunction<Value> {};

/// The SDK's own. `run` gets `work` as a function that returns TransactionResult<void>. The value
/// of `work` is returned if `run` succeeds.
template <class... Arguments, class Work, class Run>
auto with_value_of(Work& work, const Run& run) {
    using Returned = std::remove_cvref_t<std::invoke_result_t<Work&, Arguments...>>;
    using Result = typename ResultOfFunction<Returned>::Type;
    std::optional<Result> result;
    TransactionResult<void> ended = run([&](Arguments... arguments) -> TransactionResult<void> {
        try {
            if constexpr (std::is_void_v<Returned>) {
                work(arguments...);
                result.emplace();
            } else if (const Result& returned = result.emplace(work(arguments...)); !returned) {
                return std::unexpected(returned.error());
            }
        } catch (const std::bad_expected_access<TransactionError>& thrown) {
            return std::unexpected(thrown.error());
        }
        return {};
    });
    // NOLINTNEXTLINE(bugprone-unchecked-optional-access): `run` succeeds only after the work
    return ended ? std::move(*result) : Result(std::unexpect, std::move(ended.error()));
}

} // namespace client
} // namespace concordat
