#pragma once

// A new registration gets "202": "unknown" and "html": "unknown" in its "answers". They are written
// into the stored text, so one that 0.9.0 has stored without them keeps its meaning.
//
// They need no feature level. A node of 0.9.0 keeps the text whole, obeys the first entry and skips
// the second.
//
// Threading: pure functions.

#include "coordinator/core/plain_service.hpp"

namespace concordat::calls::plain {

/// See core::PlainReading. A name that was stored without the defaults stays so, until its "do"
/// lists "html".
[[nodiscard]] core::PlainService with_defaults(core::PlainService wanted,
                                               const core::PlainService* stored);

} // namespace concordat::calls::plain
