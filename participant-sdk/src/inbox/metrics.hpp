// The consumer's metrics in the text format of Prometheus, and a server for them.
#pragma once

#include "participant-sdk/src/inbox/functions.hpp"

namespace concordat::inbox {

// Without `health` the gauges are left out, because a zero would claim that all is well.
[[nodiscard]] std::string write_metrics(const std::string& consumer, const Statistics& now,
                                        const std::optional<Health>& health);

// If the options name a port, answers GET /metrics on another thread while `work` runs.
[[nodiscard]] std::expected<void, Error>
serve_metrics_during(const Options& options, const std::function<std::string()>& metrics,
                     const std::function<std::expected<void, Error>()>& work);

} // namespace concordat::inbox
