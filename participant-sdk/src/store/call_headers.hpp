#pragma once

// What a handler learns of its call beside the payload: headers and metadata. Decisions reach a
// Resource with a key alone, so both belong to the thread.

#include "participant-sdk/base/wire/participant_contract.hpp"

#include <concordat/http_message.hpp>
#include <concordat/resource.hpp>

#include <span>
#include <string>
#include <string_view>

namespace concordat::store {

using CallHeaders = decltype(HttpRequest::headers);

/// Without those that every call has, and without credentials.
[[nodiscard]] CallHeaders own_headers_of(const HttpRequest& request);

struct ThreadCall {
    std::span<const std::string> keys{};             ///< that the participant has declared
    std::span<const wire::BranchRequest> requests{}; ///< none in recovery
    std::span<const CallHeaders::value_type> headers{};
    const BranchContext* branch = nullptr; ///< whose handler runs. Its headers come first
};

/// For as long as it lives, this thread works on that call.
class CallScope {
public:
    explicit CallScope(const ThreadCall& call) noexcept;
    /// For a handler, within the present call.
    explicit CallScope(const BranchContext* branch) noexcept;
    ~CallScope();
    CallScope(const CallScope&) = delete;
    CallScope& operator=(const CallScope&) = delete;

private:
    ThreadCall before_;
};

/// Names the first of the keys that the metadata lacks altogether, with the remedy. Empty: none.
[[nodiscard]] std::string missing_metadata(std::span<const std::string> keys,
                                           const BranchMetadata& metadata,
                                           std::string_view participant);

/// The context for `confirm` or `release`, from the stored text. The present call fills the keys
/// that it lacks. If a declared one is still missing, a commit must wait for a call that has it,
/// and an abort goes on with a warning.
[[nodiscard]] std::expected<BranchContext, NotDone>
context_of_decision(const BranchKey& key, std::string_view stored, Outcome outcome);

} // namespace concordat::store
