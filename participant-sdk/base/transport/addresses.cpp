#include "participant-sdk/base/transport/addresses.hpp"

#include "participant-sdk/base/transport/uri.hpp"

#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>

#include <algorithm>
#include <cstring>
#include <vector>

namespace concordat::transport {
namespace {

/// 4 bytes for IPv4, also where it is mapped to IPv6; 16 bytes for IPv6; none for other families.
std::string address_bytes(const sockaddr* address) {
    if (address != nullptr && address->sa_family == AF_INET) {
        sockaddr_in four{};
        std::memcpy(&four, address, sizeof four);
        return {reinterpret_cast<const char*>(&four.sin_addr), sizeof four.sin_addr};
    }
    if (address != nullptr && address->sa_family == AF_INET6) {
        sockaddr_in6 six{};
        std::memcpy(&six, address, sizeof six);
        const std::string bytes(reinterpret_cast<const char*>(&six.sin6_addr),
                                sizeof six.sin6_addr);
        return bytes.starts_with(std::string(10, '\0') + "\xff\xff") ? bytes.substr(12) : bytes;
    }
    return {};
}

std::vector<std::string> addresses_of_host(const std::string& host, int flags) {
    addrinfo hints{};
    hints.ai_flags = flags;
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* first = nullptr;
    std::vector<std::string> found;
    if (::getaddrinfo(host.c_str(), nullptr, &hints, &first) == 0) {
        for (const addrinfo* one = first; one != nullptr; one = one->ai_next) {
            found.push_back(address_bytes(one->ai_addr));
        }
        ::freeaddrinfo(first);
    }
    return found;
}

bool is_all_zero(const std::string& bytes) {
    return bytes.find_first_not_of('\0') == std::string::npos;
}

bool is_on_this_machine(const std::string& bytes) {
    if (is_all_zero(bytes) || (bytes.size() == 4 && bytes.front() == 127) ||
        bytes == std::string(15, '\0') + '\1') {
        return true;
    }
    ifaddrs* first = nullptr;
    bool is_found = false;
    if (::getifaddrs(&first) == 0) {
        for (const ifaddrs* one = first; one != nullptr; one = one->ifa_next) {
            is_found = is_found || address_bytes(one->ifa_addr) == bytes;
        }
        ::freeifaddrs(first);
    }
    return is_found;
}

} // namespace

bool has_unspecified_host(std::string_view url) {
    const auto parsed = parse_base_url(url);
    return parsed &&
           std::ranges::any_of(addresses_of_host(parsed->origin.host, AI_NUMERICHOST), is_all_zero);
}

bool is_loopback(const std::string& host) {
    return host == "localhost" || host == "::1" ||
           (host.starts_with("127.") && host.find_first_not_of("0123456789.") == std::string::npos);
}

bool is_own_address(const std::string& host) {
    return host == "localhost" ||
           std::ranges::any_of(addresses_of_host(host, AI_NUMERICHOST), is_on_this_machine);
}

bool resolves_to_own_address(const std::string& host) {
    return is_own_address(host) ||
           std::ranges::any_of(addresses_of_host(host, 0), is_on_this_machine);
}

} // namespace concordat::transport
