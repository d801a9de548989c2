#pragma once

// What the SDK does if it doubts that work does what it would do alone (docs/guides/joining.md).
//
// The setting belongs to the process, because outbox::publish() and JoinedCall have no object with
// options. ServiceOptions::strict sets it too. Threading: any thread.

namespace concordat {

/// With `true` each doubt is an error. By default it is logged once for each place, and the work
/// goes on. Participant::metrics() counts it either way.
void set_strict(bool is_strict) noexcept;
[[nodiscard]] bool is_strict() noexcept;

} // namespace concordat
