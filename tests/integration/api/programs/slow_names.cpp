// For LD_PRELOAD: a machine whose first name server is down. Each look-up of "slow.localhost" takes
// longer than the time limit for a handshake between nodes, and then finds 127.0.0.1.

#include <dlfcn.h>
#include <netdb.h>

#include <chrono>
#include <string_view>
#include <thread>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): those of libc are reserved
extern "C" int getaddrinfo(const char* host, const char* port, const addrinfo* hints,
                           addrinfo** found) {
    constexpr std::chrono::milliseconds delay{2100};
    if (host != nullptr && std::string_view{host} == "slow.localhost") {
        std::this_thread::sleep_for(delay);
        host = "127.0.0.1";
    }
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): dlsym() returns no type
    const auto next = reinterpret_cast<decltype(&getaddrinfo)>(::dlsym(RTLD_NEXT, "getaddrinfo"));
    return next(host, port, hints, found);
}
