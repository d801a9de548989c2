#include "participant-sdk/base/transport/descriptors.hpp"

#include <fcntl.h>
#include <sys/resource.h>

#include <algorithm>

namespace concordat::transport {
namespace {

// Containers may allow a thousand million, and programs that are started from here may close them
// one by one.
constexpr rlim_t enough = 65'536;

// For all that is no client's connection: calls, peers, databases, files.
constexpr rlim_t kept_from_clients(rlim_t limit) noexcept {
    return std::clamp<rlim_t>(limit / 4, 16, 256);
}
// For all that is no connection of this library.
constexpr rlim_t kept_from_calls(rlim_t limit) noexcept {
    return std::clamp<rlim_t>(limit / 16, 8, 64);
}

} // namespace

void raise_descriptor_limit() noexcept {
    rlimit limit{};
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return;
    }
    const rlim_t wanted = std::min(limit.rlim_max, enough);
    if (limit.rlim_cur < wanted) {
        limit.rlim_cur = wanted;
        static_cast<void>(setrlimit(RLIMIT_NOFILE, &limit)); // it works with fewer, too
    }
}

void close_on_exec(int descriptor) noexcept {
    static_cast<void>(::fcntl(descriptor, F_SETFD, FD_CLOEXEC));
}

bool is_kept_for_others(int descriptor, DescriptorUse use) noexcept {
    rlimit limit{};
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return false;
    }
    const rlim_t kept = use == DescriptorUse::client ? kept_from_clients(limit.rlim_cur)
                                                     : kept_from_calls(limit.rlim_cur);
    return static_cast<rlim_t>(descriptor) + kept >= limit.rlim_cur;
}

} // namespace concordat::transport
