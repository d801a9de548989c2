#include "coordinator/core/levels.hpp"

#include "coordinator/core/command_declarations.hpp"

#include <algorithm>
#include <type_traits>

namespace concordat::core {
namespace {

template <class Request, class... Requests>
concept OneOf = (std::is_same_v<Request, Requests> || ...);

/// A new kind of request does not compile until it is listed here.
struct LevelOfRequest {
    Level operator()(const BeginRequest& begin) const noexcept {
        return std::max(level_of_begin(begin),
                        begin.locks.empty() ? first_level : level_of_locks(begin.locks));
    }
    Level operator()(const PutParticipantRequest& put) const noexcept {
        return level_of_participant(put.definition);
    }
    Level operator()(const PauseRequest& pause) const noexcept {
        return pause.paused ? level_of_0_5 : first_level;
    }
    Level operator()(const OpenSessionRequest& session) const noexcept {
        return level_of_name(session.owner);
    }
    Level operator()(const ClaimRequest& claim) const noexcept {
        return std::max({level_of_locks(claim.locks), level_of_name(claim.under),
                         claim.opens ? level_of_name(claim.opens->owner) : lock_level});
    }
    Level operator()(const RaiseLevelRequest&) const noexcept { return level_of_0_6; }
    template <OneOf<DescribeSessionRequest, NoteDoneRequest> Request>
    Level operator()(const Request&) const noexcept {
        return level_of_0_4;
    }
    /// Those that only read, that 0.1.0 has, or that concern an object which must be there already.
    template <
        OneOf<EnlistRequest, DecideRequest, GetRequest, ListRequest, RetryRequest, InquiryRequest,
              RemoveParticipantRequest, ListParticipantsRequest, PromiseRequest, AcceptRequest,
              ListAuditRequest, AuditRequest, SettleRequest, StepRequest, RenewSessionRequest,
              CloseSessionRequest, ReleaseRequest, FreeLockRequest, GetLockRequest,
              ListLocksRequest, ListSessionsRequest, WasDoneRequest, AnswerRequest, HookRequest,
              SummaryRequest, BeginCutRequest, EndCutRequest, CutStateRequest, RecheckRequest,
              ListWaitsRequest, ResolveRequest, PutRestorePointRequest, GetRestorePointRequest,
              GetGroupsRequest, PutGroupsRequest, NoteGroupRequest, LookupRequest>
            Request>
    Level operator()(const Request&) const noexcept {
        return first_level;
    }
};

} // namespace

Level known_level() noexcept {
    return newest_level;
}

Level level_of(const Command& command) noexcept {
    return std::visit([]<class Fact>(const Fact& fact) { return Declaration<Fact>::level(fact); },
                      command);
}

Level level_of(const ClientRequest& request) noexcept {
    return std::visit(LevelOfRequest{}, request);
}

} // namespace concordat::core
