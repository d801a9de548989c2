#pragma once

// The node's memory allocator. concordatd is linked with jemalloc: records live long and are freed
// by another thread than the one that made them, and glibc's malloc becomes slower with each.
// Builds with a sanitizer keep the sanitizer's allocator, and those without a suitable jemalloc
// keep the system's.
//
// Threading: any thread.

#include <cstdint>
#include <optional>

namespace concordat::app {

struct AllocatorFigures {
    std::uint64_t allocated_bytes = 0; ///< in use by the program
    std::uint64_t resident_bytes = 0;  ///< taken from the system, at most
};

/// Nothing if the process has another allocator.
[[nodiscard]] std::optional<AllocatorFigures> allocator_figures() noexcept;

} // namespace concordat::app
