#pragma once

// A stage says what the leader is doing for a transaction. Stages are not replicated: a new leader
// creates each unfinished transaction again, and moves it to the stage that the log implies.
//
//   two-phase commit     created ──▶ preparing ────────────────────▶ delivering ──▶ finished
//   three-phase commit   created ──▶ preparing ──▶ precommitting ──▶ delivering ──▶ finished
//   a single branch      created ──▶ one_phase ────────────────────▶ delivering ──▶ finished
//   a saga               created ──▶ stepping ─────────────────────▶ delivering ──▶ finished
//
// A transaction with locks is `queued` first, and an interactive one is `open` first.

#include <cstdint>

namespace concordat::core {

enum class Stage : std::uint8_t {
    created,       ///< Its driver has not started it. This stage ends within the same event.
    queued,        ///< It waits for its locks, and no participant has been called.
    open,          ///< It is interactive, and its client may still add branches.
    preparing,     ///< The leader collects votes, as soon as BEGIN is durable.
    one_phase,     ///< Its only participant decides it.
    sealing,       ///< An abort waits for proof that no earlier use of the xid has committed.
    precommitting, ///< PRECOMMIT is durable, and the leader collects acceptances.
    stepping,      ///< It is a saga, and its steps run.
    delivering,    ///< The decision is durable, and the leader collects acknowledgements.
    finished       ///< END is durable. The leader keeps it for a while, for its timeline.
};

/// VolatileTransaction::move_to() asserts this for every change of a stage.
[[nodiscard]] constexpr bool may_follow(Stage from, Stage to) noexcept {
    using enum Stage;
    const bool has_not_started = from == created || from == queued;
    switch (to) {
    case created:
        return false;
    case queued:
        return from == created;
    case open:
    case stepping:
        return has_not_started;
    case one_phase:
        return has_not_started || from == sealing;
    case preparing:
        return has_not_started || from == open || from == sealing;
    case sealing:
        return from == queued || from == open || from == preparing || from == one_phase ||
               from == sealing;
    case precommitting:
        return has_not_started || from == preparing;
    case delivering:
        return from != finished;
    case finished:
        return from == delivering;
    }
    return false;
}

// After PRECOMMIT the leader never works towards an abort of its own.
static_assert(!may_follow(Stage::precommitting, Stage::sealing));
// A decided transaction is never voted on again, and an undecided one is never finished.
static_assert(!may_follow(Stage::delivering, Stage::preparing));
static_assert(!may_follow(Stage::preparing, Stage::finished));
// No branch can join once the vote has begun.
static_assert(!may_follow(Stage::preparing, Stage::open));

} // namespace concordat::core
