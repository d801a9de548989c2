#include "coordinator/api/request_metrics.hpp"

#include "coordinator/api/routes.hpp"
#include "participant-sdk/base/wire/metric_text.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace concordat::api {
namespace {

constexpr std::string_view responses_name = "concordat_http_responses_total";
constexpr std::string_view duration_name = "concordat_http_request_duration_seconds";
constexpr std::string_view refused_name = "concordat_requests_refused_total";

/// In the order of core::Limit.
constexpr std::array<std::string_view, core::limit_count> limit_names{
    "transactions", "payloads", "requests", "log",        "disk",
    "ballot",       "locks",    "queue",    "processors", "streams"};
static_assert(!limit_names.back().empty());

} // namespace

void RequestMetrics::count(const Route* route, int status,
                           std::chrono::nanoseconds duration) noexcept {
    const std::size_t index =
        route == nullptr
            ? max_routes - 1
            : std::min(static_cast<std::size_t>(route - routes().data()), max_routes - 1);
    Counters& counters = counters_[index];
    const auto* found = std::find(statuses.begin(), statuses.end(), status);
    // A status that is not in the table can only come from a forwarded answer.
    const auto bucket = found == statuses.end()
                            ? statuses.size() - 1
                            : static_cast<std::size_t>(found - statuses.begin());
    counters.answered[bucket].fetch_add(1, std::memory_order_relaxed);
    counters.nanoseconds.fetch_add(static_cast<std::uint64_t>(duration.count()),
                                   std::memory_order_relaxed);
}

void RequestMetrics::count_refusal(core::Limit limit) noexcept {
    refused_.at(static_cast<std::size_t>(limit)).fetch_add(1, std::memory_order_relaxed);
}

std::uint64_t RequestMetrics::refusals() const noexcept {
    std::uint64_t all = 0;
    for (const auto& count : refused_) {
        all += count.load(std::memory_order_relaxed);
    }
    return all;
}

std::string RequestMetrics::text() const {
    wire::MetricText responses;
    responses.describe(responses_name, "Answers by route, method and status.", "counter");
    wire::MetricText durations;
    durations.describe(duration_name, "Time from a complete request to its answer.", "summary");
    const auto table = routes();
    for (std::size_t index = 0; index < max_routes; ++index) {
        const Counters& counters = counters_[index];
        const bool has_route = index < table.size();
        const std::string_view route = has_route ? table[index].pattern : "other";
        const std::string_view method = has_route ? table[index].method : "other";
        std::uint64_t total = 0;
        for (std::size_t bucket = 0; bucket < statuses.size(); ++bucket) {
            const auto count = counters.answered[bucket].load(std::memory_order_relaxed);
            total += count;
            if (count != 0) {
                const std::string code = std::to_string(statuses[bucket]);
                responses.add(responses_name,
                              {{"route", route}, {"method", method}, {"code", code}},
                              std::to_string(count));
            }
        }
        if (total != 0) {
            const double seconds =
                static_cast<double>(counters.nanoseconds.load(std::memory_order_relaxed)) / 1e9;
            durations.add(fmt::format("{}_sum", duration_name),
                          {{"route", route}, {"method", method}}, fmt::format("{:.6f}", seconds));
            durations.add(fmt::format("{}_count", duration_name),
                          {{"route", route}, {"method", method}}, std::to_string(total));
        }
    }
    wire::MetricText refusals;
    refusals.describe(refused_name, "Requests answered 503 overloaded, by what was full.",
                      "counter");
    for (std::size_t limit = 0; limit < core::limit_count; ++limit) {
        refusals.add(refused_name, {{"reason", limit_names.at(limit)}},
                     std::to_string(refused_.at(limit).load(std::memory_order_relaxed)));
    }
    return responses.take() + durations.take() + refusals.take();
}

} // namespace concordat::api
