#pragma once

// Waits for a latch so that ThreadSanitizer sees it. std::latch::wait() may make its last read
// inside libstdc++, which is not instrumented, and all that the latch guards then counts as a race.

#include <latch>

namespace concordat::transport {

inline void wait_for(const std::latch& latch) {
    while (!latch.try_wait()) {
        latch.wait();
    }
}

} // namespace concordat::transport
