// `concordat init`: writes the certificates, tokens, secrets and settings of an installation.
//
// A folder appears whole or not at all, and an existing one is never replaced. The only change that
// a later run makes to existing files is a new line in the nodes' access files, unless it is asked
// to renew the certificates.

#include "coordinator/cli/arguments.hpp"
#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/init/folders.hpp"
#include "coordinator/cli/written_file.hpp"
#include "participant-sdk/base/transport/secrets.hpp"
#include "participant-sdk/base/transport/tls.hpp"
#include "participant-sdk/base/wire/text_file.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <memory>
#include <set>
#include <stdexcept>
#include <string_view>
#include <system_error>

namespace concordat::cli {
namespace init {
namespace {

namespace fs = std::filesystem;

/// The values of --node, one in a line. The first run writes this file last.
constexpr const char* list_of_nodes = "node-hosts";
constexpr mode_t only_for_owner = 0600;
constexpr int first_unprivileged_port = 1024;

template <class Value>
Value or_throw(std::expected<Value, std::string> result) {
    if (!result) {
        throw std::runtime_error(result.error());
    }
    return std::move(*result);
}

void check_written(bool has_succeeded, const fs::path& path) {
    if (!has_succeeded) {
        throw std::system_error(errno, std::generic_category(), "cannot write " + path.string());
    }
}

void write_folder(const Folder& folder) {
    fs::create_directories(folder.path.parent_path());
    std::string unfinished = folder.path.parent_path() / ".unfinished-XXXXXX";
    check_written(::mkdtemp(unfinished.data()) != nullptr, folder.path); // with the mode 0700
    for (const auto& [name, text] : folder.files) {
        check_written(write_whole_file(fs::path(unfinished) / name, text, only_for_owner),
                      folder.path / name);
    }
    fs::rename(unfinished, folder.path); // fails if another run has been faster
    fmt::print("created {}\n", folder.path.string());
}

/// Returns nothing for a directory in which the first run is still to come.
std::vector<std::string> read_earlier_nodes(const fs::path& directory) {
    if (fs::exists(directory / list_of_nodes)) {
        auto hosts = split_at(or_throw(wire::read_text_file(directory / list_of_nodes)), '\n');
        std::erase(hosts, "");
        if (!hosts.empty()) {
            return hosts;
        }
    }
    for (const char* name : {"ca", "nodes", "services", "relays", "monitoring", "operator"}) {
        if (fs::exists(directory / name)) {
            throw std::runtime_error(fmt::format(
                "{} has only a part of an installation: there is {}, but no {}. Use the directory "
                "of the first run, or a new one",
                directory.string(), name, list_of_nodes));
        }
    }
    return {};
}

Secrets create_cluster(const Plan& plan, const std::vector<std::string>& nodes) {
    Secrets secrets{make_authority("Concordat CA", valid_for(authority_lifetime)),
                    transport::new_secret(), transport::new_secret()};
    for (const Folder& folder : cluster_folders(plan, secrets)) {
        write_folder(folder);
    }
    const fs::path list = plan.directory / list_of_nodes;
    check_written(
        write_whole_file(list, fmt::format("{}\n", fmt::join(nodes, "\n")), only_for_owner), list);
    if (nodes.size() < 3) {
        fmt::print(stderr, "concordat: warning: fewer than three nodes survive no failure. Except "
                           "on Kubernetes, give --node once for each\n");
    }
    return secrets;
}

fs::path folder_of(const Plan& plan, const Address& node) {
    return plan.directory / "nodes" / node.hosts.front();
}

Secrets read_secrets(const Plan& plan) {
    const fs::path certificate = plan.directory / "ca/ca.pem";
    const fs::path key = plan.directory / "ca/ca.key";
    or_throw(transport::TlsContext::load({certificate, key, {}})); // they must belong together
    return {{or_throw(wire::read_text_file(certificate)), or_throw(wire::read_text_file(key))},
            or_throw(transport::read_secret(folder_of(plan, plan.nodes.front()) / "secret")),
            or_throw(wire::read_first_word(plan.directory / "operator/relay-token"))};
}

/// Takes --days and --ipv6 of earlier runs from the first node's files, which every release has.
void recall_options(Plan& plan, const Arguments& arguments) {
    const fs::path node = folder_of(plan, plan.nodes.front());
    const auto lifetime = lifetime_of(wire::read_text_file(node / "tls.crt").value_or(""));
    if (arguments.days == 0 && lifetime) {
        plan.days = static_cast<unsigned>(
            std::clamp(*lifetime, std::chrono::days{1}, authority_lifetime).count());
    }
    plan.uses_ipv6 = plan.uses_ipv6 ||
                     wire::read_text_file(node / "concordatd.yaml").value_or("").contains("[::]:");
}

/// Refuses a new service at the address of one that an earlier run has written.
void check_address_is_free(const fs::path& services, const Deployment& added) {
    if (!fs::exists(services) || fs::exists(services / added.service)) {
        return;
    }
    constexpr std::string_view prefix = "SERVICE_ADVERTISE=";
    for (const auto& other : fs::directory_iterator(services)) {
        const std::string settings =
            wire::read_text_file(other.path() / "service.env").value_or("");
        for (const std::string& line : split_at(settings, '\n')) {
            if (line.starts_with(prefix) && added.address.has_url(line.substr(prefix.size()))) {
                throw std::invalid_argument(fmt::format(
                    "--service '{}': {} has this address too. Choose another port with HOST:PORT",
                    added.service, other.path().string()));
            }
        }
    }
}

/// Appends to the access files, so that they keep their owner and whatever people have changed.
void add_caller(const Plan& plan, const Folder& folder) {
    std::map<fs::path, std::string> additions;
    for (const Address& node : plan.nodes) {
        const fs::path file = folder_of(plan, node) / "access";
        const std::string text = or_throw(wire::read_text_file(file));
        if (const std::string name = folder.path.filename(); text.contains(" " + name + " ")) {
            fmt::print(stderr,
                       "concordat: warning: {} has an earlier token of {}. Delete that line to "
                       "revoke it\n",
                       file.string(), name);
        }
        additions[file] = (text.ends_with('\n') ? "" : "\n") + folder.caller;
    }
    for (const auto& [file, addition] : additions) {
        check_written((std::ofstream(file, std::ios::app) << addition << std::flush).good(), file);
    }
}

void renew_certificates(const Plan& plan, const Credentials& ca) {
    const std::set<fs::path> kinds{"nodes", "services", "relays"};
    std::map<fs::path, std::string> renewed;
    for (const auto& entry : fs::recursive_directory_iterator(plan.directory)) {
        if (const fs::path& file = entry.path();
            file.filename() == "tls.crt" &&
            kinds.contains(file.parent_path().parent_path().filename())) {
            renewed[file] = renew_certificate(ca, or_throw(wire::read_text_file(file)),
                                              valid_for(std::chrono::days{plan.days}));
            if (renewed[file].empty()) {
                throw std::runtime_error(
                    file.string() + " is not from this directory's CA, so nothing was renewed");
            }
        }
    }
    constexpr mode_t readable = 0644; // the folder may have another owner by now
    for (const auto& [file, text] : renewed) {
        check_written(write_whole_file(file, text, readable), file);
        fmt::print("renewed {}\n", file.string());
    }
}

/// Applies the formulas of docs/operating/postgresql.md to the default settings.
void print_what_is_left(const Plan& plan) {
    constexpr std::size_t max_concurrent_calls = 64;
    constexpr std::size_t connections_of_replica = 18 + 16;
    constexpr std::size_t connections_of_relay = 5;
    std::size_t replicas = 0;
    std::size_t relays = 0;
    for (const Deployment& service : plan.services) { // the first of several hosts is a balancer
        replicas += std::max<std::size_t>(1, service.address.hosts.size() - 1);
    }
    for (const Deployment& relay : plan.relays) {
        relays += relay.address.hosts.size();
    }
    if (const std::size_t services = plan.services.size(); services > 0) {
        fmt::print(
            stderr,
            "If these services share one PostgreSQL server and keep the defaults, it needs:\n"
            "  max_prepared_transactions of {} or more, for transactions of all of them\n"
            "  max_connections of {} or more (C++ replicas: {}, relays: {}), plus those of "
            "rollouts and other clients\n",
            services * max_concurrent_calls * services,
            replicas * connections_of_replica + relays * connections_of_relay, replicas, relays);
    }
    fmt::print(stderr, "Above 46 transactions a second, raise transactions.remembered in each "
                       "concordatd.yaml.\nContinue with step 2 of the manual's "
                       "docs/operating/production.md, and end with its checklist.\n");
}

void write_installation(const Arguments& arguments) {
    const std::vector<std::string> earlier_nodes = read_earlier_nodes(arguments.directory);
    if (arguments.renews && earlier_nodes.empty()) {
        throw std::invalid_argument("--renew needs a directory that an earlier run has written");
    }
    Plan plan = make_plan(arguments, earlier_nodes);
    recall_options(plan, arguments);
    for (const Deployment& service : plan.services) {
        check_address_is_free(plan.directory / "services", service);
        if (service.address.listen_port < first_unprivileged_port) {
            fmt::print(stderr,
                       "concordat: warning: {0} needs privileges to listen on port {1}. Behind a "
                       "load balancer, write {0}=BALANCER:{1},REPLICA:8080\n",
                       service.service, service.address.listen_port);
        }
    }
    const Secrets secrets =
        earlier_nodes.empty() ? create_cluster(plan, arguments.nodes) : read_secrets(plan);
    if (arguments.renews) {
        renew_certificates(plan, secrets.ca);
    } else if (!earlier_nodes.empty()) {
        fmt::print("left the nodes' settings unchanged\n");
    }
    bool has_new_callers = false;
    std::vector<std::string> wanted_cas;
    const auto add = [&](const Folder& folder, const Deployment& deployment) {
        if (fs::exists(folder.path)) {
            fmt::print("left {} unchanged, because it exists. Edit its files to change it\n",
                       folder.path.string());
            return;
        }
        if (!folder.caller.empty()) { // first, so that no folder has a token that nodes reject
            add_caller(plan, folder);
            has_new_callers = true;
        }
        write_folder(folder);
        if (deployment.needs_database_ca) {
            wanted_cas.push_back(folder.path / database_ca_file);
        }
    };
    for (const Deployment& service : plan.services) {
        add(service_folder(plan, secrets, service), service);
    }
    for (const Deployment& relay : plan.relays) {
        add(relay_folder(plan, secrets, relay), relay);
    }
    if (!wanted_cas.empty()) {
        fmt::print(stderr,
                   "The database URLs have got sslmode=verify-full. Copy the certificate of "
                   "PostgreSQL's CA to:\n  {}\nFor a server without TLS, write sslmode=disable in "
                   "those folders' settings instead.\n",
                   fmt::join(wanted_cas, "\n  "));
    }
    if (earlier_nodes.empty()) {
        fmt::print(stderr,
                   "Copy the folder of each node, service and relay to the same path on its "
                   "machine. The certificates expire in {} days.\n",
                   plan.days);
        print_what_is_left(plan);
    } else if (has_new_callers) {
        fmt::print(stderr, "Copy {} to the nodes again. They need no restart.\n",
                   (plan.directory / "nodes/*/access").string());
    }
}

ExitCode run(const Arguments& arguments) {
    // Other users must reach a folder that is given to them, but must not be able to replace one.
    ::umask(S_IWGRP | S_IWOTH);
    try {
        write_installation(arguments);
        return ExitCode::ok;
    } catch (const std::invalid_argument& error) {
        fmt::print(stderr, "concordat: {}\n", error.what());
        return ExitCode::usage;
    } catch (const std::runtime_error& error) {
        fmt::print(stderr, "concordat: {}\n", error.what());
        return ExitCode::refused;
    }
}

} // namespace
} // namespace init

void add_init_command(CommandLine& line) {
    const auto arguments = std::make_shared<init::Arguments>();
    CLI::App& command = *line.parser.add_subcommand(
        "init", "Write the certificates, tokens and settings of a safe installation");
    command.add_option("DIR", arguments->directory, "Output directory; a later run adds services")
        ->required();
    const auto add_list = [&](const char* name, std::vector<std::string>& values, const char* form,
                              const char* help) {
        command.add_option(name, values, help)->type_name(form)->allow_extra_args(false);
    };
    add_list("--node", arguments->nodes, "HOST[:8700]",
             "A coordinator node; repeat for each. Any HOST may list further names, separated by "
             "commas");
    add_list("--service", arguments->services, "SERVICE=HOST[:8080]",
             "A participant, and where the nodes reach it; repeat for each");
    add_list("--database", arguments->databases, "SERVICE=URL",
             "A service's database, without user and password. Off loopback, sslmode defaults to "
             "verify-full");
    add_list("--relay", arguments->relays, "SERVICE=HOST[:9464]",
             "The relay of a service's outbox");
    command.add_option("--kafka", arguments->kafka, "The relays' brokers, separated by commas");
    command.add_option("--name", arguments->cluster_name, "The name of a new cluster")
        ->capture_default_str();
    command
        .add_option(
            "--days", arguments->days,
            "How long certificates are valid: by default 3650, and in later runs as long as "
            "the nodes'")
        ->check(CLI::Range(1U, static_cast<unsigned>(authority_lifetime.count())));
    command.add_flag("--ipv6", arguments->uses_ipv6,
                     "Listen on IPv6 too, for host names that have no IPv4 address");
    command.add_flag("--renew", arguments->renews,
                     "Renew all certificates in DIR, with the same names and keys");
    command.footer("Example:\n  concordat init /etc/concordat --node node-1 --node node-2 "
                   "--node node-3 --service order=order-1");
    line.on(command, [arguments](Session&) { return init::run(*arguments); });
}

} // namespace concordat::cli
