#pragma once

// Renders this node's figures in the Prometheus text format. Every metric is documented in
// docs/reference/metrics.md; a house check holds the two together.

#include "coordinator/api/check/report.hpp"
#include "coordinator/app/allocator.hpp"
#include "coordinator/calls/participant_caller.hpp"
#include "coordinator/core/coordinator_figures.hpp"
#include "coordinator/log/decision_log.hpp"
#include "participant-sdk/base/transport/server.hpp"
#include "participant-sdk/base/transport/tls.hpp"

#include <memory>
#include <optional>
#include <string>

namespace concordat::app {

/// One coherent set of figures, taken at publication.
struct NodeFigures {
    log::Status log;
    core::CoordinatorFigures transactions;
    calls::CallerFigures calls;
    transport::ServerStatistics server;
    std::size_t queued_requests = 0;
    std::size_t queue_limit = 0;
    std::uint64_t rejected_requests = 0;
    std::uint64_t forwarded_requests = 0;
    std::size_t event_streams = 0;
    bool serving = false;
    bool is_ready = false;
    bool is_healthy = false;
    bool is_leader_unreachable = false;
    std::uint64_t dropped_log_lines = 0;
    std::optional<std::uint64_t> free_disk_bytes;
    std::optional<bool> pods_unknown; ///< empty on a node that does not ask Kubernetes
    std::optional<AllocatorFigures> memory;
    std::size_t io_threads = 0;
    std::size_t refused_files = 0;           ///< of callers, the group's secret and headers
    std::optional<api::check::Report> check; ///< the last one of a serving leader
    std::string version;
    std::shared_ptr<const transport::TlsContext> tls; ///< null without
};

/// Thread-safe, no state. May throw only std::bad_alloc.
std::string render_metrics(const NodeFigures& figures);

} // namespace concordat::app
