#include "coordinator/app/allocator.hpp"

#include <cstddef>

// This function of jemalloc is null in programs without it. Their build may also lack its header.
extern "C" [[gnu::weak]] int mallctl(const char* name, void* old_value, std::size_t* old_size,
                                     void* new_value, std::size_t new_size);

// Freed pages count against a container's limit until they are returned. A thread of jemalloc
// returns them within a second, also while the node is idle. MALLOC_CONF overrides this.
const char* malloc_conf = "background_thread:true,max_background_threads:1,dirty_decay_ms:1000";

namespace concordat::app {

std::optional<AllocatorFigures> allocator_figures() noexcept {
    const auto read = [](const char* name, std::size_t& bytes) {
        std::size_t size = sizeof bytes;
        return mallctl(name, &bytes, &size, nullptr, 0) == 0;
    };
    std::uint64_t epoch = 1; // writing it refreshes the statistics
    std::size_t allocated = 0;
    std::size_t resident = 0;
    if (&mallctl == nullptr || mallctl("epoch", nullptr, nullptr, &epoch, sizeof epoch) != 0 ||
        !read("stats.allocated", allocated) || !read("stats.resident", resident)) {
        return std::nullopt;
    }
    return AllocatorFigures{allocated, resident};
}

} // namespace concordat::app
