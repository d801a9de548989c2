#pragma once

// Configuration of concordatd: its table of settings (settings.cpp), and what they mean together.
// How they are read, ranked and printed: participant-sdk/base/daemon/settings.hpp. Flags are
// --set section.key=value or one of their own. Under systemd the default of node.data_directory is
// the unit's StateDirectory=.
//
// Threading: used by main before any thread exists. Errors: all found at once, as sentences.

#include "coordinator/api/api_options.hpp"
#include "coordinator/calls/participant_caller.hpp"
#include "coordinator/core/coordinator_options.hpp"
#include "coordinator/kubernetes/stateful_set_client.hpp"
#include "coordinator/log/decision_log.hpp"
#include "participant-sdk/base/daemon/memory_limit.hpp"
#include "participant-sdk/base/daemon/settings.hpp"
#include "participant-sdk/base/daemon/trace_export.hpp"
#include "participant-sdk/base/transport/server.hpp"
#include "participant-sdk/base/transport/tls.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::app {

/// One coordinator node as all nodes of its group know it.
struct MemberAddress {
    core::NodeId id;
    std::string peer_address; ///< host:port
    std::string api_url;      ///< http://host:port
};

using daemon::Complaints;
using daemon::HostPort;
using daemon::SettingSources;
using daemon::SourcedValues;

struct Configuration {
    core::NodeId node;
    std::string cluster_name;
    std::string data_directory;
    std::vector<MemberAddress> members;
    bool rejoins = false; ///< begins anew if it starts with the disk of a removed member
    core::Level level = core::first_level; ///< node.level

    HostPort api_listen;
    std::size_t io_threads = 1;
    transport::ServerOptions server{.header_limit_name = "api.header_limit",
                                    .body_limit_name = "api.body_limit"};
    api::ApiOptions api; ///< with its callers
    std::string access_file;
    std::size_t max_queued_requests = 0;
    std::chrono::milliseconds drain_notice{};
    std::chrono::milliseconds drain_deadline{};
    std::chrono::milliseconds leave_deadline{};
    bool insecure = false;

    transport::TlsFiles tls_files;
    bool tls_accepts_plain = false;
    std::shared_ptr<transport::TlsContext> tls; ///< of the files; null when none is named
    [[nodiscard]] bool serves_tls() const { return tls && tls->has_certificate(); }
    /// Between the nodes, who have to know by whom their certificates are signed.
    [[nodiscard]] bool has_tls_peers() const { return serves_tls() && !tls_files.ca_file.empty(); }

    log::Options log;
    kubernetes::ClientOptions kubernetes;
    [[nodiscard]] bool follows_pods() const { return !kubernetes.stateful_set.empty(); }
    core::CoordinatorOptions transactions;
    calls::CallerOptions participants;
    std::string group_secret_file;

    daemon::TraceOptions tracing;
    std::string log_level;
    std::string log_format; ///< json | text | auto

    Complaints warnings; ///< what was taken, though it may not be meant
};

/// Why the node may not run so, if other machines reach its API without credentials; else empty.
std::string complaint_about_access(const Configuration& configuration);

/// The API URLs at which participants in doubt inquire, if the node listens on `port`. A single
/// node that is no listed member knows its URL only on loopback.
std::vector<std::string> coordinator_urls(const Configuration& configuration, std::uint16_t port);

/// Collects the text of every setting from its strongest source.
/// Some defaults depend on the memory that this process may use; nothing: on no limit.
std::expected<SourcedValues, Complaints>
collect(SettingSources sources, Complaints* warnings = nullptr,
        std::optional<std::uint64_t> memory_limit = daemon::memory_limit());
/// Parses and cross-checks; reports all errors at once.
std::expected<Configuration, Complaints> resolve(const SourcedValues& values);
/// `wanted` as far as a reload takes it; the rest as in `in_force`.
Configuration taken_on_reload(Configuration wanted, const SourcedValues& in_force);
/// Keys of what differs and needs a restart; `with_tls`: also the settings below `tls`.
std::vector<std::string> need_restart(const SourcedValues& in_force, const SourcedValues& now,
                                      bool with_tls);
/// The configuration as a YAML file with the source of every value as a comment.
std::string print(const SourcedValues& values);
/// A commented sample file with all settings at their defaults.
std::string sample();

/// "1,host:port,http://host:port" separated by ';'.
std::expected<std::vector<MemberAddress>, std::string> parse_members(std::string_view text);

} // namespace concordat::app
