#include "coordinator/app/settings.hpp"

#include "coordinator/app/tls_settings.hpp"
#include "coordinator/calls/allowed_networks.hpp"
#include "coordinator/core/levels.hpp"
#include "participant-sdk/base/daemon/processors.hpp"
#include "participant-sdk/base/transport/message.hpp"
#include "participant-sdk/base/transport/secrets.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace concordat::app {

namespace {

using api::ApiOptions;
using calls::CallerOptions;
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
using transport::ServerOptions;

constexpr std::uint64_t million = 1'000'000;

Assigned always_on(Configuration& c, std::string_view text, const char* warning) {
    const auto is_on = parse_bool(text);
    if (is_on && !*is_on) {
        c.warnings.emplace_back(warning);
    }
    return is_on ? Assigned{} : std::unexpected(is_on.error());
}

constexpr Setting node_settings[] = {
    {"node.id", "1", "This node's id in its cluster. Never run two nodes with the same id.",
     [](Configuration& c, std::string_view text) {
         const auto id = daemon::parse_number(text, 1, 1'000'000'000);
         if (id) {
             c.node = core::NodeId{*id};
         }
         return id ? Assigned{} : std::unexpected(id.error());
     }},
    {"node.cluster_name", "concordat", "Name of the cluster. Nodes with another name are rejected.",
     [](Configuration& c, std::string_view text) {
         c.cluster_name = text;
         return text.empty() || text.size() > 64
                    ? std::unexpected(std::string("must have 1 to 64 characters"))
                    : Assigned{};
     }},
    {"node.data_directory", "", "Directory of the decision log. Its disk must honour fsync.",
     [](Configuration& c, std::string_view text) {
         c.data_directory = text;
         return text.empty() ? std::unexpected(std::string("is required")) : Assigned{};
     }},
    {"node.members", "",
     "The nodes that bootstrap the cluster: \"id,peer host:port,api url\" separated by ';'. Empty "
     "= a single node. Afterwards the log records the members, and this list only supplies their "
     "addresses.",
     parsed<parse_members, &Configuration::members>},
    {"node.grow", "false",
     "A single node that was bootstrapped without node.members starts with a list of several. It "
     "leads alone until an operator adds the others.",
     parsed<parse_bool, &Configuration::log, &log::Options::grows>},
    {"node.replace_after", "5m",
     "After a member has been unreachable for this long, a node with its id and an empty disk "
     "replaces it; 0s: only on an operator's command.",
     duration<&Configuration::log, &log::Options::replace_after>},
    {"node.rejoin", "false",
     "A node that starts with the data directory of a removed member moves its log into a folder "
     "\"former-N\" and waits to be added again. With kubernetes.stateful_set the number of pods "
     "decides that.",
     parsed<parse_bool, &Configuration::rejoins>},
    {"node.level", "",
     "6 = a node with --dev keeps database ids and stamps its branches, as other nodes always do.",
     [](Configuration& c, std::string_view text) {
         c.level = core::first_level;
         return text.empty()
                    ? Assigned{}
                    : daemon::store_count(text, c.level, core::first_level, core::base_level);
     }},
    {"node.drain_notice", "0s",
     "How long a stopping node keeps accepting requests after /readyz starts to fail, so that load "
     "balancers can notice.",
     duration<&Configuration::drain_notice>},
    {"node.drain_deadline", "10s", "How long a stopping node waits for work in flight.",
     duration<&Configuration::drain_deadline>},
    {"node.leave_deadline", "60s",
     "How long a stopping node waits for Kubernetes to say whether it is scaled away, and for the "
     "cluster to remove it; see kubernetes.stateful_set.",
     duration<&Configuration::leave_deadline>},
};

constexpr Setting kubernetes_settings[] = {
    {"kubernetes.stateful_set", "",
     "\"namespace/name\" of the nodes' StatefulSet, whose pod ordinals are the node ids. Its "
     "number of replicas then decides which of node.members bootstrap, join or leave the cluster. "
     "Empty = operators add and remove nodes.",
     [](Configuration& c, std::string_view text) {
         c.kubernetes.stateful_set = text;
         const auto slash = text.find('/');
         return text.empty() ||
                        (slash != std::string_view::npos && slash > 0 && slash + 1 < text.size())
                    ? Assigned{}
                    : std::unexpected(std::string("is not namespace/name"));
     }},
    {"kubernetes.api", "", "URL of the Kubernetes API server; not needed in a pod.",
     parsed<daemon::parse_http_url, &Configuration::kubernetes,
            &kubernetes::ClientOptions::api_url>},
    {"kubernetes.credentials", "/var/run/secrets/kubernetes.io/serviceaccount",
     "Folder with the files token and ca.crt of an account that may get the StatefulSet, and get "
     "and patch the ConfigMap that its annotation concordat/cluster-record names.",
     daemon::text<&Configuration::kubernetes, &kubernetes::ClientOptions::credentials_directory>},
};

constexpr Setting api_settings[] = {
    {"api.listen", "127.0.0.1:8700", "host:port of the REST API.",
     parsed<daemon::parse_host_port, &Configuration::api_listen>},
    {"api.insecure", "false",
     "Off the loopback interface, allow listeners without TLS or an access file, and new http:// "
     "participants. Without an access file, serve any Host. Only inside a trusted network.",
     parsed<parse_bool, &Configuration::insecure>},
    {"api.access_file", "",
     "File with the callers (tokens by their SHA-256, certificate names) and their roles; empty = "
     "every caller may do everything, which needs loopback or api.insecure.",
     [](Configuration& c, std::string_view text) {
         c.api.access = {};
         c.access_file = text;
         const std::string file(text);
         const auto taken =
             file.empty() ? Assigned{} : store(api::AccessTable::load(file), c.api.access);
         for (const std::string& warning : c.api.access.warnings()) {
             c.warnings.push_back(fmt::format("{}: {}", file, warning));
         }
         return taken;
     },
     OnReload::taken},
    {"api.enforce_owners", "true", "Has no effect: a transaction always belongs to its caller.",
     [](Configuration& c, std::string_view text) {
         return always_on(c, text,
                          "api.enforce_owners=false has no effect: only a transaction's caller and "
                          "operators may add to it or end it. Remove the setting");
     }},
    {"api.console", "true", "Serve the web console at /console/.",
     parsed<parse_bool, &Configuration::api, &api::ApiOptions::console>},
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
    {"api.header_limit", "8KiB", "Maximum size of a request's headers.",
     size<1024, &Configuration::server, &ServerOptions::header_limit_bytes>},
    {"api.body_limit", "256KiB", "Maximum size of a request's body.",
     size<1024, &Configuration::server, &ServerOptions::body_limit_bytes>, OnReload::taken},
    {"api.max_buffered_size", "40MiB",
     "Memory for the bodies of requests and responses in progress; bodies up to 4KiB do not count. "
     "Beyond it the node answers 503, except that callers with few bodies share an eighth more.",
     size<1024, &Configuration::server, &ServerOptions::buffered_bytes>, OnReload::taken},
    {"api.header_timeout", "5s", "Time limit for a request's headers, from their first byte.",
     duration<&Configuration::server, &ServerOptions::header_timeout>, OnReload::taken},
    {"api.idle_timeout", "75s",
     "An idle connection is closed after this time. Keep it above the idle timeout of your load "
     "balancer.",
     duration<&Configuration::server, &ServerOptions::idle_timeout>, OnReload::taken},
    {"api.max_connections", "16384", "Maximum number of open connections.",
     count<1, million, &Configuration::server, &ServerOptions::max_connections>, OnReload::taken},
    {"api.max_connections_per_address", "4096",
     "Maximum number of connections from one address. All clients behind a load balancer share one "
     "address.",
     count<1, million, &Configuration::server, &ServerOptions::max_connections_per_address>,
     OnReload::taken},
    {"api.max_queued_requests", "10000",
     "Requests waiting for the core; more are answered 503 overloaded.",
     count<1, million, &Configuration::max_queued_requests>},
    {"api.max_busy_transactions", "500",
     "Above this many unanswered transactions or connections, the node rejects new transactions "
     "while its own threads are behind. Waiting for participants does not count as being behind.",
     count<1, million, &Configuration::api, &ApiOptions::max_busy_transactions>},
    {"api.max_wait", "60s", "Longest time that a request may wait for a decision or a change.",
     duration<&Configuration::api, &ApiOptions::max_wait>},
    {"api.leader_wait", "3s",
     "How long requests wait for a new leader before they are rejected with 503.",
     duration<&Configuration::api, &ApiOptions::leader_wait>},
    {"api.max_forwards", "256",
     "Submissions that are forwarded concurrently, and as many steps, lock claims and long polls; "
     "further ones queue.",
     count<1, million, &Configuration::api, &ApiOptions::max_forwards>},
    {"api.max_event_streams", "64", "Maximum number of readers of /v1/events.",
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
    {"log.election_timeout", "500ms",
     "An election starts when the leader has been silent for this long.",
     duration<&Configuration::log, &log::Options::election_timeout>},
    {"log.heartbeat_interval", "50ms", "How often an idle leader sends a heartbeat.",
     duration<&Configuration::log, &log::Options::heartbeat_interval>},
    {"log.segment_size", "64MiB", "Size at which a new segment file begins.",
     size<64UL << 10, &Configuration::log, &log::Options::segment_bytes>},
    {"log.max_entry_size", "8MiB", "Maximum size of a log entry, which holds one batch of changes.",
     size<1UL << 20, &Configuration::log, &log::Options::max_entry_bytes>},
    {"log.max_inflight_entries", "1024",
     "Maximum number of entries appended but not yet committed.",
     count<1, million, &Configuration::log, &log::Options::max_inflight_entries>},
    {"log.snapshot_after", "96MiB", "Log bytes after which a snapshot is taken.",
     size<64UL << 10, &Configuration::log, &log::Options::snapshot_after_bytes>},
    {"log.trailing_entries", "1024", "Entries kept behind a snapshot for slow followers.",
     count<0, million, &Configuration::log, &log::Options::trailing_entries>},
    {"log.sweep_interval", "1h",
     "How often a node takes a snapshot and deletes its log, which removes the payloads of "
     "finished transactions from its disk; 0s: only after log.snapshot_after.",
     duration<&Configuration::log, &log::Options::sweep_interval>},
    {"log.fsync", "true", "false loses acknowledged decisions at a power cut: for tests only.",
     parsed<parse_bool, &Configuration::log, &log::Options::fsync>},
};

constexpr Setting transaction_settings[] = {
    {"transactions.default_timeout", "30s", "Deadline for a decision when the client names none.",
     duration<&Configuration::transactions, &CoordinatorOptions::default_timeout>, OnReload::taken},
    {"transactions.max_timeout", "24h", "Longest deadline a client may ask for.",
     duration<&Configuration::transactions, &CoordinatorOptions::max_timeout>, OnReload::taken},
    {"transactions.max_branches", "64", "Maximum number of branches in one transaction.",
     count<1, 64, &Configuration::transactions, &CoordinatorOptions::max_branches>,
     OnReload::taken},
    {"transactions.max_in_flight", "100000", "Maximum number of unfinished transactions.",
     count<1, 10 * million, &Configuration::transactions, &CoordinatorOptions::max_in_flight>,
     OnReload::taken},
    {"transactions.max_pending_size", "128MiB",
     "Memory of unfinished transactions, sessions and claims; more are refused.",
     size<16UL << 20, &Configuration::transactions, &CoordinatorOptions::max_pending_bytes>,
     OnReload::taken},
    {"transactions.prepare_in_order", "true",
     "Prepare the branches of a submitted transaction in the order of their participants' names, "
     "and only when all of them have room. This prevents deadlocks across databases, and limits "
     "prepared branches and steps on hold. With false, branches prepare in parallel.",
     parsed<parse_bool, &Configuration::transactions, &CoordinatorOptions::prepares_in_order>},
    {"transactions.retry_initial", "50ms", "First back-off of a participant call.",
     duration<&Configuration::transactions, &CoordinatorOptions::retry_initial>, OnReload::taken},
    {"transactions.retry_cap", "5s", "Longest back-off of a participant call.",
     duration<&Configuration::transactions, &CoordinatorOptions::retry_cap>, OnReload::taken},
    {"transactions.attention_after", "5m",
     "Age at which an unfinished transaction needs attention. An abort is retried for this long; "
     "after that, participants ask for the outcome.",
     duration<&Configuration::transactions, &CoordinatorOptions::attention_after>, OnReload::taken},
    {"transactions.finished_retained", "50000",
     "Number of finished transactions whose details are kept; must be equal on all nodes of a "
     "cluster.",
     count<1, 10 * million, &Configuration::transactions, &CoordinatorOptions::retention,
           &RetentionLimits::finished_transactions>},
    {"transactions.finished_size", "64MiB",
     "Memory for the texts and steps of finished transactions; must be equal on all nodes of a "
     "cluster.",
     size<1024, &Configuration::transactions, &CoordinatorOptions::retention,
          &RetentionLimits::finished_bytes>},
    {"transactions.finished_age", "0s",
     "Age at which a finished transaction loses its metadata, results and refusal texts, and "
     "keeps only its outcome; 0s: no limit.",
     duration<&Configuration::transactions, &CoordinatorOptions::finished_age>, OnReload::taken},
    {"transactions.remembered", "4000000",
     "Number of older outcomes that a retry still finds by xid or key, at 22 bytes each; must be "
     "equal on all nodes.",
     count<0, 100 * million, &Configuration::transactions, &CoordinatorOptions::retention,
           &RetentionLimits::remembered_names>},
};

constexpr Setting check_settings[] = {
    {"check.interval", "5m",
     "How often the leader runs concordat check to update its metric; 0s: only on request.",
     duration<&Configuration::api, &ApiOptions::check, &api::check::Options::interval>},
    {"check.accept", "",
     "Guarantees and conditions of concordat check whose failure you accept, separated by ','.",
     parsed<api::check::parse_accepted, &Configuration::api, &ApiOptions::check,
            &api::check::Options::accepted>,
     OnReload::taken},
    {"check.restore_point_age", "36h", "The check fails if the last restore point is older.",
     duration<&Configuration::api, &ApiOptions::check, &api::check::Options::restore_point_age>},
};

constexpr Setting other_settings[] = {
    {"participants.answer_limit", "64KiB", "Maximum size of a participant's response.",
     size<1024, &Configuration::participants, &CallerOptions::max_answer_bytes>},
    {"participants.connect_timeout", "1s", "Time limit for connecting to a participant.",
     duration<&Configuration::participants, &CallerOptions::connect_timeout>},
    {"participants.max_batch", "64",
     "Maximum number of operations in one batched call. With transactions.prepare_in_order, also "
     "at most a quarter of the participant's max_concurrent_calls.",
     count<1, 256, &Configuration::participants, &CallerOptions::max_batch>},
    {"participants.recheck_after", "1s",
     "When a participant commits again after a gap of this length, or gets a new address, the "
     "leader asks for its last commits. It pauses the participant if one is lost; 0s: never.",
     duration<&Configuration::transactions, &CoordinatorOptions::recheck_after>, OnReload::taken},
    {"participants.protect_names", "true",
     "Has no effect: a participant's name is always pinned to its first database.",
     [](Configuration& c, std::string_view text) {
         return always_on(c, text,
                          "participants.protect_names=false has no effect: a participant's name is "
                          "pinned to its first database, except with --dev. Remove the setting");
     }},
    {"participants.breaker_failures", "8",
     "The circuit breaker opens after this many consecutive calls with an unknown result.",
     count<1, million, &Configuration::participants, &CallerOptions::breaker_failures>},
    {"participants.breaker_open", "500ms", "How often an open circuit breaker allows a trial call.",
     duration<&Configuration::participants, &CallerOptions::breaker_open>},
    {"participants.max_queued", "10000", "Calls that may wait for TLS handshakes with one address.",
     count<1, million, &Configuration::participants, &CallerOptions::max_queued_per_participant>},
    {"participants.allowed_networks", "",
     "CIDR networks, separated by ',', that participants may live in; empty = all but the "
     "link-local ones.",
     [](Configuration& c, std::string_view text) {
         c.participants.allowed_networks = daemon::split_list(text);
         const auto parsed = calls::AllowedNetworks::parse(c.participants.allowed_networks);
         return parsed ? Assigned{} : std::unexpected(parsed.error());
     }},
    {"participants.secret_file", "",
     "File with the cluster's secret, from which each participant's secret is derived (concordat "
     "participant secret NAME --group-secret-file FILE). Only services with a secret file "
     "need it. The others get a secret when they register.",
     [](Configuration& c, std::string_view text) {
         c.participants.group_secret.clear();
         c.group_secret_file = text;
         if (text.empty()) {
             return Assigned{};
         }
         return store(transport::read_secret(std::string(text)), c.participants.group_secret);
     },
     OnReload::taken},
    {"participants.headers_directory", "",
     "Directory with a file for each external HTTP API that needs credentials, named after the "
     "participant. The first line is an origin, and the others are the headers to send to it.",
     [](Configuration& c, std::string_view text) {
         auto& secrets = c.participants.secret_headers = {};
         Assigned taken =
             text.empty() ? Assigned{}
                          : store(calls::plain::read_secret_headers(std::string(text)), secrets);
         c.warnings.insert(c.warnings.end(), secrets.problems.begin(), secrets.problems.end());
         return taken;
     },
     OnReload::taken},
    {"tracing.endpoint", "",
     "Where spans are sent, by OTLP over HTTP: \"http://collector:4318\"; empty = "
     "OTEL_EXPORTER_OTLP_ENDPOINT. Without either, none are sent.",
     parsed<daemon::parse_http_url, &Configuration::tracing, &daemon::TraceOptions::endpoint>},
    {"tracing.share", "1",
     "Fraction of the traces that begin at this node to record. Other traces follow their caller's "
     "sampling decision.",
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
