#pragma once

// Names of requests, results and replies, for the failpoints of the core loop. Empty but in test
// builds.

#include "coordinator/log/failpoint_kinds.hpp"
#include "participant-sdk/base/failpoint/failpoint.hpp"

#if defined(CONCORDAT_FAILPOINTS)

#    include "coordinator/core/client_requests.hpp"
#    include "coordinator/core/participant_calls.hpp"

namespace concordat::app {

[[nodiscard]] inline std::string_view kind_of(const core::ClientRequest& request) {
    constexpr std::array<std::string_view, std::variant_size_v<core::ClientRequest>> kinds{
        "begin",
        "enlist",
        "decide",
        "get",
        "list",
        "retry",
        "inquiry",
        "put_participant",
        "remove_participant",
        "list_participants",
        "promise",
        "accept",
        "list_audit",
        "audit",
        "settle",
        "step",
        "open_session",
        "renew_session",
        "close_session",
        "claim",
        "release",
        "free_lock",
        "get_lock",
        "list_locks",
        "list_sessions",
        "describe_session",
        "note_done",
        "was_done",
        "answer",
        "hook",
        "summary",
        "begin_cut",
        "end_cut",
        "cut_state",
        "recheck",
        "pause",
        "raise_level",
        "list_waits",
        "resolve",
        "put_restore_point",
        "get_restore_point",
        "get_groups",
        "put_groups",
        "note_group",
        "lookup"};
    return kinds[request.index()];
}

[[nodiscard]] inline std::string_view kind_of(const core::Reply& reply) {
    constexpr std::array<std::string_view, std::variant_size_v<core::Reply>> kinds{
        "transaction", "page",          "inquiry", "participants", "acknowledged", "rejected",
        "ballot",      "audit",         "session", "claim",        "lock",         "locks",
        "sessions",    "done",          "summary", "cut",          "recheck",      "waits",
        "resolution",  "restore_point", "groups",  "lookup"};
    return kinds[reply.index()];
}

[[nodiscard]] inline std::string_view kind_of(const core::CallResult& result) {
    return name_of(result.key.operation);
}

} // namespace concordat::app

#endif
