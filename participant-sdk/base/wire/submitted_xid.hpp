#pragma once

// Chooses the xid of a submission. Any thread may call it.

#include <concordat/identifiers.hpp>

#include <optional>

namespace concordat::wire {

/// Begins with the time, so that new rows share the pages of their indexes. 80 random bits follow.
[[nodiscard]] Xid ordered_xid();

/// Returns the caller's xid, or an ordered one if there is none. Call it on the caller's thread.
///
/// With `.xid = Xid::parse(text)`, an invalid id looks like no id. So this logs a warning if
/// Xid::parse() has rejected a text on this thread since the last warning. It cannot refuse the
/// submission, because a correct program may have handled that text and now want a random id.
[[nodiscard]] Xid xid_to_submit(const std::optional<Xid>& given);

} // namespace concordat::wire
