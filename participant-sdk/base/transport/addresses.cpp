#include "participant-sdk/base/transport/addresses.hpp"

#include "participant-sdk/base/transport/uri.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/network_v4.hpp>
#include <boost/asio/ip/network_v6.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <ifaddrs.h>

#include <algorithm>
#include <cstring>
#include <vector>

namespace concordat::transport {
namespace {

namespace ip = boost::asio::ip;

/// One form for comparisons: IPv4 is mapped to IPv6, and an interface as in fe80::1%eth0 is
/// dropped.
ip::address_v6 as_v6(const ip::address& address) {
    return address.is_v4() ? ip::make_address_v6(ip::v4_mapped, address.to_v4())
                           : ip::address_v6(address.to_v6().to_bytes());
}

std::optional<ip::address> parse_address(const std::string& text) {
    boost::system::error_code error;
    const ip::address address = ip::make_address(text, error);
    return error ? std::nullopt : std::optional(address);
}

std::optional<ip::network_v6> parse_network(const std::string& text) {
    constexpr unsigned short bits_before_v4 = 96;
    const bool is_v6 = text.contains(':');
    const std::string whole = text.contains('/') ? text : text + (is_v6 ? "/128" : "/32");
    if (whole.size() > whole.find('/') + 4) { // Asio would let a longer number overflow
        return std::nullopt;
    }
    boost::system::error_code error;
    const ip::network_v4 v4 = is_v6 ? ip::network_v4() : ip::make_network_v4(whole, error);
    const ip::network_v6 network =
        is_v6 ? ip::make_network_v6(whole, error)
              : ip::network_v6(as_v6(v4.address()),
                               static_cast<unsigned short>(bits_before_v4 + v4.prefix_length()));
    return error ? std::nullopt : std::optional(network);
}

/// As the system reads the host, to which "0" and "127.1" are addresses too.
std::vector<ip::address> addresses_of_host(const std::string& host,
                                           ip::resolver_base::flags flags) {
    boost::asio::io_context context;
    boost::system::error_code ignored;
    std::vector<ip::address> found;
    for (const auto& entry : ip::tcp::resolver(context).resolve(host, "0", flags, ignored)) {
        const ip::address_v6 address = as_v6(entry.endpoint().address());
        found.push_back(address.is_v4_mapped()
                            ? ip::address(ip::make_address_v4(ip::v4_mapped, address))
                            : ip::address(address));
    }
    return host.empty() ? std::vector<ip::address>() : found;
}

bool is_on_this_machine(const ip::address& address) {
    bool is_found = address.is_unspecified() || address.is_loopback();
    ifaddrs* first = nullptr;
    if (!is_found && ::getifaddrs(&first) == 0) {
        const ip::tcp::endpoint wanted(address, 0);
        for (const ifaddrs* one = first; one != nullptr; one = one->ifa_next) {
            if (one->ifa_addr != nullptr && one->ifa_addr->sa_family == wanted.data()->sa_family) {
                ip::tcp::endpoint own;
                std::memcpy(own.data(), one->ifa_addr, wanted.size());
                is_found = is_found || as_v6(own.address()) == as_v6(address);
            }
        }
        ::freeifaddrs(first);
    }
    return is_found;
}

} // namespace

std::optional<std::string> canonical_address(const std::string& text) {
    return parse_address(text).transform([](const ip::address& one) { return one.to_string(); });
}

bool is_network(const std::string& text) {
    return parse_network(text).has_value();
}

bool is_in_network(const std::string& address, const std::string& network) {
    const auto one = parse_address(address);
    const auto all = parse_network(network);
    return one && all &&
           ip::network_v6(as_v6(*one), all->prefix_length()).network() == all->network();
}

bool has_unspecified_host(std::string_view url) {
    const auto parsed = parse_base_url(url);
    return parsed && std::ranges::any_of(
                         addresses_of_host(parsed->origin.host, ip::resolver_base::numeric_host),
                         &ip::address::is_unspecified);
}

bool is_loopback(const std::string& host) {
    return host == "localhost" || parse_address(host).value_or(ip::address()).is_loopback();
}

bool is_own_address(const std::string& host) {
    return host == "localhost" ||
           std::ranges::any_of(addresses_of_host(host, ip::resolver_base::numeric_host),
                               is_on_this_machine);
}

bool resolves_to_own_address(const std::string& host) {
    return is_own_address(host) ||
           std::ranges::any_of(addresses_of_host(host, ip::resolver_base::numeric_service),
                               is_on_this_machine);
}

} // namespace concordat::transport
