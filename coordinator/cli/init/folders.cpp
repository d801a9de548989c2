#include "coordinator/cli/init/folders.hpp"

#include "participant-sdk/base/transport/secrets.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <stdexcept>
#include <string_view>

namespace concordat::cli::init {
namespace {

// make_plan() has refused single quotes, so every value is safe between two of them.
constexpr const char* node_settings = R"(node:
  id: {id}
  cluster_name: '{name}'
  data_directory: /var/lib/concordat
  members:
{members}api:
  listen: '{listen}'
  access_file: '{folder}/access'
log:
  peer_listen: '{peer_listen}'
tls:
  certificate_file: '{folder}/tls.crt'
  key_file: '{folder}/tls.key'
  ca_file: '{folder}/ca.crt'
participants:
  secret_file: '{folder}/secret'
transactions:
  finished_age: 720h
)";

constexpr const char* relay_settings = R"(database:
  conninfo: '{database}'
  password_file: '{folder}/password'
{for_mysql}kafka:
  bootstrap_servers: '{kafka}'
http:
  address: '{interface}'
  port: {port}
  admin: true
  token_file: '{folder}/token'
  certificate_file: '{folder}/tls.crt'
  key_file: '{folder}/tls.key'
)";

/// Returns a line of an environment file. It has quotes only where a shell needs them, because
/// container engines take them for a part of the value.
std::string variable(std::string_view name, const std::string& value) {
    const bool is_plain = std::ranges::all_of(value, [](unsigned char c) {
        return std::isalnum(c) != 0 ||
               std::string_view("%+,-./:=?@[]_").contains(static_cast<char>(c));
    });
    return fmt::format("{0}={2}{1}{2}\n", name, value, is_plain ? "" : "'");
}

std::string node_urls(const Plan& plan) {
    std::string urls;
    for (const Address& node : plan.nodes) {
        urls += (urls.empty() ? "" : ",") + node.url();
    }
    return urls;
}

Folder server_folder(const Plan& plan, const Secrets& secrets, const std::string& name,
                     const Address& address) {
    return {plan.directory / name, issue_certificate(secrets.ca, address.hosts, plan.days)};
}

void add_token(Folder& folder, std::string_view roles) {
    const std::string& token = folder.files["token"] = transport::new_secret();
    folder.caller = access_line(roles, folder.path.filename().string(), token);
}

Folder operator_folder(const Plan& plan, const Secrets& secrets) {
    Folder folder{plan.directory / "operator",
                  {{"ca.crt", secrets.ca.certificate}, {"relay-token", secrets.relay_token}}};
    add_token(folder, "operator");
    std::string& settings = folder.files["operator.env"];
    settings = variable("CONCORDAT_SERVER", node_urls(plan)) +
               variable("CONCORDAT_CA", folder.path / "ca.crt") +
               variable("CONCORDAT_TOKEN_FILE", folder.path / "token") +
               variable("CONCORDAT_RELAY_TOKEN_FILE", folder.path / "relay-token");
    if (plan.relays.size() == 1) { // with several databases, each command must choose one
        settings += variable("CONCORDAT_RELAY", plan.relays.front().address.url());
    }
    return folder;
}

Folder node_folder(const Plan& plan, const Secrets& secrets, std::size_t index) {
    std::string members;
    for (std::size_t id = 1; const Address& member : plan.nodes) {
        members += fmt::format("    - {{id: {}, peer_address: '{}', api_url: '{}'}}\n", id++,
                               with_port(member.hosts.front(), member.port + 1), member.url());
    }
    const Address& node = plan.nodes[index];
    Folder folder = server_folder(plan, secrets, "nodes/" + node.hosts.front(), node);
    folder.files["secret"] = secrets.cluster_secret;
    folder.files["concordatd.yaml"] = fmt::format(
        fmt::runtime(node_settings), fmt::arg("id", index + 1), fmt::arg("name", plan.cluster_name),
        fmt::arg("members", members), fmt::arg("folder", folder.path.string()),
        fmt::arg("listen", with_port(node.interface(plan.uses_ipv6), node.port)),
        fmt::arg("peer_listen", with_port(node.interface(plan.uses_ipv6), node.port + 1)));
    return folder;
}

} // namespace

Files issue_certificate(const Credentials& ca, const std::vector<std::string>& hosts,
                        unsigned days) {
    const Credentials issued = make_certificate(ca, hosts, valid_for(std::chrono::days{days}));
    if (issued.certificate.empty()) {
        throw std::runtime_error("OpenSSL cannot issue a certificate for " + hosts.front());
    }
    return {{"ca.crt", ca.certificate}, {"tls.crt", issued.certificate}, {"tls.key", issued.key}};
}

std::string access_line(std::string_view roles, std::string_view caller, std::string_view token) {
    return fmt::format("token {} {} {}\n", roles, caller, transport::digest_of(token));
}

std::vector<Folder> cluster_folders(const Plan& plan, const Secrets& secrets) {
    Folder monitoring{plan.directory / "monitoring", {{"ca.crt", secrets.ca.certificate}}};
    add_token(monitoring, "viewer");
    const Folder of_operator = operator_folder(plan, secrets);

    // With these names, `concordat tls init` can issue further certificates in the folder.
    std::vector<Folder> folders{
        {plan.directory / "ca", {{"ca.pem", secrets.ca.certificate}, {"ca.key", secrets.ca.key}}}};
    for (std::size_t index = 0; index < plan.nodes.size(); ++index) {
        folders.push_back(node_folder(plan, secrets, index));
        folders.back().files["access"] = of_operator.caller + monitoring.caller;
    }
    folders.push_back(monitoring);
    folders.push_back(of_operator);
    return folders;
}

Folder service_folder(const Plan& plan, const Secrets& secrets, const Deployment& service) {
    const Address& address = service.address;
    Folder folder = server_folder(plan, secrets, "services/" + service.service, address);
    add_token(folder, "client,participant");
    folder.files["secret"] = transport::secret_for(service.service, secrets.cluster_secret);
    std::string& settings = folder.files["service.env"];
    settings = variable("SERVICE_NAME", service.service) +
               variable("SERVICE_LISTEN",
                        with_port(address.interface(plan.uses_ipv6), address.listen_port)) +
               variable("SERVICE_ADVERTISE", address.url()) +
               variable("SERVICE_COORDINATORS", node_urls(plan)) +
               variable("SERVICE_CA", folder.path / "ca.crt") +
               variable("SERVICE_CERTIFICATE", folder.path / "tls.crt") +
               variable("SERVICE_KEY", folder.path / "tls.key") +
               variable("SERVICE_TOKEN_FILE", folder.path / "token") +
               variable("SERVICE_SECRET_FILE", folder.path / "secret");
    if (!service.database.empty()) {
        folder.files["password"] = transport::new_secret();
        settings += variable("SERVICE_DATABASE", service.database) +
                    variable("SERVICE_PASSWORD_FILE", folder.path / "password");
    }
    if (service.needs_database_ca) { // not in the URL, where a second parameter would need quotes
        settings += variable("PGSSLROOTCERT", folder.path / database_ca_file);
    }
    return folder;
}

Folder relay_folder(const Plan& plan, const Secrets& secrets, const Deployment& relay) {
    Folder folder = server_folder(plan, secrets, "relays/" + relay.service, relay.address);
    folder.files["token"] = secrets.relay_token;
    folder.files["password"] = transport::new_secret();
    const bool is_mysql = !relay.database.starts_with("postgres");
    std::string database = relay.database;
    if (relay.needs_database_ca) {
        database += "&sslrootcert=";
        for (const auto& name : (folder.path / database_ca_file).relative_path()) {
            database += "/" + transport::percent_encode(name.string());
        }
    }
    folder.files["relay.yaml"] =
        fmt::format(fmt::runtime(relay_settings), fmt::arg("database", database),
                    fmt::arg("folder", folder.path.string()), fmt::arg("kafka", plan.kafka),
                    fmt::arg("for_mysql", is_mysql ? "  require_replica: true\n" : ""),
                    fmt::arg("interface", relay.address.interface(plan.uses_ipv6)),
                    fmt::arg("port", relay.address.listen_port));
    return folder;
}

} // namespace concordat::cli::init
