#pragma once

// The core's side towards the log and the clients: the time of a turn, what is proposed, who waits
// for which entry, what is answered. The objects of the core (Registry, Transactions) propose
// commands here and never see an entry.
//
// All commands of a turn form ONE entry, and a command is a wish until it is applied. Whoever may
// not be answered before goes to after_commit().
//
// The log tells about committed entries by content, not by a handle: one may come from an earlier
// leader. The nonce of LeaderEpoch tells this leadership's first entry from all others, and behind
// it they arrive exactly as they were taken here.

#include "coordinator/core/client_requests.hpp"
#include "coordinator/core/commands.hpp"
#include "coordinator/core/coordinator_options.hpp"

#include <cstdint>
#include <deque>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace concordat::core {

/// Why the log did not take the commands of a turn. Effect: none.
enum class AppendRefusal : std::uint8_t {
    leadership_lost,
    hands_over, ///< to another node, or it goes on as it was
    overloaded,
    disk_full,
    too_large, ///< as one entry; smaller ones are taken
};

/// Names a proposed command, in the order of proposals; 0 names none.
using Ticket = std::uint64_t;

/// What a request has done when leadership is lost before its entry is applied.
enum class IfLost : std::uint8_t {
    nothing, ///< it only reads
    unknown, ///< its entry may be committed all the same, unless the log never had it
};

/// After what time a client finds the next leader.
inline constexpr Duration election_retry_after = std::chrono::milliseconds{200};

class Turn {
public:
    explicit Turn(const CoordinatorOptions& options) : options_(options) {}
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;

    // Time.

    void advance(Instant now, WallTime wall);
    [[nodiscard]] Instant now() const noexcept { return now_; }
    [[nodiscard]] WallTime wall() const noexcept { return wall_; }
    /// When the next turn is wanted, if at all.
    [[nodiscard]] std::optional<Instant> next_timer() const;

    // Leadership: a node that is elected proposes its epoch, and serves once that is applied.

    /// With `first_stamp` it also proposes RaiseLevel.
    void become_leader(std::uint64_t nonce, GroupId group, bool keeps_run = false,
                       std::optional<Stamp> first_stamp = {});
    /// Proposes nothing any more; who waits for an entry is still to be answered.
    void follow(std::optional<NodeId> leader);
    void answer_all_who_wait();
    [[nodiscard]] bool leads() const noexcept { return standing_ != Standing::follower; }
    [[nodiscard]] bool is_serving() const noexcept { return standing_ == Standing::serving; }

    // The log.

    /// To be appended behind all that was proposed before.
    Ticket propose(Command&& command);
    /// Nobody waits until the command that was proposed in this turn is applied. Once for a ticket.
    void let_wait(Ticket ticket);
    /// The log may have it.
    [[nodiscard]] bool was_taken(Ticket ticket) const;
    /// An entry will leave as soon as the log takes one.
    [[nodiscard]] bool has_entry() const noexcept { return !proposed_.empty() || entry_is_needed_; }
    /// The log takes entries, as far as that is known.
    [[nodiscard]] bool may_append() const;
    /// Why not, until something is applied.
    [[nodiscard]] std::optional<AppendRefusal> refusal() const;
    /// Of the entry that would be taken now.
    [[nodiscard]] Urgency urgency() const noexcept;
    /// Once a turn; empty: none.
    [[nodiscard]] std::vector<Command> take_entry();
    /// The log has refused the entry that was taken last: its commands go in front of what has come
    /// since.
    void give_back(AppendRefusal why, std::vector<Command>&& refused);
    /// Of any committed entry, before its commands are applied.
    void entry_comes() noexcept { held_until_.reset(); }
    /// True when this leadership begins with it.
    [[nodiscard]] bool applied(const LeaderEpoch& epoch);
    /// The oldest entry of this leadership that was in flight is applied: who waits for it goes on.
    void own_entry_applied();
    /// When the last such entry was taken. A majority followed this node after that moment, so no
    /// later leader was elected before it, however long the acknowledgements took.
    [[nodiscard]] Instant confirmed_at() const noexcept { return confirmed_at_; }

    // Clients.

    using Then = std::move_only_function<void()>;
    /// Goes on when an entry is applied that is appended from now on. All that wait for the same
    /// entry share it, and where nothing was proposed an empty one is made: so a read is
    /// linearizable.
    void after_commit(RequestToken token, IfLost if_lost, const Xid& xid, Then then);
    /// The same for the leader's own work: nothing follows when leadership is lost before.
    void after_commit(Then then);
    /// Refuses otherwise. `may_have_begun`: what the request asks for, by an earlier one.
    [[nodiscard]] bool has_room(RequestToken token, bool may_have_begun = false);
    /// Whoever waits in an object's own queue counts as well.
    void count_waiting() noexcept { ++waiting_; }
    void count_gone(std::size_t gone = 1) noexcept { waiting_ -= gone; }
    [[nodiscard]] std::size_t waiting() const noexcept { return waiting_; }
    /// The client went away.
    void forget(RequestToken token);

    void reply(RequestToken token, Reply&& reply) {
        replies_.emplace_back(token, std::move(reply));
    }
    void reject(RequestToken token, RejectCode code, std::string detail,
                std::optional<Xid> xid = std::nullopt);
    void reject_without_leader(RequestToken token) { reply(token, no_leader()); }
    [[nodiscard]] Rejected no_leader() const;
    [[nodiscard]] std::vector<std::pair<RequestToken, Reply>> take_replies() {
        return std::exchange(replies_, {});
    }

private:
    enum class Standing : std::uint8_t { follower, elected, serving };
    struct Waiter {
        RequestToken token;
        IfLost if_lost = IfLost::nothing;
        Xid xid;
        Then then;
        bool may_be_logged = false; ///< the log has a part of the turn already
        bool is_client = true;
    };
    using Waiters = std::vector<Waiter>;
    struct TakenEntry {
        Instant at;
        Waiters waiters;
    };

    void answer_on_loss(const Waiters& waiters, bool was_appended);
    /// Bytes that an entry may have.
    [[nodiscard]] std::size_t entry_limit() const;
    /// How many of the proposals fit into one entry.
    [[nodiscard]] std::size_t count_for_entry() const;

    const CoordinatorOptions& options_;
    Instant now_{};
    WallTime wall_{};

    Standing standing_ = Standing::follower;
    std::optional<NodeId> known_leader_;
    std::uint64_t epoch_nonce_ = 0;

    std::vector<Command> proposed_; ///< and not taken yet, the oldest first
    std::size_t proposed_bytes_ = 0;
    std::size_t may_wait_ = 0; ///< how many of them; what a turn leaves over is awaited
    /// The log has refused an entry of twice this size.
    std::size_t accepted_bytes_ = std::numeric_limits<std::size_t>::max();
    Ticket last_ticket_ = 0;
    bool entry_is_needed_ = false;
    std::optional<Instant> held_until_; ///< after the log refused an entry
    AppendRefusal held_because_ = AppendRefusal::overloaded;

    Waiters for_next_entry_;
    std::deque<TakenEntry> for_entries_; ///< of this leadership and in flight, the oldest first
    Instant confirmed_at_{};
    std::size_t waiting_ = 0;
    std::vector<std::pair<RequestToken, Reply>> replies_;
};

} // namespace concordat::core
