#include "coordinator/app/settings.hpp"

#include "coordinator/app/tls_settings.hpp"
#include "coordinator/core/levels.hpp"
#include "coordinator/http/calls/allowed_networks.hpp"
#include "participant-sdk/base/daemon/processors.hpp"
#include "participant-sdk/base/transport/message.hpp"
#include "participant-sdk/base/transport/secrets.hpp"
#include "participant-sdk/base/wire/text_file.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace concordat::app {

namespace {

using core::CoordinatorOptions;
using core::RetentionLimits;
using daemon::Assigned;
using daemon::count;
using daemon::duration;
using daemon::OnReload;
using daemon::parse_bool;
using daemon::parsed;
using daemon::size;
using daemon::store;
using http::ApiOptions;
using http::CallerOptions;
using transport::ServerOptions;

constexpr std::uint64_t million = 1'000'000;

constexpr Setting node_settings[] = {
    {"node.id", "1", "This node's number in its group, which no other node may share.",
     [](Configuration& c, std::string_view text) {
         const auto id = daemon::parse_number(text, 1, 1'000'000'000);
         if (id) {
             c.node = core::NodeId{*id};
         }
         return id ? Assigned{} : std::unexpected(id.error());
     }},
    {"node.cluster_name", "concordat", "Nodes of another cluster name are refused.",
     [](Configuration& c, std::string_view text) {
         c.cluster_name = text;
         return text.empty() || text.size() > 64
                    ? std::unexpected(std::string("must have 1 to 64 characters"))
                    : Assigned{};
     }},
    {"node.data_directory", "", "Where the decision log lives; on a disk that honours fsync.",
     [](Configuration& c, std::string_view text) {
         c.data_directory = text;
         return text.empty() ? std::unexpected(std::string("is required")) : Assigned{};
     }},
    {"node.members", "",
     "Who founds the group together: \"id,peer host:port,api url\" separated by ';'. Empty = a "
     "single node. Once the data directory holds a log, its members count, and this list only "
     "tells their addresses.",
     parsed<parse_members, &Configuration::members>},
    {"node.replace_after", "5m",
     "A member that is silent for so long gives its place to a node that comes back under its id "
     "with an empty disk; 0s: only on command.",
     duration<&Configuration::log, &log::Options::replace_after>},
    {"node.rejoin", "false",
     "A node that starts with the data directory of a removed member moves its log into a folder "
     "\"former-N\" and waits to be added again. With kubernetes.stateful_set the number of pods "
     "decides that.",
     parsed<parse_bool, &Configuration::rejoins>},
    {"node.level", "",
     "6 = the leader raises an upgraded group to that level once all members understand it. No "
     "node can go back to an earlier version then. Empty = only the command raise-level "
     "does.",
     [](Configuration& c, std::string_view text) {
         c.transactions.wanted_level = core::first_level;
         return text.empty() ? Assigned{}
                             : daemon::store_count(text, c.transactions.wanted_level,
                                                   core::first_level, core::newest_level);
     }},
    {"node.drain_notice", "0s",
     "How long a stopping node still takes requests after /readyz says so: until load balancers "
     "have noticed.",
     duration<&Configuration::drain_notice>},
    {"node.drain_deadline", "10s", "How long a stopping node waits for what is in flight.",
     duration<&Configuration::drain_deadline>},
    {"node.leave_deadline", "60s",
     "How long a stopping node waits for Kubernetes to say whether it stops for good, and for the "
     "group to "
     "let it go; see kubernetes.stateful_set.",
     duration<&Configuration::leave_deadline>},
};

constexpr Setting kubernetes_settings[] = {
    {"kubernetes.stateful_set", "",
     "\"namespace/name\" of the StatefulSet whose pods the nodes are, with its ordinals as their "
     "ids. Its number of replicas then says which of node.members there are: they found the group, "
     "join it and leave it. Empty = operators do that.",
     [](Configuration& c, std::string_view text) {
         c.kubernetes.stateful_set = text;
         const auto slash = text.find('/');
         return text.empty() ||
                        (slash != std::string_view::npos && slash > 0 && slash + 1 < text.size())
                    ? Assigned{}
                    : std::unexpected(std::string("is not namespace/name"));
     }},
    {"kubernetes.api", "", "URL of the API server; a pod knows it.",
     parsed<daemon::parse_http_url, &Configuration::kubernetes,
            &kubernetes::ClientOptions::api_url>},
    {"kubernetes.credentials", "/var/run/secrets/kubernetes.io/serviceaccount",
     "Folder with the files token and ca.crt of an account that may get the StatefulSet.",
     daemon::text<&Configuration::kubernetes, &kubernetes::ClientOptions::credentials_directory>},
};

constexpr Setting api_settings[] = {
    {"api.listen", "127.0.0.1:8700", "host:port of the REST API.",
     parsed<daemon::parse_host_port, &Configuration::api_listen>},
    {"api.insecure", "false",
     "Allow listeners off the loopback interface without TLS; only inside a trusted network.",
     parsed<parse_bool, &Configuration::insecure>},
    {"api.access_file", "",
     "File with the callers (tokens by their SHA-256, certificate names) and their roles; empty = "
     "every caller may do everything.",
     [](Configuration& c, std::string_view text) {
         c.api.access = {};
         c.access_file = text;
         const std::string file(text);
         const auto taken =
             file.empty() ? Assigned{} : store(http::AccessTable::load(file), c.api.access);
         for (const std::string& warning : c.api.access.warnings()) {
             c.warnings.push_back(fmt::format("{}: {}", file, warning));
         }
         return taken;
     },
     OnReload::taken},
    {"api.enforce_owners", "false",
     "Only the caller that has begun a transaction, and operators, may add to it, commit or abort "
     "it; callees still join. Needs api.access_file and level 6.",
     parsed<parse_bool, &Configuration::api, &http::ApiOptions::enforces_owners>},
    {"api.console", "true", "Serve the console, a page for people, at /console/.",
     parsed<parse_bool, &Configuration::api, &http::ApiOptions::console>},
    {"api.io_threads", "auto",
     "Threads for HTTP, 1 to 64. auto = one for every two processors that the node may use, and at "
     "most 4.",
     [](Configuration& c, std::string_view text) {
         if (transport::equals_ignoring_case(text, "auto")) {
             c.io_threads = io_threads_for(daemon::usable_processors());
             return Assigned{};
         }
         return count<1, 64, &Configuration::io_threads>(c, text)
                    ? Assigned{}
                    : std::unexpected(std::string("is neither auto nor a number from 1 to 64"));
     }},
    {"api.header_limit", "8KiB", "Largest request head.",
     size<1024, &Configuration::server, &ServerOptions::header_limit_bytes>},
    {"api.body_limit", "256KiB", "Largest request body.",
     size<1024, &Configuration::server, &ServerOptions::body_limit_bytes>, OnReload::taken},
    {"api.max_buffered_size", "40MiB",
     "Bodies of requests until they are answered, and of answers until they are sent, but those up "
     "to 4KiB; beyond it 503.",
     size<1024, &Configuration::server, &ServerOptions::buffered_bytes>, OnReload::taken},
    {"api.header_timeout", "5s", "From the first byte of a request head to its last.",
     duration<&Configuration::server, &ServerOptions::header_timeout>, OnReload::taken},
    {"api.idle_timeout", "75s",
     "A connection without a request is closed after this; longer than a load balancer in front "
     "keeps its own.",
     duration<&Configuration::server, &ServerOptions::idle_timeout>, OnReload::taken},
    {"api.max_connections", "16384", "Connections at once.",
     count<1, million, &Configuration::server, &ServerOptions::max_connections>, OnReload::taken},
    {"api.max_connections_per_address", "4096",
     "Connections at once from one address; everybody behind a load balancer shares one.",
     count<1, million, &Configuration::server, &ServerOptions::max_connections_per_address>,
     OnReload::taken},
    {"api.max_queued_requests", "10000",
     "Requests waiting for the core; more are answered 503 overloaded.",
     count<1, million, &Configuration::max_queued_requests>},
    {"api.max_busy_transactions", "500",
     "Transactions without an answer, or connections; with more, new transactions are refused "
     "while the node's own threads are behind, but not where it waits for participants.",
     count<1, million, &Configuration::api, &ApiOptions::max_busy_transactions>},
    {"api.max_wait", "60s", "Longest time that an answer is held back for a decision or a change.",
     duration<&Configuration::api, &ApiOptions::max_wait>},
    {"api.leader_wait", "3s",
     "How long requests wait for a leader after one went missing, before they are refused with "
     "503.",
     duration<&Configuration::api, &ApiOptions::leader_wait>},
    {"api.max_forwards", "256",
     "Submissions forwarded at once, and as many steps, lock claims and long polls; more queue.",
     count<1, million, &Configuration::api, &ApiOptions::max_forwards>},
    {"api.max_event_streams", "64", "Readers of /v1/events at once.",
     count<0, million, &Configuration::api, &ApiOptions::max_event_streams>},
};

constexpr Setting log_settings[] = {
    {"log.peer_listen", "", "host:port for the other nodes; empty for a single node.",
     [](Configuration& c, std::string_view text) {
         c.log.peer_listen_address = text;
         if (text.empty()) {
             return Assigned{};
         }
         const auto parsed = daemon::parse_host_port(text);
         return parsed ? Assigned{} : std::unexpected(parsed.error());
     }},
    {"log.election_timeout", "500ms", "Silence of the leader after which an election starts.",
     duration<&Configuration::log, &log::Options::election_timeout>},
    {"log.heartbeat_interval", "50ms", "How often an idle leader is heard.",
     duration<&Configuration::log, &log::Options::heartbeat_interval>},
    {"log.segment_size", "64MiB", "Size at which a new segment file begins.",
     size<64UL << 10, &Configuration::log, &log::Options::segment_bytes>},
    {"log.max_entry_size", "8MiB", "Largest log entry (one turn of the core).",
     size<1UL << 20, &Configuration::log, &log::Options::max_entry_bytes>},
    {"log.max_inflight_entries", "1024", "Entries appended and not yet committed.",
     count<1, million, &Configuration::log, &log::Options::max_inflight_entries>},
    {"log.snapshot_after", "96MiB", "Log bytes after which a snapshot is taken.",
     size<64UL << 10, &Configuration::log, &log::Options::snapshot_after_bytes>},
    {"log.trailing_entries", "1024", "Entries kept behind a snapshot for slow followers.",
     count<0, million, &Configuration::log, &log::Options::trailing_entries>},
    {"log.fsync", "true", "false loses acknowledged decisions at a power cut: for tests only.",
     parsed<parse_bool, &Configuration::log, &log::Options::fsync>},
};

constexpr Setting transaction_settings[] = {
    {"transactions.default_timeout", "30s", "Deadline for a decision when the client names none.",
     duration<&Configuration::transactions, &CoordinatorOptions::default_timeout>, OnReload::taken},
    {"transactions.max_timeout", "24h", "Longest deadline a client may ask for.",
     duration<&Configuration::transactions, &CoordinatorOptions::max_timeout>, OnReload::taken},
    {"transactions.max_branches", "64", "Branches of one transaction.",
     count<1, 64, &Configuration::transactions, &CoordinatorOptions::max_branches>,
     OnReload::taken},
    {"transactions.max_in_flight", "100000", "Unfinished transactions; more are refused.",
     count<1, 10 * million, &Configuration::transactions, &CoordinatorOptions::max_in_flight>,
     OnReload::taken},
    {"transactions.max_pending_size", "128MiB",
     "Memory of unfinished transactions, sessions and claims; more are refused.",
     size<16UL << 20, &Configuration::transactions, &CoordinatorOptions::max_pending_bytes>,
     OnReload::taken},
    {"transactions.retry_initial", "50ms", "First back-off of a participant call.",
     duration<&Configuration::transactions, &CoordinatorOptions::retry_initial>, OnReload::taken},
    {"transactions.retry_cap", "5s", "Longest back-off of a participant call.",
     duration<&Configuration::transactions, &CoordinatorOptions::retry_cap>, OnReload::taken},
    {"transactions.attention_after", "5m",
     "Age at which an unfinished one needs attention; an abort is delivered for so "
     "long, then participants ask for it.",
     duration<&Configuration::transactions, &CoordinatorOptions::attention_after>, OnReload::taken},
    {"transactions.finished_retained", "50000",
     "Finished transactions kept for readers; must be equal on all nodes of a group.",
     count<1, 10 * million, &Configuration::transactions, &CoordinatorOptions::retention,
           &RetentionLimits::finished_transactions>},
    {"transactions.finished_size", "64MiB",
     "Texts and steps kept of finished transactions; must be equal on all nodes of a group.",
     size<1024, &Configuration::transactions, &CoordinatorOptions::retention,
          &RetentionLimits::finished_bytes>},
    {"transactions.remembered", "4000000",
     "Outcomes known by xid or key after that, 22 bytes each; must be equal on all nodes.",
     count<0, 100 * million, &Configuration::transactions, &CoordinatorOptions::retention,
           &RetentionLimits::remembered_names>},
};

constexpr Setting check_settings[] = {
    {"check.interval", "5m",
     "How often the leader runs concordat check for its metric; 0s: only when somebody asks.",
     duration<&Configuration::api, &ApiOptions::check, &http::check::Options::interval>},
    {"check.accept", "",
     "Guarantees and conditions of concordat check that you do without, separated by ','.",
     parsed<http::check::parse_accepted, &Configuration::api, &ApiOptions::check,
            &http::check::Options::accepted>,
     OnReload::taken},
    {"check.restore_point_age", "36h", "The check fails if the last restore point is older.",
     duration<&Configuration::api, &ApiOptions::check, &http::check::Options::restore_point_age>},
};

constexpr Setting other_settings[] = {
    {"participants.answer_limit", "64KiB", "Largest answer of a participant.",
     size<1024, &Configuration::participants, &CallerOptions::max_answer_bytes>},
    {"participants.connect_timeout", "1s", "For a connection to a participant.",
     duration<&Configuration::participants, &CallerOptions::connect_timeout>},
    {"participants.max_batch", "64", "Operations in one batched call.",
     count<1, 256, &Configuration::participants, &CallerOptions::max_batch>},
    {"participants.recheck_after", "1s",
     "When a participant commits again after so long a pause, the leader repeats its last commits, "
     "to notice a database that went back; 0s: never.",
     duration<&Configuration::transactions, &CoordinatorOptions::recheck_after>, OnReload::taken},
    {"participants.protect_names", "false",
     "Pin each participant's name to its first database, and keep its address while a replica "
     "answers there. Otherwise the replica that starts last gets the calls. Needs level 6.",
     parsed<parse_bool, &Configuration::transactions, &CoordinatorOptions::protects_names>},
    {"participants.breaker_failures", "8", "Unknown results in a row that open the breaker.",
     count<1, million, &Configuration::participants, &CallerOptions::breaker_failures>},
    {"participants.breaker_open", "500ms", "How often an open breaker lets a probe pass.",
     duration<&Configuration::participants, &CallerOptions::breaker_open>},
    {"participants.max_queued", "10000", "Calls that may wait for TLS handshakes with one address.",
     count<1, million, &Configuration::participants, &CallerOptions::max_queued_per_participant>},
    {"participants.allowed_networks", "",
     "CIDR networks, separated by ',', that participants may live in; empty = all.",
     [](Configuration& c, std::string_view text) {
         c.participants.allowed_networks = daemon::split_list(text);
         const auto parsed = http::AllowedNetworks::parse(c.participants.allowed_networks);
         return parsed ? Assigned{} : std::unexpected(parsed.error());
     }},
    {"participants.secret_file", "",
     "File with the group's secret, from which each participant's own is made "
     "(concordat participant secret NAME --group-secret-file FILE); calls show it, so that "
     "participants obey nobody else.",
     [](Configuration& c, std::string_view text) {
         c.participants.group_secret.clear();
         c.group_secret_file = text;
         if (text.empty()) {
             return Assigned{};
         }
         const std::string file(text);
         const auto taken = store(transport::read_secret(file), c.participants.group_secret);
         // Taken as it is: made better, it would lock out all participants.
         if (const auto doubt = wire::doubt_about_secret(c.participants.group_secret);
             !doubt.empty()) {
             c.warnings.push_back(fmt::format("the secret in {} {}", file, doubt));
         }
         return taken;
     },
     OnReload::taken},
    {"participants.headers_directory", "",
     "Directory with a file for each plain service that needs credentials, named as the "
     "participant: "
     "an origin in the first line, and below it the headers that are sent to it.",
     [](Configuration& c, std::string_view text) {
         auto& secrets = c.participants.secret_headers = {};
         Assigned taken = text.empty()
                              ? Assigned{}
                              : store(http::plain::read_secret_headers(std::string(text)), secrets);
         c.warnings.insert(c.warnings.end(), secrets.problems.begin(), secrets.problems.end());
         return taken;
     },
     OnReload::taken},
    {"tracing.endpoint", "",
     "Where spans are sent, by OTLP over HTTP: \"http://collector:4318\"; empty = "
     "OTEL_EXPORTER_OTLP_ENDPOINT, and without that one nowhere.",
     parsed<daemon::parse_http_url, &Configuration::tracing, &daemon::TraceOptions::endpoint>},
    {"tracing.share", "1",
     "Of the traces that begin at this node; the others are recorded if their callers' are.",
     parsed<daemon::parse_share, &Configuration::tracing, &daemon::TraceOptions::share>},
    {"logging.level", "info", "trace, debug, info, warning or error.",
     parsed<daemon::parse_log_level, &Configuration::log_level>, OnReload::taken},
    {"logging.format", "auto", "json, text, or auto: text on a terminal.",
     parsed<daemon::parse_log_format, &Configuration::log_format>},
};

const std::vector<Setting>& all_settings() {
    static const std::vector<Setting> all = [] {
        std::vector<Setting> joined;
        const auto add = [&joined](std::span<const Setting> part) {
            joined.insert(joined.end(), part.begin(), part.end());
        };
        add(node_settings);
        add(api_settings);
        add(tls_settings());
        add(log_settings);
        add(kubernetes_settings);
        add(transaction_settings);
        add(check_settings);
        add(other_settings);
        return joined;
    }();
    return all;
}

} // namespace

std::size_t io_threads_for(std::size_t processors) noexcept {
    return std::clamp<std::size_t>(processors / 2, 1, 4);
}

std::span<const Setting> settings() {
    return all_settings();
}

} // namespace concordat::app
