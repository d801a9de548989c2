#include "tests/unit/transport/scripted_names.hpp"

#include <dlfcn.h>
#include <netdb.h>

#include <string_view>

namespace concordat::transport::test {

Inbox<int>& look_ups() {
    static Inbox<int> codes;
    return codes;
}

} // namespace concordat::transport::test

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): those of libc are reserved
extern "C" int getaddrinfo(const char* host, const char* port, const addrinfo* hints,
                           addrinfo** found) {
    if (host != nullptr && std::string_view{host}.ends_with(".invalid")) {
        return EAI_NONAME; // no test of this program needs the machine's name server
    }
    if (host != nullptr && std::string_view{host} == concordat::transport::test::scripted_name) {
        if (const int code = concordat::transport::test::look_ups().take().value_or(EAI_AGAIN)) {
            return code;
        }
        host = "127.0.0.1";
    }
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): dlsym() returns no type
    const auto next = reinterpret_cast<decltype(&getaddrinfo)>(::dlsym(RTLD_NEXT, "getaddrinfo"));
    return next(host, port, hints, found);
}
