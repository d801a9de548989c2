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
    unsigned days = 365;
    bool renews = false;
};

/// Where others reach a process.
struct Address {
    std::vector<std::string> hosts; ///< The certificate has all of them, and URLs use the first.
    std::uint16_t port = 0;

    bool operator==(const Address&) const = default;
    [[nodiscard]] std::string url() const;
    /// The local IP address on which the process must listen.
    [[nodiscard]] std::string interface() const;
};

/// A service, or the relays of a service.
struct Deployment {
    std::string service;
    Address address;
    std::string database; ///< The URL with this deployment's role, or empty if none was given.
};

struct Plan {
    std::filesystem::path directory; ///< It is absolute, because the settings refer to its files.
    std::string cluster_name;
    std::vector<Address> nodes;
    std::vector<Deployment> services;
    std::vector<Deployment> relays;
    std::string kafka;
    unsigned days = 0;
};

/// `earlier_nodes` has the values of --node with which an earlier run has written the directory.
[[nodiscard]] Plan make_plan(const Arguments& arguments,
                             const std::vector<std::string>& earlier_nodes);

/// Returns "host:port", with brackets around an IPv6 address.
[[nodiscard]] std::string with_port(const std::string& host, int port);

} // namespace concordat::cli::init
