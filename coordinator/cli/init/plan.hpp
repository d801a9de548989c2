#pragma once

// The installation that the arguments of `concordat init` describe. All of it is validated here,
// before any file is written.
//
// Threading: pure functions. Errors: std::invalid_argument, with a sentence that names the option.

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

namespace concordat::cli::init {

/// The arguments as they were typed.
struct Arguments {
    std::string directory;
    std::string cluster_name = "concordat";
    std::vector<std::string> nodes;
    std::vector<std::string> services;
    std::vector<std::string> databases;
    std::vector<std::string> relays;
    std::string kafka;
    unsigned days = 0; ///< It is 0 without --days.
    bool uses_ipv6 = false;
    bool renews = false;
};

/// Where others reach a process.
struct Address {
    std::vector<std::string> hosts; ///< The certificate has all of them, and URLs use the first.
    std::uint16_t port = 0;
    std::uint16_t listen_port = 0; ///< It can differ from `port` behind a load balancer.

    bool operator==(const Address&) const = default;
    [[nodiscard]] std::string url() const;
    /// Whether the URL names the same first host and port, however it spells an IPv6 address.
    [[nodiscard]] bool has_url(const std::string& other) const;
    /// The local IP address on which the process must listen.
    [[nodiscard]] std::string interface(bool uses_ipv6) const;
};

/// A service, or the relays of a service.
struct Deployment {
    std::string service;
    Address address;
    std::string database; ///< The URL with this deployment's role, or empty if none was given.
    bool needs_database_ca = false; ///< The URL has got verify-full, and names no CA.
};

struct Plan {
    std::filesystem::path directory; ///< It is absolute, because the settings refer to its files.
    std::string cluster_name;
    std::vector<Address> nodes;
    std::vector<Deployment> services;
    std::vector<Deployment> relays;
    std::string kafka;
    unsigned days = 0;
    bool uses_ipv6 = false;
};

/// `earlier_nodes` has the values of --node with which an earlier run has written the directory.
[[nodiscard]] Plan make_plan(const Arguments& arguments,
                             const std::vector<std::string>& earlier_nodes);

/// Returns "host:port", with brackets around an IPv6 address.
[[nodiscard]] std::string with_port(const std::string& host, int port);

} // namespace concordat::cli::init
