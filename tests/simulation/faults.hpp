#pragma once

// What may go wrong in a run, and the bugs that can be put in on purpose.

#include "tests/simulation/timeline.hpp"

#include <cstdint>

namespace concordat::simulation {

/// How the network and the disks behave at the moment.
struct Weather {
    unsigned loss_permille = 0;
    unsigned duplication_permille = 0;
    Milliseconds max_delay = 10;
    unsigned long_delay_permille = 0; ///< of messages that take many seconds instead
    Milliseconds max_disk_delay = 4;
};

/// What a run is about.
enum class Course : std::uint8_t {
    trouble, ///< everything goes wrong, heals, and comes to rest, several times
    /// Two of the first three disks are lost at any moment, also while the group is being founded;
    /// the nodes come back in any order. Nobody gets well again, and nobody may be told anything
    /// else than before.
    lost_majority,
    /// All disks are lost in the middle of everything, and a new group begins from a state that was
    /// saved before. Participants must settle what it does not know.
    restored_group,
    /// Sagas over plain services: first without a fault, then in trouble.
    plain_services,
    /// The same as `restored_group`, with such sagas. An operator compares the books.
    plain_restored,
    /// A committed saga is forgotten and submitted again, while the participant of its step on hold
    /// is down until after the deadline. In some runs the other one is too, or the body differs.
    reused_saga,
    /// The group is restored while sagas are half done. Clients repeat them while the service that
    /// has done its step is down, and the other service refuses some.
    half_done_sagas,
    /// The leader commits an entry that one follower lacks. It returns at once with an old copy of
    /// its disk, before the other follower knows that the entry is committed. Then a follower does.
    old_leader_disk,
    /// A group grows from one node. That node returns with its disk from before, and decides alone
    /// until it reaches the others.
    only_voter_disk,
    /// A node starts without its disk, and gets it back once the leader has named a successor. Then
    /// another node stops.
    returned_disk,
    /// Clients take locks while messages to the leader queue up, and then the leader is cut off.
    slow_leader,
    /// An operator restores one saved state at all three nodes, and starts them at any time.
    restored_everywhere,
    /// All nodes stop. One loses its disk and founds a group alone; then the others return.
    founded_beside_old_disks,
    /// Trouble, while callers cut and an operator pauses and rechecks participants.
    cuts,
    /// The same in the course `restored_group`.
    cuts_restored,
    /// All nodes come back with empty disks while branches are in doubt, and found another group.
    empty_group,
    /// The same with earlier copies of their disks.
    old_disks,
    /// Clients repeat the submissions that a restored group has lost.
    repeated_commits,
    /// Participants no longer reach each other at the addresses that their prepares have named.
    moved_participants,
    /// Services never reach each other, and all nodes crash several times amid transactions.
    isolated_services,
    /// A service with an empty database shares the name and the address of a participant.
    second_database,
    /// A participant's address moves among its replicas, and then to an old copy of its database.
    copied_database,
    /// All clients want one row. Nothing goes wrong, except that some votes are lost.
    flash_sale,
    /// With ordered prepares, a service is down for a while. Then all clients want two rows.
    ordered_sale,
    /// Orders share their services with a batch, and leadership changes.
    shared_services,
    saga_batches,
    /// Trouble, with bursts of sagas whose steps share commits.
    shared_commits,
    /// Transactions call each service several times: first with single faults, then in trouble.
    tickets,
};

/// Each breaks one rule of docs/internals/protocols.md, outside of the code under test: a simulator
/// that does not notice them proves nothing.
enum class Bug : std::uint8_t {
    none,
    disk_loses_what_it_confirmed,   ///< a crash drops writes that were reported durable
    term_and_vote_not_durable,      ///< a node forgets its vote in a crash
    participant_forgets_prepared,   ///< a crash of a participant loses prepared branches
    participant_decides_by_timeout, ///< a branch in doubt rolls back by itself
    participant_commits_unasked,    ///< a vote is taken for a commit
    acceptor_forgets,               ///< promises and accepted ballots are lost now and then (Q1)
    acceptor_ignores_promises,      ///< ballot 0 is accepted after a higher promise (Q5)
    minority_terminates,            ///< one promise is enough to terminate (Q7)
    termination_ignores_accepted,   ///< a ballot aborts whatever was accepted before (Q7)
    effect_applied_twice,           ///< a repeated COMMIT is carried out again
    disk_confirms_too_early,        ///< a client is told before the decision is durable
    disk_trusts_a_failed_sync,      ///< what is read at a start is not written again
    any_attempt_gives_the_result,   ///< a repeated yes has the result of work that was rolled back
    // Those of the course `tickets`.
    signature_ignored,        ///< a replica believes any ticket
    turn_not_checked,         ///< an owner runs a request with any count
    count_not_compared,       ///< an owner prepares whatever the caller has seen
    failed_request_forgotten, ///< a part goes on after a failed request, as if there was none
    lost_part_begun_anew,     ///< an owner begins again under the id of a part that it has lost
    no_idle_timeout,          ///< the database waits for a frozen owner
};
inline constexpr Bug first_ticket_bug = Bug::signature_ignored;
inline constexpr Bug last_bug = Bug::no_idle_timeout;

} // namespace concordat::simulation
