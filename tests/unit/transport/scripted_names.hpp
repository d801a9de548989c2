#pragma once

// The tests of this folder replace getaddrinfo(). A name that ends with ".invalid" is not found,
// and no name server is asked for it.

#include "tests/unit/transport/support.hpp"

namespace concordat::transport::test {

inline constexpr const char* scripted_name = "scripted.localhost";

// Each look-up of that name waits here for its error code. Zero finds 127.0.0.1.
Inbox<int>& look_ups();

} // namespace concordat::transport::test
