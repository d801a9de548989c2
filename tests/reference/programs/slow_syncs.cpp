// For /etc/ld.so.preload: a machine whose disk takes a chosen time for each sync. The pause
// replaces the real sync, whose time would depend on what else the test's machine writes.
//
// /etc/sync-microseconds holds that time as a number of 32 bits. It may change at any time.

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <thread>

namespace {

const volatile std::uint32_t& microseconds() {
    static const void* const mapped = [] {
        // NOLINTNEXTLINE(cppcoreguidelines-pro-type-vararg)
        const int file = ::open("/etc/sync-microseconds", O_RDONLY);
        const void* memory = ::mmap(nullptr, sizeof(std::uint32_t), PROT_READ, MAP_SHARED, file, 0);
        if (memory == MAP_FAILED) {
            std::abort();
        }
        ::close(file);
        return memory;
    }();
    return *static_cast<const volatile std::uint32_t*>(mapped);
}

} // namespace

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): those of libc are reserved
extern "C" int fdatasync(int /*file*/) {
    const std::uint32_t pause = microseconds();
    std::this_thread::sleep_for(std::chrono::microseconds(pause));
    return 0;
}

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
extern "C" int fsync(int file) {
    return fdatasync(file);
}
