#pragma once

// Everything that the simulator avoids or excuses. Each entry quotes the limit in
// docs/guarantees.md that tells users about it; tests/house/test_exemptions.py compares the two.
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
inline constexpr Exemption waiting_single_branch{"the only participant, once it was called"};
/// The deadline of a saga with a pivot is not watched.
inline constexpr Exemption waiting_pivot{
    "A silent or paused participant can keep a saga with a pivot undecided"};
/// Undos may overtake a step that is refused, silent or parked.
inline constexpr Exemption stuck_step{"Undos run in reverse order, but wait at most 10 s"};
/// It may take effect late. Courses with cuts, restores or plain services use no force.
inline constexpr Exemption forced_settlement{
    "A step that is settled with `--force` may still take effect"};
/// The second use of an xid may end otherwise, and its calls are not checked against the log.
inline constexpr Exemption second_use{
    "The answer may be \"aborted\" although the first use committed"};
/// The log may get a tombstone for a forgotten commit. The books are still checked.
inline constexpr Exemption late_inquiry{"An inquiry that is delayed for so long records an abort"};
/// Clients never reuse its xid.
inline constexpr Exemption other_body{
    "An interactive transaction can get the outcomes of the first use"};
/// Clients do not repeat it.
inline constexpr Exemption forgotten_plain_saga{"Plain services are called again"};
/// It may stay when the second use of its xid aborts.
inline constexpr Exemption confirmed_hold{"A confirmed step on `hold` stays"};
/// Without ids it counts as a sent call in the second use of an xid.
inline constexpr Exemption refused_connection{"A repeated saga can undo its committed first use"};
/// Only a participant with an id shares its address with another database.
inline constexpr Exemption moved_participant{"Calls can reach the wrong database"};
/// While two databases share a name, the leader makes all xids.
inline constexpr Exemption repetition_elsewhere{
    "A database that has taken the name since does the work again"};
/// For a branch without a stamp, the address of a removed node leads to its own group.
inline constexpr Exemption without_stamps{"Branches without a stamp"};
/// Before all disks are emptied or put back, there are no sagas or locks, and the copy is at rest.
inline constexpr Exemption unnoticed_loss{"Empty or old disks at all nodes, without a restore"};
/// The deadline of a second use is not watched, nor that of a repeatable xid in a restored group.
inline constexpr Exemption unproven_abort{"waits until a participant shows that it may abort"};
/// After a restore, what clients were told of lost decisions is void.
inline constexpr Exemption lost_history{"lacks what happened after its backup"};
/// Without ids, clients repeat lost commits only while all participants answer a restored group.
inline constexpr Exemption repetition_after_restore{
    "Repeating a lost request can apply it in part"};
/// Deadlines of sagas, locks and the order of steps and undos are not checked.
inline constexpr Exemption restored_work{
    "Lost work may ignore its deadline, its locks and the order of its undos"};
/// Before a restore, nothing at a plain service is settled or gets a new key.
inline constexpr Exemption restored_plain_calls{"an operator must compare the books"};
/// Random faults take one disk at a time.
inline constexpr Exemption several_lost_disks{"Outcomes after losing most disks"};
/// No other fault occurs until the node has caught up, and its earlier messages vanish.
inline constexpr Exemption old_disk{"An old copy of a node's disk during another fault"};
/// The nodes of a lost group never run beside the restored one.
inline constexpr Exemption lost_group_returns{
    "Two groups of one name that cannot reach each other"};
/// No database loses a commit that it has acknowledged.
inline constexpr Exemption database_goes_back{"Databases that lose confirmed data"};
/// It stops leaping when it is a month ahead.
inline constexpr Exemption database_clock{"If that clock leaps once"};
/// Services keep their keys when clocks jump, and obey `lingers`.
inline constexpr Exemption plain_promises{
    "if the service keeps its keys for as long as `remembers` says"};
/// No proxy repeats it.
inline constexpr Exemption repeated_plain_call{
    "No proxy may repeat the call of a function without `repeats`"};

} // namespace concordat::simulation::exempt
