#pragma once

// Settings of the check, and what it needs from the rest of the node.

#include "coordinator/api/check/facts.hpp"
#include "coordinator/api/check/report.hpp"
#include "coordinator/core/commands.hpp"
#include "participant-sdk/base/transport/client.hpp"

#include <chrono>
#include <functional>
#include <string>

namespace concordat::api::check {

struct Options {
    std::chrono::milliseconds interval{0}; ///< of the leader's own checks; 0: it makes none
    std::chrono::milliseconds restore_point_age = std::chrono::hours{36};
    /// Its modification time is that of the last backup that this node has served.
    std::string backup_marker{};
    Accepted accepted;
    NodeFacts node; ///< the API knows whether there is an access file
    bool has_spot_checks = true;
    /// Whether the node has rejected its access file or its secret file.
    std::function<bool()> has_refused_file = [] { return false; };
    /// Sends a request to a participant, with its secret.
    std::function<void(const core::ParticipantName&, const core::ParticipantDefinition&,
                       transport::OutboundRequest, transport::Client::Callback)>
        ask{};
};

} // namespace concordat::api::check
