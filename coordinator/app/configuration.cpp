#include "coordinator/app/configuration.hpp"

#include "coordinator/app/memory_share.hpp"
#include "coordinator/app/settings.hpp"
#include "coordinator/app/tls_settings.hpp"
#include "coordinator/calls/plain/answers.hpp"
#include "coordinator/log/storage/data_files.hpp"
#include "participant-sdk/base/transport/addresses.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <set>

namespace concordat::app {

namespace {

const daemon::Catalogue& catalogue() {
    static const daemon::Catalogue all{.settings = daemon::texts_of(settings()),
                                       .open = {},
                                       .environment_prefix = "CONCORDAT_",
                                       .foreign_prefix = "CONCORDAT_RELAY_",
                                       .list_key = "node.members",
                                       .list_fields = {"id", "peer_address", "api_url"}};
    return all;
}

using transport::is_loopback;

bool is_api_plain(const Configuration& c) {
    return (!c.serves_tls() || c.tls_accepts_plain) && !is_loopback(c.api_listen.host);
}

/// The host of the listener for peers, if other machines reach it without TLS.
std::optional<std::string> plain_peer_host(const Configuration& c) {
    const auto peer = daemon::parse_host_port(c.log.peer_listen_address);
    const bool is_plain = !c.log.peer_listen_address.empty() && peer &&
                          (!c.has_tls_peers() || c.tls_accepts_plain) && !is_loopback(peer->host);
    return is_plain ? std::optional(peer->host) : std::nullopt;
}

/// Calls to this URL would leave the machine without TLS.
bool is_plain_url(const std::string& base_url) {
    const auto url = transport::parse_base_url(base_url);
    return url && !url->origin.tls && !is_loopback(url->origin.host);
}

std::string refusal_of_listener(std::string_view key, std::string_view host,
                                std::string_view danger) {
    return fmt::format(
        "{}: {} is not a loopback address and {}. Run `concordat init DIR --node HOST` to make "
        "certificates and tokens, or set api.insecure (--insecure) inside a trusted "
        "network",
        key, host, danger);
}

void check_listeners(const Configuration& c, std::vector<std::string>& errors) {
    constexpr std::string_view accepts_plain = "tls.accept_plain admits connections without TLS";
    if (!c.insecure && is_api_plain(c)) {
        errors.push_back(refusal_of_listener(
            "api.listen", c.api_listen.host,
            c.serves_tls() ? accepts_plain : "there is no TLS (tls.certificate_file)"));
    }
    if (auto open = complaint_about_access(c); !open.empty()) {
        errors.push_back(std::move(open));
    }
    if (const auto host = plain_peer_host(c); host && !c.insecure) {
        errors.push_back(refusal_of_listener(
            "log.peer_listen", *host,
            c.has_tls_peers()
                ? accepts_plain
                : "there is no TLS between nodes (tls.certificate_file and tls.ca_file)"));
    }
}

void check_members(const Configuration& c, std::vector<std::string>& errors) {
    if (c.members.empty()) {
        return;
    }
    std::set<core::NodeId> ids;
    for (const auto& member : c.members) {
        if (!ids.insert(member.id).second) {
            errors.push_back(fmt::format("node.members: id {} stands twice", member.id.value()));
        }
    }
    if (!ids.contains(c.node)) {
        const std::string limit = fmt::format(
            ". This cluster can have at most {0} pods: scale the StatefulSet to {0} or fewer",
            ids.size());
        errors.push_back(fmt::format("node.members: node.id {} is not among them{}", c.node.value(),
                                     c.follows_pods() ? limit : ""));
    }
    if (c.members.size() > 1 && c.log.peer_listen_address.empty()) {
        errors.push_back("log.peer_listen: is required with more than one member");
    }
}

std::vector<std::string> cross_check(const Configuration& c) {
    std::vector<std::string> errors = check_tls(c);
    check_listeners(c, errors);
    check_members(c, errors);
    if (c.log.heartbeat_interval * 3 > c.log.election_timeout) {
        errors.push_back("log.heartbeat_interval: must be at most a third of log.election_timeout");
    }
    if (c.follows_pods() && c.kubernetes.api_url.empty()) {
        errors.push_back("kubernetes.api: is required outside of a pod");
    }
    if (c.transactions.default_timeout > c.transactions.max_timeout) {
        errors.push_back("transactions.default_timeout: is longer than transactions.max_timeout");
    }
    if (c.transactions.retry_initial > c.transactions.retry_cap) {
        errors.push_back("transactions.retry_initial: is longer than transactions.retry_cap");
    }
    return errors;
}

/// The URL of the API server that Kubernetes names to every pod; empty outside of one.
std::string api_around_pod(const std::vector<std::string>& environment) {
    const auto value_of = [&environment](std::string_view name) {
        const auto found = std::ranges::find_if(
            environment, [name](const std::string& one) { return one.starts_with(name); });
        return found == environment.end() ? std::string{} : found->substr(name.size());
    };
    const std::string host = value_of("KUBERNETES_SERVICE_HOST=");
    const std::string port = value_of("KUBERNETES_SERVICE_PORT=");
    const bool is_ipv6 = host.contains(':');
    return host.empty() || port.empty() ? std::string{}
                                        : fmt::format("https://{}{}{}:{}", is_ipv6 ? "[" : "", host,
                                                      is_ipv6 ? "]" : "", port);
}

/// What several parts need to know, copied from where the operator wrote it once.
void distribute(Configuration& c) {
    c.log.node = c.node;
    c.log.cluster_name = c.cluster_name;
    c.log.data_directory = c.data_directory;
    c.log.members.clear();
    for (const auto& member : c.members) {
        c.log.members.push_back({member.id, member.peer_address, member.api_url});
    }
    if (c.log.members.empty()) {
        const auto urls = coordinator_urls(c, c.api_listen.port);
        c.log.members.push_back(
            {c.node, c.log.peer_listen_address, urls.empty() ? "" : urls.front()});
    }
    c.log.is_told_nodes = c.follows_pods();
    c.transactions.node = c.node;
    c.transactions.lease_slack = 2 * c.log.election_timeout;
    c.transactions.max_append_bytes = c.log.max_entry_bytes / 2;
    c.participants.coordinators = coordinator_urls(c, c.api_listen.port);
    c.log.tls = c.has_tls_peers() ? c.tls : nullptr;
    c.log.accepts_plain_peers = c.tls_accepts_plain;
    c.participants.has_waiting_room = c.transactions.prepares_in_order;
    c.participants.tls = c.tls;
    c.participants.cluster_name = c.cluster_name;
    c.transactions.plain_reading = &calls::plain::reading;
    c.tracing.ca_file = c.tls_files.ca_file;
    c.transactions.is_unsafe_url = c.serves_tls() && !c.insecure ? &is_plain_url : nullptr;
    c.api.serves_only_local_names = !c.insecure;
    c.api.tls = c.tls;
    c.api.check.node = {.has_fsync = c.log.fsync,
                        .is_on_loopback = is_loopback(c.api_listen.host),
                        .lacks_tls = is_api_plain(c) || plain_peer_host(c).has_value(),
                        .prepares_in_order = c.transactions.prepares_in_order};
    c.api.check.backup_marker = c.data_directory + "/" + log::backup_marker_file;
    c.api.check.has_spot_checks = c.transactions.recheck_after != core::Duration::zero();
    c.server.tls = c.serves_tls() ? c.tls : nullptr;
    c.server.accepts_plain = c.tls_accepts_plain;
    c.server.address = c.api_listen.host == "localhost" ? "127.0.0.1" : c.api_listen.host;
    c.server.port = c.api_listen.port;
}

} // namespace

std::string complaint_about_access(const Configuration& configuration) {
    const std::string& host = configuration.api_listen.host;
    return configuration.insecure || is_loopback(host) || !configuration.api.access.is_open()
               ? std::string{}
               : refusal_of_listener("api.listen", host,
                                     "there is no api.access_file, so any client that reaches it "
                                     "would be an operator");
}

std::vector<std::string> coordinator_urls(const Configuration& configuration, std::uint16_t port) {
    std::vector<std::string> urls;
    urls.reserve(configuration.members.size());
    for (const auto& member : configuration.members) {
        urls.push_back(member.api_url);
    }
    const std::string& host = configuration.api_listen.host;
    if (urls.empty() && is_loopback(host) && port != 0) {
        const bool needs_tls = configuration.serves_tls() && !configuration.tls_accepts_plain;
        urls.push_back(fmt::format("{}://{}:{}", needs_tls ? "https" : "http",
                                   host == "::1" ? "[::1]" : host, port));
    }
    return urls;
}

std::expected<SourcedValues, Complaints> collect(SettingSources sources, Complaints* warnings,
                                                 std::optional<std::uint64_t> memory_limit) {
    if (memory_limit) {
        fit_defaults(sources.defaults, *memory_limit);
    }
    constexpr std::string_view state_directory = "STATE_DIRECTORY=";
    for (const std::string_view variable : sources.environment) {
        if (variable.starts_with(state_directory)) {
            const auto directories = variable.substr(state_directory.size());
            sources.defaults["node.data_directory"] = {
                std::string(directories.substr(0, directories.find(':'))), "StateDirectory="};
        }
    }
    if (std::string api = api_around_pod(sources.environment); !api.empty()) {
        sources.defaults["kubernetes.api"] = {std::move(api), "KUBERNETES_SERVICE_HOST"};
    }
    return daemon::collect(catalogue(), sources, warnings);
}

std::expected<Configuration, Complaints> resolve(const SourcedValues& values) {
    Configuration configuration;
    Complaints complaints = daemon::assign(settings(), values, configuration);
    if (complaints.empty()) {
        complaints = load_certificates(configuration);
    }
    if (complaints.empty()) {
        complaints = cross_check(configuration);
    }
    if (!complaints.empty()) {
        return std::unexpected(std::move(complaints));
    }
    distribute(configuration);
    return configuration;
}

Configuration taken_on_reload(Configuration wanted, const SourcedValues& in_force) {
    for (const Setting& setting : settings()) {
        if (setting.on_reload != daemon::OnReload::taken) {
            // The node runs with this text, so it is right.
            static_cast<void>(setting.assign(wanted, in_force.find(setting.key)->second.text));
        }
    }
    distribute(wanted);
    return wanted;
}

std::vector<std::string> need_restart(const SourcedValues& in_force, const SourcedValues& now,
                                      bool with_tls) {
    auto taken = daemon::taken_on_reload(catalogue());
    std::erase_if(taken, [with_tls](auto key) { return with_tls && key.starts_with("tls."); });
    return daemon::changed_settings(in_force, now, taken);
}

std::string print(const SourcedValues& values) {
    return daemon::print_settings(catalogue(), values);
}

std::string sample() {
    return daemon::sample_settings(catalogue());
}

std::expected<std::vector<MemberAddress>, std::string> parse_members(std::string_view text) {
    std::vector<MemberAddress> members;
    while (!text.empty()) {
        const auto semicolon = text.find(';');
        const auto item = text.substr(0, semicolon);
        text =
            semicolon == std::string_view::npos ? std::string_view{} : text.substr(semicolon + 1);
        const auto first = item.find(',');
        const auto second = first == std::string_view::npos ? first : item.find(',', first + 1);
        std::uint64_t id = 0;
        if (second == std::string_view::npos ||
            std::from_chars(item.data(), item.data() + first, id).ptr != item.data() + first ||
            id == 0 || !daemon::parse_host_port(item.substr(first + 1, second - first - 1)) ||
            !item.substr(second + 1).starts_with("http")) {
            return std::unexpected(
                fmt::format("'{}' is not \"id,peer host:port,api url\"", std::string(item)));
        }
        members.push_back({core::NodeId{id},
                           std::string(item.substr(first + 1, second - first - 1)),
                           std::string(item.substr(second + 1))});
    }
    return members;
}

} // namespace concordat::app
