#pragma once

// Everything that the simulator avoids or excuses. Each entry has the anchor of the section in
// docs/reference/edge-cases.md that tells users about it. tests/house/test_exemptions.py checks
// that the section exists.
//
// A condition that exempts something passes through covers(). If the simulator never produces the
// situation, a comment names the entry at the place that would.

#include <string_view>

namespace concordat::simulation::exempt {

struct Exemption {
    std::string_view limit;

    [[nodiscard]] constexpr bool covers(bool situation) const {
        return situation && !limit.empty();
    }
};

/// The deadline of a one-phase commit is not watched.
inline constexpr Exemption waiting_single_branch{"#a-transaction-with-one-branch"};
/// The deadline of a saga with a pivot is not watched.
inline constexpr Exemption waiting_pivot{"#a-saga-passes-its-deadline"};
/// Undos may overtake a step that is refused, silent or parked.
inline constexpr Exemption stuck_step{"#undos-run-out-of-order"};
/// The step may take effect late. Courses with cuts, restores or plain services use no force.
inline constexpr Exemption forced_settlement{"#a-step-is-settled-by-force"};
/// The second use of an xid may end otherwise, and its calls are not checked against the log.
inline constexpr Exemption second_use{"#a-wrong-answer-to-a-late-retry"};
/// The log may get a tombstone for a forgotten commit. The books are still checked.
inline constexpr Exemption late_inquiry{"#a-wrong-answer-to-a-late-retry"};
/// Clients never reuse the xid of an interactive transaction.
inline constexpr Exemption other_body{"#late-retries-of-interactive-transactions"};
/// Clients do not retry an expired saga that calls an external HTTP API.
inline constexpr Exemption forgotten_plain_saga{"#late-retries-at-external-http-apis"};
/// Nor one that would continue after a step which another participant has undone.
inline constexpr Exemption undo_elsewhere{"#late-retries-of-sagas"};
/// A confirmed step on `hold` may stay when the second use of its xid aborts.
inline constexpr Exemption confirmed_hold{"#without-database-ids"};
/// Without ids, a refused connection counts as a sent call in the second use of an xid.
inline constexpr Exemption refused_connection{"#without-database-ids"};
/// Only a participant with an id shares its address with another database.
inline constexpr Exemption moved_participant{"#without-database-ids"};
/// While two databases share a name, the leader makes all xids.
inline constexpr Exemption repetition_elsewhere{"#late-retries-after-a-change-of-database"};
/// Before all disks are emptied or put back, there are no sagas or locks, and the copy is at rest.
inline constexpr Exemption unnoticed_loss{"#all-nodes-start-with-empty-or-old-disks"};
/// The deadline of a second use is not watched, nor that of a repeatable xid in a restored group.
/// There a vote without its result does not abort either, so no step uses such a result.
inline constexpr Exemption unproven_abort{"#aborts-after-a-restore"};
/// After a restore, what clients were told of lost decisions is void.
inline constexpr Exemption lost_history{"#most-disks-are-lost"};
/// Without ids, clients repeat lost commits only while all participants answer a restored group.
inline constexpr Exemption repetition_after_restore{"#without-database-ids"};
/// Deadlines of sagas, locks and the order of steps and undos are not checked.
inline constexpr Exemption restored_work{"#most-disks-are-lost"};
/// The retry of a lost saga names no fencing token that the restored group would accept.
inline constexpr Exemption token_after_restore{"#retries-with-locks-after-a-restore"};
/// Before a restore, nothing at a plain service is settled or gets a new key.
inline constexpr Exemption restored_plain_calls{"#external-calls-after-a-restore"};
/// Random faults take one disk at a time.
inline constexpr Exemption several_lost_disks{"#most-disks-are-lost"};
/// No other fault occurs until the node has caught up, and its earlier messages vanish.
inline constexpr Exemption old_disk{"#one-node-starts-with-an-old-disk"};
/// The nodes of a lost group never run beside the restored one.
inline constexpr Exemption lost_group_returns{"#the-old-cluster-runs-beside-the-restored-one"};
/// Clients wait 10 s before they repeat a submission whose lost abort has left no tombstone.
inline constexpr Exemption late_abort{"#the-old-cluster-runs-beside-the-restored-one"};
/// No database loses a commit that it has acknowledged.
inline constexpr Exemption database_goes_back{"#a-database-loses-confirmed-data"};
/// A database's clock stops leaping when it is a month ahead.
inline constexpr Exemption database_clock{"#a-databases-clock-jumps"};
/// Services keep their keys when clocks jump, and obey `lingers`.
inline constexpr Exemption plain_promises{"#external-http-apis"};
/// No proxy repeats a call to an external HTTP API.
inline constexpr Exemption repeated_plain_call{"#a-proxy-retries-a-call"};

} // namespace concordat::simulation::exempt
