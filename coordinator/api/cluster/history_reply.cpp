#include "coordinator/api/cluster/history_reply.hpp"

#include "coordinator/api/reply_text.hpp"

#include <algorithm>
#include <vector>

namespace concordat::api {
namespace {

using core::HistoryInterval;
using std::chrono::milliseconds;

struct HistoryPoint {
    HistoryInterval sums;
    milliseconds length{};
};

void add_to_point(HistoryPoint& point, const HistoryInterval& interval, core::WallTime now) {
    point.length += std::min<milliseconds>(HistoryInterval::length, now - interval.start);
    point.sums.committed += interval.committed;
    point.sums.aborted += interval.aborted;
    point.sums.waiting = interval.waiting;
    point.sums.is_estimate = interval.is_estimate;
    for (std::size_t range = 0; range < interval.decision_times.counts.size(); ++range) {
        point.sums.decision_times.counts[range] += interval.decision_times.counts[range];
    }
}

/// The upper limit of the histogram's range that has the percentile; of the last range, its lower
/// limit.
std::uint64_t percentile_ms(const HistoryInterval& sums, std::uint64_t percent) {
    constexpr auto& limits = core::DurationHistogram::limits;
    std::uint64_t seen = 0;
    std::size_t range = 0;
    for (; range + 1 < limits.size(); ++range) {
        seen += sums.decision_times.counts[range];
        if (seen * 100 >= (sums.committed + sums.aborted) * percent) {
            break;
        }
    }
    return static_cast<std::uint64_t>(std::chrono::ceil<milliseconds>(limits[range]).count());
}

void append_point(std::string& out, const HistoryPoint& point) {
    wire::ObjectWriter writer(out);
    writer.key("at");
    append_time(out, point.sums.start);
    writer.number("length_ms", static_cast<std::uint64_t>(point.length.count()));
    writer.number("committed", point.sums.committed);
    writer.number("aborted", point.sums.aborted);
    writer.number("waiting", point.sums.waiting);
    if (point.sums.is_estimate) {
        writer.boolean("estimated", true);
    }
    if (point.sums.committed + point.sums.aborted > 0) {
        writer.number("p50_ms", percentile_ms(point.sums, 50));
        writer.number("p99_ms", percentile_ms(point.sums, 99));
    }
    writer.end();
}

std::vector<HistoryPoint> points_of(const core::History& history, core::Duration range) {
    constexpr std::size_t most_points = 120;
    if (!history.closed) {
        return {};
    }
    const auto first = std::ranges::find_if(*history.closed, [&](const HistoryInterval& interval) {
        return history.now - interval.start <= range;
    });
    const auto count = static_cast<std::size_t>(history.closed->end() - first);
    const auto joined = std::max<std::size_t>(1, (count + most_points - 1) / most_points);
    const milliseconds step = HistoryInterval::length * static_cast<std::int64_t>(joined);
    std::vector<HistoryPoint> points;
    const auto add = [&](const HistoryInterval& interval) {
        // Points begin at multiples of the step, so that they stay the same between two requests.
        const core::WallTime start = interval.start - interval.start.time_since_epoch() % step;
        if (points.empty() || points.back().sums.start != start) {
            points.emplace_back().sums.start = start;
        }
        add_to_point(points.back(), interval, history.now);
    };
    std::for_each(first, history.closed->end(), add);
    add(history.open);
    return points;
}

} // namespace

transport::Response render_history(const core::History& history, core::Duration range,
                                   bool is_stale) {
    transport::Response response;
    wire::ObjectWriter writer(response.body);
    append_list(response.body, writer, "points", points_of(history, range),
                [&response](const HistoryPoint& point) { append_point(response.body, point); });
    if (is_stale) {
        writer.boolean("stale", true);
    }
    writer.end();
    return response;
}

} // namespace concordat::api
