#include "coordinator/cli/init/plan.hpp"

#include "coordinator/cli/arguments.hpp"
#include "coordinator/cli/certificates.hpp"
#include "participant-sdk/base/transport/addresses.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/src/postgres/libpq/unreadable_string.hpp"

#include <concordat/identifiers.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <limits>
#include <map>
#include <set>
#include <stdexcept>
#include <string_view>

namespace concordat::cli::init {
namespace {

constexpr std::uint16_t node_port = 8700;
constexpr std::uint16_t service_port = 8080;
constexpr std::uint16_t relay_port = 9464;

using ByService = std::map<std::string, std::string>;

[[noreturn]] void refuse(std::string_view option, std::string_view value, std::string_view reason) {
    throw std::invalid_argument(fmt::format("{} '{}': {}", option, value, reason));
}

/// Shells and systemd read such a text alike, if it stands between single quotes.
bool fits_environment_file(std::string_view text) {
    return std::ranges::none_of(text, [](unsigned char c) { return c < ' ' || c == '\''; });
}

bool is_reachable_host(const std::string& host) {
    if (host.contains(':') || host.find_first_not_of("0123456789.") == std::string::npos) {
        return transport::canonical_address(host) && !host.contains('%') &&
               host.find_first_not_of("0.:") != std::string::npos;
    }
    constexpr std::size_t longest_label = 63;
    constexpr std::size_t longest_name = 253;
    const auto is_label = [](const std::string& label) {
        return !label.empty() && label.size() <= longest_label && !label.starts_with('-') &&
               !label.ends_with('-') && std::ranges::all_of(label, [](unsigned char c) {
                   return std::isalnum(c) != 0 || c == '-';
               });
    };
    return host.size() <= longest_name && std::ranges::all_of(split_at(host, '.'), is_label);
}

/// Gives all spellings of an IPv6 address the same text, for comparisons.
std::string canonical(const std::string& host) {
    return transport::canonical_address(host).value_or(host);
}

/// Reads "HOST[:PORT][,OTHER-NAME[:LISTEN-PORT]]…".
Address read_address(std::string_view option, const std::string& text, std::uint16_t usual_port) {
    Address address{.hosts = {}, .port = usual_port};
    for (const std::string& item : split_at(text, ',')) {
        const auto url = transport::parse_base_url("https://" + item);
        if (!url || item.contains('/') || !is_reachable_host(url->origin.host)) {
            refuse(option, text,
                   "expected a host that others can reach, such as host.example, 10.0.0.1:9000 or "
                   "[fd00::1]");
        }
        if (item.contains(':') && !item.ends_with(']')) {
            if (address.hosts.empty()) {
                address.port = url->origin.port;
            } else if (option == "--node") {
                refuse(option, text, "only the first name of a host takes a port");
            } else if (address.listen_port != 0 && address.listen_port != url->origin.port) {
                refuse(option, text, "replicas share their settings, so give them the same port");
            } else {
                address.listen_port = url->origin.port;
            }
        }
        address.hosts.push_back(url->origin.host);
    }
    if (address.listen_port == 0) {
        address.listen_port = address.port;
    }
    return address;
}

std::vector<Address> read_nodes(const Arguments& arguments,
                                const std::vector<std::string>& earlier_nodes) {
    std::vector<Address> nodes;
    std::vector<Address> earlier;
    earlier.reserve(earlier_nodes.size());
    for (const std::string& text : earlier_nodes) {
        earlier.push_back(read_address("the file node-hosts has", text, node_port));
    }
    std::set<std::string> hosts;
    for (const std::string& text : arguments.nodes) {
        const Address& node = nodes.emplace_back(read_address("--node", text, node_port));
        if (!hosts.insert(canonical(node.hosts.front())).second) {
            refuse("--node", text, "each node needs a host of its own");
        }
        if (node.port == std::numeric_limits<std::uint16_t>::max()) {
            refuse("--node", text, "choose a lower port, because Raft uses the next one");
        }
        if (!earlier.empty() && std::ranges::count(earlier, node) == 0) {
            refuse("--node", text,
                   "this directory was written for other nodes. To change a cluster's members, see "
                   "docs/operating/production.md");
        }
    }
    if (!earlier.empty()) {
        return earlier;
    }
    if (nodes.empty()) {
        throw std::invalid_argument(
            "a new installation needs --node HOST for each coordinator node, usually three");
    }
    return nodes;
}

/// Reads the "SERVICE=VALUE" of one option. Errors omit the value, which may contain a password.
ByService read_by_service(std::string_view option, const std::vector<std::string>& texts) {
    ByService values;
    for (const std::string& text : texts) {
        const std::string name = text.substr(0, text.find_first_of("=:"));
        if (!text.starts_with(name + '=')) {
            refuse(option, name, "begin with the service's name and '=', as in order=…");
        }
        if (!ParticipantName::parse(name)) {
            refuse(option, name, "a service's name has 1 to 63 characters of a-z, 0-9 and -");
        }
        if (name == "operator" || name == "monitoring") {
            refuse(option, name, "another caller has this name; choose a different one");
        }
        if (!values.emplace(name, text.substr(name.size() + 1)).second) {
            refuse(option, name, "name a service once, with the hosts of replicas behind commas");
        }
    }
    return values;
}

/// Inserts the role SERVICE_KIND into the URL of a service's database.
std::string with_role(std::string url, const std::string& service, const std::string& kind) {
    const std::set<std::string> schemes{"postgresql://", "postgres://", "mysql://", "mariadb://"};
    const std::string scheme = url.substr(0, url.find("//") + 2);
    if (!schemes.contains(scheme) || url.contains(' ') || !fits_environment_file(url)) {
        refuse("--database", service, "expected a URL such as postgresql://db-1,db-2/orders");
    }
    std::string role = service + "_" + kind;
    std::ranges::replace(role, '-', '_');
    if (url.contains('@') || url.contains("password=") || url.contains("user=")) {
        refuse("--database", service,
               "leave out user and password. The settings get the role " + role +
                   " and a new password, which you can change afterwards");
    }
    return url.insert(scheme.size(), role + "@");
}

/// Adds sslmode=verify-full to the URL of a PostgreSQL on another machine, unless it has an
/// sslmode. By default libpq verifies no server, whereas connections to MySQL do.
void verify_server(Deployment& deployment) {
    std::string& url = deployment.database;
    if (!url.starts_with("postgres")) {
        return;
    }
    const postgres::ConnectionOptions options(PQconninfoParse(url.c_str(), nullptr),
                                              &PQconninfoFree);
    if (options == nullptr) {
        refuse("--database", deployment.service, "the URL " + postgres::why_unreadable(url));
    }
    std::map<std::string, std::string> given;
    for (const PQconninfoOption* option = options.get(); option->keyword != nullptr; ++option) {
        given[option->keyword] = option->val != nullptr ? option->val : "";
    }
    const auto is_local = [](const std::string& host) { // The first three are Unix sockets.
        return host.empty() || host.starts_with('/') || host.starts_with('@') ||
               transport::is_loopback(host);
    };
    const std::string& hosts = given["hostaddr"].empty() ? given["host"] : given["hostaddr"];
    if (!given["sslmode"].empty() || std::ranges::all_of(split_at(hosts, ','), is_local)) {
        return;
    }
    if (!url.ends_with('?') && !url.ends_with('&')) {
        url += url.contains('?') ? '&' : '?';
    }
    url += "sslmode=verify-full";
    deployment.needs_database_ca = given["sslrootcert"].empty();
}

/// `kind` is "service" or "relay".
std::vector<Deployment> read_deployments(const std::string& kind, const ByService& hosts,
                                         const ByService& databases,
                                         const std::vector<Address>& nodes) {
    std::vector<Deployment> deployments;
    for (const auto& [service, text] : hosts) {
        const Address address =
            read_address("--" + kind, text, kind == "relay" ? relay_port : service_port);
        for (const Address& node : nodes) {
            // On Kubernetes, a node's other names are those of the pods.
            for (const std::string& host : node.hosts) {
                const bool is_local_alias =
                    host != node.hosts.front() && (host == "localhost" || host == "127.0.0.1");
                if (!is_local_alias &&
                    std::ranges::count(address.hosts, canonical(host), canonical) > 0) {
                    refuse(
                        "--" + kind, service,
                        host +
                            " is a node's host, and a certificate for it could act as that node. "
                            "Use another host name, even on the same machine");
                }
            }
        }
        for (const Deployment& other : deployments) {
            if (address.has_url(other.address.url())) {
                refuse("--" + kind, service,
                       other.service + " has this address too. Choose another port with HOST:PORT");
            }
        }
        const auto url = databases.find(service);
        deployments.push_back(
            {service, address,
             url == databases.end() ? "" : with_role(url->second, service, kind)});
        verify_server(deployments.back());
    }
    return deployments;
}

} // namespace

std::string with_port(const std::string& host, int port) {
    return (host.contains(':') ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

std::string Address::url() const {
    return "https://" + with_port(hosts.front(), port);
}

bool Address::has_url(const std::string& other) const {
    const auto parsed = transport::parse_base_url(other);
    return parsed && parsed->origin.port == port &&
           canonical(parsed->origin.host) == canonical(hosts.front());
}

std::string Address::interface(bool uses_ipv6) const {
    const std::string& host = hosts.front();
    if (host == "localhost") {
        return "127.0.0.1";
    }
    const bool is_ipv4 = host.find_first_not_of("0123456789.") == std::string::npos;
    if (host == "::1" || (is_ipv4 && host.starts_with("127."))) {
        return host;
    }
    return host.contains(':') || (uses_ipv6 && !is_ipv4) ? "::" : "0.0.0.0";
}

Plan make_plan(const Arguments& arguments, const std::vector<std::string>& earlier_nodes) {
    std::error_code error;
    const auto directory = std::filesystem::absolute(arguments.directory, error).lexically_normal();
    if (error || !fits_environment_file(directory.string())) {
        refuse("DIR", directory.string(), "expected a path without ' and control characters");
    }
    if (!ParticipantName::parse(arguments.cluster_name)) {
        refuse("--name", arguments.cluster_name, "expected 1 to 63 characters of a-z, 0-9 and -");
    }
    const std::vector<Address> nodes = read_nodes(arguments, earlier_nodes);
    const ByService services = read_by_service("--service", arguments.services);
    const ByService relays = read_by_service("--relay", arguments.relays);
    const ByService databases = read_by_service("--database", arguments.databases);
    for (const auto& [service, url] : databases) {
        if (!services.contains(service) && !relays.contains(service)) {
            refuse("--database", service, "no --service or --relay has this name");
        }
    }
    for (const auto& [service, host] : relays) {
        if (!databases.contains(service) || arguments.kafka.empty()) {
            refuse("--relay", service, "a relay also needs its service's --database, and --kafka");
        }
        for (const std::string& broker : split_at(arguments.kafka, ',')) {
            read_address("--kafka", broker, 0);
        }
    }
    return {.directory = directory,
            .cluster_name = arguments.cluster_name,
            .nodes = nodes,
            .services = read_deployments("service", services, databases, nodes),
            .relays = read_deployments("relay", relays, databases, nodes),
            .kafka = arguments.kafka,
            .days = arguments.days == 0 ? usual_certificate_days : arguments.days,
            .uses_ipv6 = arguments.uses_ipv6};
}

} // namespace concordat::cli::init
