#pragma once

// Sessions and locks as clients and operators ask for them. Who gets a lock is decided by the log
// (LockTable); here are the requests, and what only a leader knows: leases, and who waits.

#include "coordinator/core/coordinator_figures.hpp"
#include "coordinator/core/locks/leases.hpp"
#include "coordinator/core/locks/lock_clients.hpp"
#include "coordinator/core/memory_budget.hpp"
#include "coordinator/core/random.hpp"
#include "coordinator/core/registry.hpp"
#include "coordinator/core/turn.hpp"

#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>

namespace concordat::core {

class Locks {
public:
    Locks(Turn& turn, Registry& registry, const ReplicatedState& state,
          const CoordinatorOptions& options, CapabilitySource& ids, MemoryBudget& budget)
        : turn_(turn),
          registry_(registry),
          state_(state),
          ids_(ids),
          budget_(budget),
          leases_(turn, state, options),
          clients_(turn, state) {}

    void serve(RequestToken token, OpenSessionRequest&& request);
    void serve(RequestToken token, const RenewSessionRequest& request);
    void serve(RequestToken token, CloseSessionRequest&& request);
    void serve(RequestToken token, DescribeSessionRequest&& request);
    void serve(RequestToken token, ClaimRequest&& request);
    void serve(RequestToken token, ReleaseRequest&& request);
    void serve(RequestToken token, FreeLockRequest&& request);
    void serve(RequestToken token, NoteDoneRequest&& request);
    void serve(RequestToken token, WasDoneRequest&& request);
    void serve(RequestToken token, const GetLockRequest& request);
    void serve(RequestToken token, const ListLocksRequest& request);
    void serve(RequestToken token, const ListSessionsRequest& request);
    [[nodiscard]] bool forget(RequestToken token) { return clients_.forget(token); }

    void advance();
    /// Leader only, after each command of its kind.
    void applied(const OpenSession& opened);
    void applied(const SessionId& session, const std::string& claim);
    void begin_leadership() { leases_.begin_leadership(); }
    void end_leadership();

    [[nodiscard]] std::optional<Instant> next_timer() const;
    void add_to(CoordinatorFigures& figures) const;

private:
    /// The session of this key, which may be on its way to the log; or the refusal is on its way.
    /// `claim_bytes`: the weight of the claim that comes with a new session.
    [[nodiscard]] std::optional<SessionId> open(RequestToken token, OpenSessionRequest&& request,
                                                std::size_t claim_bytes = 0);
    /// False when the client has its refusal.
    [[nodiscard]] bool fits_budget(RequestToken token, std::size_t bytes);
    [[nodiscard]] bool is_known(const SessionId& session) const;
    /// False when the client has its refusal.
    [[nodiscard]] bool may_use(RequestToken token, const SessionId& session);
    [[nodiscard]] bool has_room(RequestToken token, const ClaimRequest& request,
                                const SessionId& session);
    void refuse(RequestToken token, std::string why);
    void answer_session(RequestToken token, const SessionId& id);
    /// Nothing: it has ended.
    void answer_session(RequestToken token, const SessionId& id, const LockTable::Session* session);
    void answer_done_later(RequestToken token, IfLost if_lost, std::string lock, std::string name);
    /// Whether the answer tells of a lease, and may leave without an entry of this request.
    [[nodiscard]] bool relies_on_memory(const ClaimRequest& request) const;
    void take_claim(RequestToken token, ClaimRequest&& request);
    void acknowledge_later(RequestToken token);

    Turn& turn_;
    Registry& registry_;
    const ReplicatedState& state_;
    CapabilitySource& ids_;
    MemoryBudget& budget_;
    Leases leases_;
    LockClients clients_;
    /// By their keys: sessions that the log does not have yet.
    std::unordered_map<std::string, SessionId> opening_;
    /// Claims that the log does not have yet, once for each proposal.
    std::multiset<std::pair<SessionId, std::string>> claiming_;
};

} // namespace concordat::core
