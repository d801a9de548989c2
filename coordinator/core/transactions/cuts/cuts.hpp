#pragma once

// A cut is a short time in which no transaction is half committed at the chosen participants. The
// caller takes a snapshot of each database meanwhile. docs/internals/protocols.md has the rules.
//
//   queued ──▶ draining ──▶ open ──▶ confirmed
//                 │           └────▶ broken, by its limit or a change of leader
//                 └────────────────▶ refused
//
// This class marks the lanes of the participants. Lifecycle then holds back commit decisions, and
// BranchCalls holds back steps. Holding the COMMIT calls would not be enough, because a branch also
// learns a decision by inquiry or from a peer.
//
// A cut lives in the leader's memory. The clock can only break it, and never make it wrong.

#include "coordinator/core/transactions/lifecycle.hpp"

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace concordat::core {

class Cuts : LeaderContext {
public:
    Cuts(const LeaderContext& context, BranchCalls& calls, Lifecycle& life)
        : LeaderContext(context), calls_(calls), life_(life) {}

    void serve(RequestToken token, BeginCutRequest&& request);
    void serve(RequestToken token, const EndCutRequest& request);
    void serve(RequestToken token, const CutStateRequest& request);
    void forget(RequestToken token);

    /// Once in each turn, after its events and before its calls are taken.
    void advance();
    [[nodiscard]] std::optional<Instant> next_timer() const;
    void end_leadership();

private:
    struct Queued {
        RequestToken token;
        BeginCutRequest request;
        Instant gives_up_at;
    };
    struct Hold {
        std::string cut;
        std::optional<RequestToken> caller; ///< while the hold drains
        Instant began_at;
        Instant ends_at;
        bool saves = false;
        std::string owner{};
        std::vector<CallLane*> lanes{};
        std::vector<Xid> draining{}; ///< transactions whose commit was under way at the start
        std::shared_ptr<const SnapshotContent> state{};
    };

    void begin(const Queued& next);
    void drain(Hold& hold);
    /// Returns how long the hold has lasted.
    Duration release();
    void refuse(RequestToken token, RejectCode code, std::string detail);
    /// A branch for whose acknowledgement the hold waits, or null.
    [[nodiscard]] const VolatileBranch* awaited_branch(Hold& hold) const;
    [[nodiscard]] std::vector<Xid> running_sagas() const;

    BranchCalls& calls_;
    Lifecycle& life_;
    std::deque<Queued> queue_;
    std::unique_ptr<Hold> hold_;
    Instant next_hold_at_{};
    std::uint64_t sequence_ = 0;
    CutReply unbroken_;    ///< the last cut that its caller has ended in time
    std::string ended_by_; ///< that caller
    CutReply saved_;       ///< the last confirmed cut with a state
    Instant saved_until_{};
};

} // namespace concordat::core
