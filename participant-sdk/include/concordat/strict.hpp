#pragma once

// Every violation (docs/guides/joining.md) is an error, whatever a program sets.
// Threading: any thread.

namespace concordat {

/// `true` gives each client of the process ClientOptions::reserve_retry_xids. `false` throws
/// std::invalid_argument.
void set_strict(bool is_strict);

} // namespace concordat
