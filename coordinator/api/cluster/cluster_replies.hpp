#pragma once

// What a node says about its cluster as an HTTP answer.
//
// Threading: pure functions. Schemas: openapi.yaml.

#include "coordinator/api/gateway.hpp"
#include "participant-sdk/base/transport/message.hpp"

namespace concordat::api {

struct Identity;
/// {name, roles}
[[nodiscard]] transport::Response render_caller(const Identity& caller);

[[nodiscard]] transport::Response render_cluster(const ClusterView& view, int status);

} // namespace concordat::api
