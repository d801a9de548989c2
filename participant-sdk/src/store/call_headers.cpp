#include "participant-sdk/src/store/call_headers.hpp"

#include "participant-sdk/base/transport/message.hpp"
#include "participant-sdk/base/wire/database_ids.hpp"
#include "participant-sdk/base/wire/log_lines.hpp"
#include "participant-sdk/src/store/answers.hpp"
#include "participant-sdk/src/store/branch_context.hpp"

#include <concordat/call_headers.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace concordat {
namespace {

thread_local store::ThreadCall this_call;

std::optional<std::string> header_in(const auto& headers, std::string_view name) {
    for (const auto& [known, value] : headers) {
        if (transport::equals_ignoring_case(known, name)) {
            return value;
        }
    }
    return std::nullopt;
}

} // namespace

store::CallHeaders store::own_headers_of(const HttpRequest& request) {
    constexpr std::array<std::string_view, 8> usual{
        "Host",           "Content-Length",    "Content-Type",       "Authorization",
        "Concordat-Work", "Concordat-Results", "Concordat-Database", wire::secret_header};
    CallHeaders own;
    std::ranges::copy_if(request.headers, std::back_inserter(own), [&usual](const auto& header) {
        return std::ranges::none_of(usual, [&header](std::string_view name) {
            return transport::equals_ignoring_case(header.first, name);
        });
    });
    return own;
}

store::CallScope::CallScope(const ThreadCall& call) noexcept
    : before_(std::exchange(this_call, call)) {}

store::CallScope::CallScope(const BranchContext* branch) noexcept : before_(this_call) {
    this_call.branch = branch;
}

store::CallScope::~CallScope() {
    this_call = before_;
}

std::string store::missing_metadata(std::span<const std::string> keys,
                                    const BranchMetadata& metadata, std::string_view participant) {
    for (const std::string& key : keys) {
        if (!metadata.contains(key)) {
            return fmt::format(
                "the coordinator has not sent the metadata {0}: let the service register, or run "
                "`concordat participant set {1} --metadata-keys {0}`",
                key, participant.empty() ? "NAME" : participant);
        }
    }
    return {};
}

std::expected<BranchContext, NotDone>
store::context_of_decision(const BranchKey& key, std::string_view stored, Outcome outcome) {
    BranchContext context = store::decode_context(stored).value_or(BranchContext{});
    for (const wire::BranchRequest& request : this_call.requests) {
        if (request.xid == key.xid.value() && request.branch == key.branch) {
            context.metadata.insert(request.metadata.begin(), request.metadata.end());
        }
    }
    if (std::string missing =
            missing_metadata(this_call.keys, context.metadata, context.participant);
        !missing.empty()) {
        if (outcome == Outcome::committed) {
            return std::unexpected(store::later(std::move(missing)));
        }
        wire::log({LogLevel::warning, "released_without_metadata", missing, key.xid.value()});
    }
    return context;
}

std::optional<std::string> call_header(std::string_view name) {
    const auto stored =
        this_call.branch != nullptr ? header_in(this_call.branch->headers, name) : std::nullopt;
    return stored ? stored : header_in(this_call.headers, name);
}

} // namespace concordat
