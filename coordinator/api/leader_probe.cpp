#include "coordinator/api/leader_probe.hpp"

#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace concordat::api {
namespace {

constexpr std::chrono::milliseconds leader_poll_interval{100};
/// One probe may fail because this process stood still, or because the leader has a new address.
constexpr std::size_t fewest_failed_probes = 2;
/// A leader that hands over still answers the requests that it has.
constexpr std::chrono::seconds patience_with_former_leader{1};

transport::ClientOptions probe_client_options(const ApiOptions& options) {
    transport::ClientOptions out;
    out.max_connections_per_origin = 1;
    out.keeps_connections = false;
    out.connect_timeout = std::chrono::seconds{1};
    out.request_timeout = options.probe.timeout;
    out.tls = options.tls;
    return out;
}

bool follows_another_node(const ClusterView& view) {
    return view.leader && *view.leader != view.self;
}

/// A member with a trouble, such as a full disk, counts while it has every entry.
bool confirms_entries(const NodeView& node) {
    return node.is_self ||
           (node.connected.value_or(false) && (node.trouble.empty() || node.lag == 0U));
}

std::optional<Problem> obstacle_of_leader(const ClusterView& view) {
    std::size_t voters = 0;
    std::size_t confirming = 0;
    for (const NodeView& node : view.nodes) {
        voters += node.votes ? 1U : 0U;
        confirming += node.votes && confirms_entries(node) ? 1U : 0U;
    }
    if (confirming <= voters / 2) {
        return Problem{.code = ProblemCode::no_quorum,
                       .detail = fmt::format("this node leads, but only {} of {} members store its "
                                             "entries",
                                             confirming, voters)};
    }
    if (!view.leader_is_serving) {
        return Problem{.code = ProblemCode::no_leader,
                       .detail = "this node was elected and is not ready yet"};
    }
    return std::nullopt;
}

/// Empty if a node has answered. A problem document is an answer too.
std::string failure_of_probe(const transport::Client::Result& result) {
    if (!result) {
        return result.error().detail;
    }
    return result->status == 200 || read_problem(*result)
               ? std::string()
               : fmt::format("another server answers with status {}", result->status);
}

} // namespace

std::optional<Problem> why_not_ready(const ClusterView& view) {
    std::string detail = view.draining ? std::string(draining_detail) : view.waits_for;
    if (detail.empty() && !view.replayed) {
        detail = "the log is being replayed";
    }
    if (!view.advice.empty()) {
        detail += (detail.empty() ? "" : ". ") + view.advice;
    }
    if (detail.empty()) {
        return std::nullopt;
    }
    return Problem{.code = ProblemCode::not_ready, .detail = std::move(detail)};
}

LeaderProbe::LeaderProbe(const Gateway& gateway, transport::IoThreads& threads,
                         const ApiOptions& options, Forwarder& forwarder)
    : gateway_(gateway),
      options_(options.probe),
      grace_(options.leader_wait),
      forwarder_(forwarder),
      client_(threads, probe_client_options(options)),
      timer_(threads, 0) {}

void LeaderProbe::start() {
    poll();
}

void LeaderProbe::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopped_ = true;
        timer_.cancel();
    }
    client_.stop();
}

void LeaderProbe::poll() {
    const std::lock_guard lock(mutex_);
    if (stopped_) {
        return;
    }
    const ClusterView view = gateway_.cluster();
    const auto now = Clock::now();
    if (!findings_.are_about(view)) {
        findings_ = {.leader = view.leader, .term = view.term};
    }
    if (view.leader == view.self) {
        report({});
    }
    if (!obstacle(view)) {
        healthy_at_ = now;
    }
    if (follows_another_node(view) && !is_probing_ && now >= findings_.next_probe) {
        probe(view);
    }
    std::erase_if(watches_, [](const auto& entry) { return entry.second.expired(); });
    for (const auto& [node, weak] : watches_) {
        if (const auto held = weak.lock(); held && !held->is_given_up) {
            look_after(node.first, held, view);
        }
    }
    forwarder_.cancel_abandoned(false);
    timer_.start(std::min(leader_poll_interval, options_.interval), [weak = weak_from_this()] {
        if (const auto self = weak.lock()) {
            self->poll();
        }
    });
}

std::shared_ptr<LeaderProbe::Watch> LeaderProbe::watch(const std::string& url,
                                                       std::optional<core::NodeId> leader) {
    const std::lock_guard lock(mutex_);
    std::weak_ptr<Watch>& known = watches_[{url, leader}];
    auto held = known.lock();
    if (!held || held->is_given_up) {
        known = held = std::make_shared<Watch>();
        held->findings = {.leader = leader, .next_probe = Clock::now() + options_.interval};
    }
    return held;
}

void LeaderProbe::answered(Watch& watch) noexcept {
    (watch.findings.leader ? has_answered_ : watch.has_answered)
        .store(true, std::memory_order_relaxed);
}

void LeaderProbe::look_after(const std::string& url, const std::shared_ptr<Watch>& watch,
                             const ClusterView& view) {
    const auto now = Clock::now();
    if (watch->findings.leader && watch->findings.leader == view.leader) {
        watch->led_at = now;
        watch->is_given_up = !findings_.unreachable.empty();
    } else if (watch->findings.leader) {
        watch->is_given_up = now - watch->led_at > patience_with_former_leader;
    } else if (now >= watch->findings.next_probe) {
        watch->findings.next_probe = Clock::time_point::max();
        watch->has_answered = watch->has_answered && watch->findings.failures > 0;
        // Any answer counts, because a proxy before another group may not pass /healthz on.
        send_probe({url}, [this, watch](const transport::Client::Result& result) {
            const std::lock_guard lock(mutex_); // stop() waits for this callback
            if (!stopped_ &&
                note_probe(watch->findings, watch->has_answered.exchange(false) || result)) {
                watch->is_given_up = true;
                forwarder_.cancel_abandoned(true);
            }
        });
    }
}

bool LeaderProbe::send_probe(const Forwarder::Place& place, transport::Client::Callback callback) {
    auto url = transport::parse_base_url(place.url);
    if (!url) {
        return false;
    }
    if (!place.address.empty()) {
        url->origin.certificate_name = std::exchange(url->origin.host, place.address);
    }
    transport::OutboundRequest request;
    request.method = "GET";
    request.target = url->base_path + "/healthz";
    client_.send(url->origin, std::move(request), std::move(callback));
    return true;
}

bool LeaderProbe::note_probe(Findings& findings, bool has_answered) const {
    const auto now = Clock::now();
    findings.failures = has_answered ? 0 : findings.failures + 1;
    if (findings.failures == 1) {
        findings.failing_since = now;
    }
    findings.next_probe = now + (has_answered ? options_.interval : options_.interval / 4);
    return findings.failures >= fewest_failed_probes &&
           now - findings.failing_since >= options_.patience;
}

void LeaderProbe::probe(const ClusterView& view) {
    if (findings_.failures == 0) {
        has_answered_ = false; // earlier answers say nothing about this probe
    }
    is_probing_ =
        send_probe(place_of(view, view.leader, findings_.tries_address),
                   [weak = weak_from_this(), view](const transport::Client::Result& result) {
                       if (const auto self = weak.lock()) {
                           self->take(view, result);
                       }
                   });
    if (!is_probing_) {
        findings_.unreachable = "the leader's api_url is missing or cannot be used";
        report(findings_.unreachable);
    }
}

void LeaderProbe::take(const ClusterView& view, const transport::Client::Result& result) {
    const std::lock_guard lock(mutex_);
    is_probing_ = false;
    if (stopped_ || !view.leader || !findings_.are_about(view) ||
        !findings_.are_about(gateway_.cluster())) {
        return;
    }
    const std::string failure = failure_of_probe(result);
    if (!result && result.error().kind == transport::TransportError::Kind::connect_failed) {
        findings_.tries_address = !findings_.tries_address;
    }
    const bool has_answered = has_answered_.exchange(false) || failure.empty();
    const bool is_silent = note_probe(findings_, has_answered);
    if (has_answered) {
        const auto problem = result ? read_problem(*result) : std::nullopt;
        // A leader whose disk stands still goes on sending heartbeats, but does not say it leads.
        findings_.lacks_quorum =
            problem && (problem->code == kind_of(ProblemCode::no_quorum).name ||
                        problem->code == kind_of(ProblemCode::no_leader).name);
        findings_.was_reached = true;
        findings_.unreachable.clear();
        report({});
    } else if (is_silent) {
        findings_.unreachable =
            fmt::format("this node cannot reach the API of the leader, node {}: {}",
                        view.leader->value(), failure);
        report(findings_.unreachable);
        forwarder_.cancel_abandoned(true); // the next poll gives the requests up
    }
}

void LeaderProbe::report(const std::string& unreachable) {
    const bool is_unreachable = !unreachable.empty();
    if (std::exchange(is_reported_, is_unreachable) != is_unreachable && options_.changed) {
        options_.changed(unreachable);
    }
}

std::optional<Problem> LeaderProbe::obstacle(const ClusterView& view) const {
    if (!view.leader) {
        return Problem{.code = ProblemCode::no_leader, .detail = "this node sees no leader"};
    }
    if (*view.leader == view.self) {
        return obstacle_of_leader(view);
    }
    if (!findings_.are_about(view) || !findings_.was_reached) {
        return Problem{.code = ProblemCode::no_leader,
                       .detail = "this node has not reached the API of the leader yet"};
    }
    if (!findings_.unreachable.empty()) {
        return Problem{.code = ProblemCode::no_leader, .detail = findings_.unreachable};
    }
    if (findings_.lacks_quorum) {
        return Problem{.code = ProblemCode::no_quorum,
                       .detail = "too few members store the entries of the leader"};
    }
    return std::nullopt;
}

/// What the probes have found has lasted already, and gets no grace period.
std::optional<Problem> LeaderProbe::lasting_obstacle(const ClusterView& view) const {
    if (findings_.are_about(view) && !findings_.unreachable.empty()) {
        return Problem{.code = ProblemCode::no_leader, .detail = findings_.unreachable};
    }
    const bool has_grace = healthy_at_ && Clock::now() - *healthy_at_ < grace_;
    const bool is_told = findings_.are_about(view) && findings_.lacks_quorum;
    return has_grace && !is_told ? std::nullopt : obstacle(view);
}

std::optional<Problem> LeaderProbe::why_not_healthy(const ClusterView& view) const {
    if (auto problem = why_not_ready(view)) {
        return problem;
    }
    const std::lock_guard lock(mutex_);
    return lasting_obstacle(view);
}

std::string LeaderProbe::trouble(const ClusterView& view) const {
    const std::lock_guard lock(mutex_);
    const bool has_findings =
        findings_.are_about(view) && (findings_.was_reached || !findings_.unreachable.empty());
    if (follows_another_node(view) && !has_findings) {
        return {};
    }
    const auto problem = lasting_obstacle(view);
    return problem ? problem->detail : std::string();
}

std::string LeaderProbe::unreachable(const ClusterView& view) const {
    const std::lock_guard lock(mutex_);
    return findings_.are_about(view) ? findings_.unreachable : std::string();
}

} // namespace concordat::api
