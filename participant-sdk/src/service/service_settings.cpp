// Service: its settings, and their check.

#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/doubts.hpp"
#include "participant-sdk/base/wire/text_file.hpp"
#include "participant-sdk/src/client/group_list.hpp"
#include "participant-sdk/src/joining/tickets.hpp"
#include "participant-sdk/src/postgres/libpq/connection_string.hpp"
#include "participant-sdk/src/service/service_impl.hpp"

#include <algorithm>
#include <cctype>

namespace concordat {
namespace {

using service::about;
using std::chrono::milliseconds;

constexpr std::string_view coordinator_setting = "SERVICE_COORDINATORS or --coordinator";

std::vector<std::string> split(const std::string& text) {
    std::vector<std::string> parts;
    for (std::size_t at = 0; at <= text.size();) {
        const std::size_t end = std::min(text.find(',', at), text.size());
        if (end > at) {
            parts.push_back(text.substr(at, end - at));
        }
        at = end + 1;
    }
    return parts;
}

/// Reads "a=URL,URL,b=URL". Returns what is wrong.
std::string read_groups(const std::string& text, std::vector<Group>& groups) {
    groups.clear();
    for (const std::string& item : split(text)) {
        const std::size_t equals = item.find('=');
        const bool has_name = equals < item.find(':');
        if (has_name) {
            groups.push_back({.name = item.substr(0, equals)});
        } else if (groups.empty()) {
            return "is not like a=URL,URL,b=URL";
        }
        groups.back().coordinators.push_back(has_name ? item.substr(equals + 1) : item);
    }
    return {};
}

} // namespace

std::string service::about(std::string_view setting, std::string_view detail) {
    std::string line = std::string(setting) + ": ";
    for (const char c : detail) {
        const bool is_space = c == ' ' || c == '\n' || c == '\t';
        if (!is_space || !line.ends_with(' ')) {
            line += is_space ? ' ' : c;
        }
    }
    line.erase(line.find_last_not_of(' ') + 1);
    return line;
}

Service::Impl::Impl(ServiceOptions given) : options(std::move(given)) {
    std::vector<std::string>& keys = options.participant.metadata;
    keys.insert(keys.end(), options.metadata.begin(), options.metadata.end());
    for (const auto& [name, key] : options.postgres.settings) {
        if (std::ranges::find(keys, key) == keys.end()) {
            keys.push_back(key);
        }
    }
    declare();
}

void Service::Impl::declare() {
    const auto listen = [this](const std::string& text) -> std::string {
        const auto parsed = service::parse_listen(text);
        if (!parsed) {
            return "is not host:port";
        }
        options.server.address = parsed->host;
        options.server.port = parsed->port;
        return {};
    };
    const auto coordinators = [this](const std::string& text) {
        options.client.coordinators = split(text);
        return std::string();
    };
    settings.add("database", options.postgres.url,
                 "database URL, such as postgresql://user@host/name");
    settings.add("coordinator", coordinators, "base URLs of the nodes, separated by commas",
                 "coordinators");
    settings.add(
        "group", [this](const std::string& text) { return read_groups(text, options.groups); },
        "NAME=URL,URL for each shard", "groups");
    settings.add("listen", listen, "address and port");
    settings.add("name", options.name, "the participant's name");
    settings.add("advertise", options.advertise,
                 "base URL that coordinators call, if it is not the listen address");
    settings.add("instance-url", options.joining.instance_url,
                 "base URL of this replica, for retries of joined requests");
    settings.add_switch(
        "no-register", [this] { options.registers = false; },
        "do not register with the coordinators; needs --secret-file");
    declare_for_connections();
}

// These come after the program's own settings, because an older program may use the same names.
void Service::Impl::declare_later_settings() {
    const auto take = [](std::string text) -> std::string {
        text = wire::in_lower_case(text);
        if (text != "true" && text != "yes" && text != "on" && text != "1") {
            return wire::strict_stays_on;
        }
        set_strict(true);
        return {};
    };
    if (!settings.has("strict")) {
        settings.add("strict", take, "only true, which reserves the xids of conflict retries");
    }
    if (!settings.has("decision-database")) {
        settings.add("decision-database", options.postgres.decision_url,
                     "another URL of the database, if the first leads to a transaction pool");
    }
    if (!settings.has("outcome-retention-days")) {
        constexpr long a_century = 36'500;
        const auto keep = [this](long days) {
            options.postgres.outcome_retention = std::chrono::days(days);
        };
        settings.add("outcome-retention-days", service::number(keep, 0, a_century),
                     "how long the outcomes of branches are kept; 0 keeps them for ever");
    }
}

void Service::Impl::declare_for_connections() {
    TlsFiles& tls = options.client.tls;
    settings.add(
        "token-file", [this](const std::string& file) { return take_token(file); },
        "token for the coordinators");
    settings.add(
        "secret-file", options.participant.secret_file,
        "secret that authenticates coordinators, in place of the one that the cluster draws: "
        "concordat participant secret NAME --group-secret-file FILE");
    settings.add("password-file", options.postgres.password_file, "password for the database");
    settings.add("certificate", tls.certificate_file, "PEM file with a certificate; enables https");
    settings.add("key", tls.key_file, "PEM file with the certificate's key");
    settings.add("ca", tls.ca_file, "PEM file with the CAs to trust");
    constexpr long most_workers = 128;
    constexpr long a_day = 24L * 3600 * 1000;
    settings.add("workers",
                 service::number(
                     [this](long count) {
                         options.participant.workers = static_cast<std::size_t>(count);
                         options.postgres.max_connections = 2 * options.participant.workers + 2;
                     },
                     1, most_workers),
                 "number of branches that are handled concurrently");
    RecoveryOptions& recovery = options.participant.recovery;
    settings.add("recovery-interval-ms",
                 service::number([&](long ms) { recovery.interval = milliseconds(ms); }, 1, a_day),
                 "time between scans for branches in doubt");
    settings.add("recovery-grace-ms",
                 service::number([&](long ms) { recovery.grace = milliseconds(ms); }, 0, a_day),
                 "age at which the coordinators are asked about a branch");
    settings.add(
        "drain-notice-ms",
        service::number([this](long ms) { options.drain_notice = milliseconds(ms); }, 0, a_day),
        "how long it serves after SIGTERM, while /readyz answers 503");
}

std::string Service::Impl::take_token(const std::string& file) {
    auto token = wire::read_first_word(file);
    if (!token) {
        return "cannot be used, " + token.error();
    }
    options.client.bearer_token = std::move(*token);
    options.client.token_file = file;
    return {};
}

/// What is missing, with the setting to type.
std::string Service::Impl::check() const {
    if (options.name.empty()) {
        return "the service has no name: set SERVICE_NAME or --name";
    }
    if (is_participant() && options.registers && !ParticipantName::parse(options.name)) {
        return about("SERVICE_NAME or --name",
                     "a name has 1 to 63 characters of a-z, 0-9 and -, unlike " + options.name);
    }
    if (options.postgres.url.empty() && needs_database()) {
        return "no database is named: set SERVICE_DATABASE or --database to its URL, "
               "postgresql://user@host/name";
    }
    if (const std::string why = postgres::why_unreadable(options.postgres.url);
        !why.empty() && other_database() == nullptr) {
        return "SERVICE_DATABASE or --database " + why;
    }
    if (const std::string why = postgres::why_unreadable(options.postgres.decision_url);
        !why.empty()) {
        return "SERVICE_DECISION_DATABASE or --decision-database " + why;
    }
    if (!options.postgres.settings.empty() && other_database() != nullptr) {
        return "postgres.settings need PostgreSQL: declare the keys in `metadata`, and read them "
               "with branch.metadata()";
    }
    for (const std::string& url : options.client.coordinators) {
        if (const auto parsed = transport::parse_base_url(url); !parsed) {
            return about(coordinator_setting,
                         transport::without_user(url) +
                             " is no URL like http://host:8700: " + parsed.error());
        }
    }
    if (!options.groups.empty()) {
        if (const std::string wrong =
                concordat::client::check_groups(options.groups, options.client);
            !wrong.empty()) {
            return about("SERVICE_GROUPS or --group", wrong);
        }
    } else if (options.client.coordinators.empty() && is_participant()) {
        return "no coordinator is named: set SERVICE_COORDINATORS or --coordinator to its URL, "
               "http://host:8700";
    }
    if (const std::string wrong = service::check_instance_url(options.joining.instance_url,
                                                              options.participant.secret_file);
        !wrong.empty()) {
        return "SERVICE_INSTANCE_URL or --instance-url " + wrong;
    }
    const std::string url = url_for_coordinators(options.server.port);
    const auto cannot_call = [&](const ClientOptions& group) {
        return service::is_uncallable(url, group.coordinators);
    };
    if (is_participant() && options.registers &&
        std::ranges::any_of(options_by_group(), cannot_call)) {
        return "coordinators on other machines cannot call " + url +
               ": set SERVICE_ADVERTISE or --advertise to the URL of this service's host or load "
               "balancer";
    }
    return {};
}

std::vector<ClientOptions> Service::Impl::options_by_group() const {
    std::vector<ClientOptions> all;
    all.reserve(options.groups.size());
    for (const Group& group : options.groups) {
        all.push_back(concordat::client::options_for(group, options.client));
    }
    return all.empty() ? std::vector{options.client} : all;
}

std::string Service::Impl::url_for_coordinators(std::uint16_t port) const {
    if (!options.advertise.empty()) {
        return options.advertise;
    }
    const std::string& address = options.server.address;
    const bool is_encrypted = !options.server.tls.certificate_file.empty() ||
                              !options.client.tls.certificate_file.empty();
    return (is_encrypted ? "https://" : "http://") +
           (address.contains(':') ? "[" + address + "]" : address) +
           (port == 0 ? "" : ":" + std::to_string(port));
}

} // namespace concordat
