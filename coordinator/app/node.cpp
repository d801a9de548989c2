#include "coordinator/app/node.hpp"

#include "coordinator/api/api.hpp"
#include "coordinator/app/cluster_view.hpp"
#include "coordinator/app/pod_advice.hpp"
#include "coordinator/app/tls_settings.hpp"
#include "coordinator/app/version.hpp"
#include "coordinator/calls/participant_caller.hpp"
#include "coordinator/core/levels.hpp"
#include "coordinator/core/transactions/views.hpp"
#include "participant-sdk/base/daemon/event_log.hpp"
#include "participant-sdk/base/transport/client.hpp"
#include "participant-sdk/base/transport/io_threads.hpp"
#include "participant-sdk/base/transport/server.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <random>
#include <thread>

namespace concordat::app {

namespace {

core::CoordinatorOptions with_seed(core::CoordinatorOptions options) {
    std::random_device device;
    options.seed = (static_cast<std::uint64_t>(device()) << 32) | device();
    options.has_random_sequences = true;
    return options;
}

void log_leader_probe(const std::string& cause) {
    if (cause.empty()) {
        daemon::log_event(daemon::Severity::info, "leader_reachable");
    } else {
        daemon::log_event(daemon::Severity::error, "leader_unreachable", {{"reason", cause}});
    }
}

CredentialWatch::Credentials credentials_of(const Configuration& configuration) {
    return {configuration.access_file, configuration.api.access, configuration.group_secret_file,
            configuration.participants.group_secret};
}

/// Those that have a URL. A node that is being replaced stands twice in the view.
std::vector<log::Member> members_with_urls(const api::ClusterView& view,
                                           const std::string& unlisted_url) {
    std::vector<log::Member> members;
    for (const api::NodeView& node : view.nodes) {
        const std::string& url = node.is_self && node.api_url.empty() ? unlisted_url : node.api_url;
        if (!url.empty() && (members.empty() || members.back().id != node.id)) {
            members.push_back({node.id, node.peer_address, url});
        }
    }
    return members;
}

/// A group without a majority has nobody to hand over to.
constexpr std::chrono::seconds longest_hand_over{3};
/// The time to leave after an answer that came at the deadline. The chart's grace period allows it.
constexpr std::chrono::seconds shortest_leaving{2};

} // namespace

Node::Node(Configuration configuration, std::function<void()> begin_anew)
    : configuration_(std::move(configuration)),
      begin_anew_(std::move(begin_anew)),
      published_(std::make_shared<Published>()) {}

Node::~Node() {
    static_cast<void>(stop());
}

std::expected<void, StartError> Node::start() {
    threads_ = std::make_unique<transport::IoThreads>(configuration_.io_threads, "io");
    threads_->start();
    work_watch_ = WorkWatch::of(*threads_);
    loop_ = std::make_unique<CoreLoop>(with_seed(configuration_.transactions),
                                       configuration_.max_queued_requests,
                                       static_cast<CoreObserver&>(*this));
    caller_ = std::make_shared<calls::ParticipantCaller>(
        *threads_, configuration_.participants,
        [this](std::vector<core::CallResult> results) { loop_->results(std::move(results)); },
        [](const calls::ParticipantTrouble& trouble) {
            daemon::log_event(daemon::Severity::warning, "participant_trouble",
                              {{"participant", trouble.participant},
                               {"address", trouble.address},
                               {"trouble", trouble.kind},
                               {"detail", trouble.detail},
                               {"xid", trouble.xid}});
        },
        [](const std::string& problem) {
            daemon::log_event(daemon::Severity::warning, "headers_file", {{"message", problem}});
        });

    auto opened = log::DecisionLog::open(
        configuration_.log, loop_->machine(),
        [this](std::function<void()> function) { loop_->post(std::move(function)); });
    if (!opened) {
        return std::unexpected(opened.error());
    }
    log_ = std::move(*opened);
    if (auto followed = follow_pods(); !followed) {
        return followed;
    }

    api_ = std::make_shared<api::Api>(*this, make_api_options(), *threads_);
    credentials_ = std::make_unique<CredentialWatch>(
        credentials_of(configuration_),
        CredentialWatch::Sinks{
            [this](const api::AccessTable& access) { api_->replace_access(access); },
            [this](const std::string& secret) { caller_->replace_secret(secret); }});
    credentials_->start();
    server_ = std::make_unique<transport::Server>(
        *threads_, configuration_.server,
        [this](transport::Request&& request, transport::Responder responder) {
            api_->handle(std::move(request), std::move(responder));
        },
        [this](const transport::ProtocolError& error) {
            if (error.status == 503) {
                connection_refused(error.detail);
            }
            return api::problem_for(error);
        },
        [this](transport::Request& head) { return api_->refusal_of(head); });
    if (auto listening = server_->start(); !listening) {
        return std::unexpected(StartError{"api.listen: " + listening.error()});
    }
    if (const auto urls = coordinator_urls(configuration_, api_port());
        configuration_.members.empty() && !urls.empty()) {
        unlisted_url_ = urls.front();
    }
    loop_->start(*log_);
    api_->start();
    return {};
}

api::ApiOptions Node::make_api_options() {
    api::ApiOptions api_options = configuration_.api;
    api_options.connections = [this] { return server_->statistics().connections_open; };
    api_options.coordinators = [caller = caller_] { return caller->coordinators(); };
    api_options.check.ask = std::bind_front(&calls::ParticipantCaller::ask, caller_);
    api_options.check.has_refused_file = [this] { return credentials_->refused() > 0; };
    api_options.probe.changed = log_leader_probe;
    api_options.refused = [this](const auto& request) { return request_refused(request); };
    return api_options;
}

std::expected<void, StartError> Node::follow_pods() {
    if (!configuration_.follows_pods()) {
        return {};
    }
    auto client = kubernetes::StatefulSetClient::make(*threads_, configuration_.kubernetes);
    if (!client) {
        return std::unexpected(StartError{std::move(client.error())});
    }
    pods_ = std::make_unique<PodWatch>(std::move(*client), configuration_.node,
                                       PodWatch::Listener{[this](std::vector<core::NodeId> nodes) {
                                                              loop_->expect(std::move(nodes));
                                                          },
                                                          [this] {
                                                              if (begin_anew_) {
                                                                  begin_anew_();
                                                              }
                                                          }});
    return {};
}

/// Says it once a minute; the metric counts.
void Node::connection_refused(std::string_view why) {
    const auto now = std::chrono::steady_clock::now();
    if (now >= refusals_said_until_) {
        refusals_said_until_ = now + std::chrono::minutes{1};
        daemon::log_event(daemon::Severity::warning, "connections_refused",
                          {{"reason", std::string(why)}});
    }
}

/// True for those that it logs.
bool Node::request_refused(const api::RefusedRequest& request) {
    const bool is_known = !request.caller.empty();
    const auto now = std::chrono::steady_clock::now();
    const std::lock_guard lock(refusals_mutex_);
    const auto others = is_known ? forbidden_said_.admit(request.caller + ' ' + request.route, now)
                                 : unauthenticated_said_.admit({}, now);
    if (others) {
        daemon::log_event(daemon::Severity::warning, "request_refused",
                          {{"status", is_known ? "403" : "401"},
                           {"caller", request.caller},
                           {"route", request.route},
                           {"address", request.address},
                           {"certificate", request.certificate},
                           {"others_before", *others}});
    }
    return others.has_value();
}

bool Node::take(const Configuration& wanted) {
    credentials_->replace(credentials_of(wanted));
    caller_->replace_secret_headers(wanted.participants.secret_headers);
    loop_->take_limits(wanted.transactions);
    server_->take_limits(wanted.server);
    api_->inspector->take(wanted.api.check);
    const bool takes_tls = !switches_tls(configuration_, wanted);
    if (takes_tls && wanted.tls) {
        configuration_.tls->replace_by(*wanted.tls);
    }
    return takes_tls;
}

bool Node::stop() {
    if (!server_ || !loop_) {
        return true;
    }
    leave_if_unwanted();
    if (draining_) { // it may have been elected since
        hand_over("node", "it stops");
    } else {
        drain("node", "it stops");
    }
    std::this_thread::sleep_for(configuration_.drain_notice);
    const auto deadline = std::chrono::steady_clock::now() + configuration_.drain_deadline;
    wait_for_successor(deadline);
    return end(deadline);
}

bool Node::end(std::chrono::steady_clock::time_point deadline) {
    const auto remaining = [deadline] {
        const auto left = deadline - std::chrono::steady_clock::now();
        return std::max(std::chrono::milliseconds{0},
                        std::chrono::duration_cast<std::chrono::milliseconds>(left));
    };
    // Requests in flight are answered while the core still runs; what remains is the next leader's.
    server_->stop(remaining());
    const bool clean = remaining().count() > 0;
    credentials_->stop();
    loop_->stop();
    cut_saver_.join();
    if (pods_) {
        pods_->stop();
    }
    caller_->stop();
    log_->stop();
    api_->stop();
    api_.reset();
    server_.reset();
    threads_->stop();
    return clean;
}

/// While the API server does not answer, the node drains but still votes and serves requests. So a
/// kill before the deadline does not hit a leader.
void Node::leave_if_unwanted() {
    const auto current = published();
    if (!pods_ || current->log.has_left || current->log.members.empty() ||
        !current->log.rivals.empty()) { // beside rivals no group could let it go
        return;
    }
    const auto deadline = std::chrono::steady_clock::now() + configuration_.leave_deadline;
    const auto for_good = pods_->stops_for_good(deadline, [this] { drain("node", "it stops"); });
    if (!for_good) {
        daemon::log_event(daemon::Severity::error, "not_left",
                          {{"message", "this node stops and remains a member, because the API "
                                       "server does not say whether Kubernetes still wants it. If "
                                       "the number of pods was lowered, scale up again"},
                           {"reason", pods_->known().trouble}});
    } else if (*for_good) {
        leave_group(std::max(deadline, std::chrono::steady_clock::now() + shortest_leaving));
    }
}

/// Clients are served meanwhile.
void Node::leave_group(std::chrono::steady_clock::time_point deadline) {
    daemon::log_event(daemon::Severity::info, "leaving",
                      {{"reason", "Kubernetes wants fewer nodes, and not this one"}});
    loop_->leave();
    std::unique_lock lock(published_mutex_);
    const bool has_left = published_anew_.wait_until(lock, deadline, [this] {
        return published_->log.has_left || published_->log.members.empty();
    });
    lock.unlock();
    if (has_left) {
        daemon::log_event(daemon::Severity::info, "left");
    } else {
        daemon::log_event(
            daemon::Severity::error, "not_left",
            {{"message", "the cluster has not removed this node in time: too few reachable members "
                         "would be left. Start it again, or one of the others"}});
    }
}

/// Clients are served meanwhile; afterwards the other nodes serve them.
void Node::wait_for_successor(std::chrono::steady_clock::time_point deadline) {
    const auto limit = std::min(deadline, std::chrono::steady_clock::now() + longest_hand_over);
    std::unique_lock lock(published_mutex_);
    published_anew_.wait_until(lock, limit, [this] {
        const log::Status& status = published_->log;
        return status.members.empty() || status.has_left ||
               (status.role != log::Role::leader && status.leader.has_value());
    });
}

void Node::wait_until_serving(std::chrono::seconds limit) {
    std::unique_lock lock(published_mutex_);
    published_anew_.wait_for(lock, limit, [this] { return published_->serving; });
}

std::uint16_t Node::api_port() const {
    return server_->port();
}

std::optional<core::RequestToken> Node::submit(core::ClientRequest request, ReplyHandler handler) {
    return loop_->submit(std::move(request), std::move(handler));
}

void Node::forget(core::RequestToken token) {
    loop_->forget(token);
}

std::shared_ptr<const Node::Published> Node::published() const {
    const std::lock_guard lock(published_mutex_);
    return published_;
}

api::ClusterView Node::cluster() const {
    auto view = published()->cluster;
    view.draining = draining_.load();
    return view;
}

std::shared_ptr<const core::GroupList> Node::groups() const {
    return has_groups_ ? published()->groups : nullptr;
}

core::History Node::history() const {
    return published()->transactions.history;
}

std::optional<std::uint64_t> Node::free_disk_bytes() const {
    std::error_code unknown;
    const auto space = std::filesystem::space(configuration_.data_directory, unknown);
    return unknown ? std::nullopt : std::optional<std::uint64_t>{space.available};
}

std::string Node::metrics() const {
    const auto current = published();
    NodeFigures figures;
    figures.log = current->log;
    figures.transactions = current->transactions;
    figures.serving = current->serving;
    figures.calls = caller_->figures();
    figures.server = server_->statistics();
    figures.queued_requests = loop_->queued_requests();
    figures.queue_limit = configuration_.max_queued_requests;
    figures.rejected_requests = api_->metrics.refusals() + figures.server.over_budget;
    figures.forwarded_requests = api_->forwarded_requests();
    const api::ClusterView view = cluster();
    figures.is_ready = !api::why_not_ready(view);
    figures.is_healthy = !api_->leader_probe().why_not_healthy(view);
    figures.is_leader_unreachable = !api_->leader_probe().unreachable(view).empty();
    figures.event_streams = api_->events.count();
    figures.dropped_log_lines = daemon::dropped_log_lines();
    figures.free_disk_bytes = free_disk_bytes();
    figures.memory = allocator_figures();
    figures.io_threads = configuration_.io_threads;
    figures.version = version;
    figures.refused_files = credentials_->refused() + caller_->refused_header_files();
    figures.tls = configuration_.tls;
    figures.check = api_->inspector->latest();
    if (pods_) {
        figures.pods_unknown = !pods_->known().trouble.empty();
    }
    return render_metrics(figures);
}

bool Node::transfer_leadership(std::optional<core::NodeId> to, std::string who, std::string why,
                               std::string& why_not) {
    const auto current = published();
    if (current->log.role != log::Role::leader) {
        why_not = "this node is not the leader";
        return false;
    }
    if (configuration_.members.size() < 2) {
        why_not = "there is no other node to hand leadership to";
        return false;
    }
    core::OperatorAction audit;
    audit.who = std::move(who);
    audit.why = std::move(why);
    audit.action = "cluster.transfer";
    audit.object = to ? std::to_string(to->value()) : "any";
    loop_->transfer(to, std::move(audit));
    return true;
}

void Node::change_member(core::NodeId node, bool add, std::string who, std::string why,
                         std::function<void(std::string why_not)> done) {
    core::OperatorAction audit;
    audit.who = std::move(who);
    audit.why = std::move(why);
    audit.action = add ? "cluster.add-member" : "cluster.remove-member";
    audit.object = std::to_string(node.value());
    loop_->change_member(node, add, std::move(audit), std::move(done));
}

void Node::save_state(std::string who, Saved done) {
    loop_->take_snapshot([who = std::move(who), done = std::move(done)](const auto& taken) {
        daemon::log_event(daemon::Severity::info, "state_saved", {{"who", who}});
        if (!taken) {
            done(std::unexpected(taken.error()));
        } else if (std::ifstream file{*taken, std::ios::binary}) {
            done(std::move(file));
        } else {
            done(std::unexpected(taken->string() + " cannot be read"));
        }
    });
}

void Node::save_cut(std::string cut, std::string who, Saved done) {
    daemon::log_event(daemon::Severity::info, "state_saved", {{"who", who}});
    const auto write = [this, done](const core::Reply& reply) {
        const api::ClusterView view = cluster();
        cut_saver_.save(reply, view.term, members_with_urls(view, unlisted_url_),
                        configuration_.data_directory, done);
    };
    if (!submit(core::CutStateRequest{std::move(cut)}, write)) {
        done(std::unexpected("this node is overloaded"));
    }
}

void Node::drain(std::string who, std::string why) {
    server_->close_after_answers();
    if (draining_.exchange(true)) {
        return;
    }
    daemon::log_event(daemon::Severity::info, "draining", {{"who", who}, {"reason", why}});
    hand_over(std::move(who), why);
}

void Node::hand_over(std::string who, const std::string& why) {
    std::string why_not;
    if (!transfer_leadership(std::nullopt, std::move(who), "drain: " + why, why_not)) {
        daemon::log_event(daemon::Severity::debug, "no_hand_over", {{"reason", why_not}});
    }
}

std::uint64_t Node::subscribe(std::function<void(const std::string& event_json)> sink,
                              std::uint32_t rate) {
    return events_.subscribe(std::move(sink), rate);
}

bool Node::tell_rest(std::uint64_t id) {
    return events_.tell_rest(id);
}

void Node::unsubscribe(std::uint64_t id) {
    events_.unsubscribe(id);
}

void Node::send(std::vector<core::ParticipantCall> calls) {
    caller_->call(std::move(calls));
}

void Node::publish(const log::Status& status, const core::CoordinatorFigures& figures,
                   const core::ReplicatedState& state, bool serving) {
    auto next = std::make_shared<Published>();
    next->cluster = view_of(configuration_, status, state, serving);
    next->cluster.refuses =
        serving && !status.waits_for.empty() ? status.waits_for : figures.refuses;
    next->cluster.advice = advise(status);
    next->log = status;
    next->transactions = figures;
    next->serving = serving;
    next->groups = state.registry().groups();
    has_groups_ = next->groups != nullptr;
    std::vector<std::string> urls;
    std::ranges::transform(members_with_urls(next->cluster, unlisted_url_),
                           std::back_inserter(urls), &log::Member::api_url);
    caller_->name_coordinators(std::move(urls));
    announce_role(status, serving);
    {
        const std::lock_guard lock(published_mutex_);
        published_ = std::move(next);
    }
    published_anew_.notify_all();
    watch_work();
    watch_membership(status, serving ? std::optional{state.group()} : std::nullopt);
}

/// A node that is removed while it runs does not begin anew: it is about to be switched off.
void Node::watch_membership(const log::Status& status, std::optional<core::GroupId> served) {
    took_part_ = took_part_ || (status.replayed && status.waits_for.empty());
    const bool is_former_member = status.is_let_go && !took_part_;
    if (pods_) {
        pods_->look(status, is_former_member, served, std::chrono::steady_clock::now());
    } else if (is_former_member && configuration_.rejoins && begin_anew_) {
        begin_anew_();
    }
}

/// Also logs new advice, because Kubernetes does not show why a probe fails.
std::string Node::advise(const log::Status& status) const {
    if (!pods_) {
        return {};
    }
    const std::string_view set = configuration_.kubernetes.stateful_set;
    const std::size_t slash = set.find('/');
    const PodWatch::Known known = pods_->known();
    std::string advice =
        advice_for(status, {set.substr(slash + 1), known.set, set.substr(0, slash), known.record});
    if (!advice.empty() && advice != published()->cluster.advice) {
        daemon::log_event(daemon::Severity::error, "group_stands_still", {{"message", advice}});
    }
    return advice;
}

void Node::watch_work() {
    std::string why_not;
    if (work_watch_->look(std::chrono::steady_clock::now()) &&
        transfer_leadership(std::nullopt, "node", "threads that serve stand still", why_not)) {
        daemon::log_event(
            daemon::Severity::error, "serving_stands_still",
            {{"message", "threads that serve clients do nothing; leadership is handed "
                         "over"}});
    }
}

void Node::announce_role(const log::Status& status, bool serving) {
    const auto leader = status.leader ? std::to_string(status.leader->value()) : "none";
    auto role = fmt::format("{} leader={} serving={}", name_of(status.role), leader, serving);
    if (role != announced_role_) {
        announced_role_ = std::move(role);
        daemon::log_event(daemon::Severity::info, "role",
                          {{"role", std::string(name_of(status.role))},
                           {"leader", leader},
                           {"term", std::to_string(status.term)},
                           {"serving", serving ? "true" : "false"}});
    }
}

/// With the metrics by participant it says why; the record of the transaction tells it as well.
void Node::aborted(const core::Abort& abort) {
    std::string participants;
    for (const core::ParticipantName& name : abort.because_of) {
        participants.append(participants.empty() ? "" : ",").append(name.value());
    }
    const std::string reason{core::name_of(abort.reason)};
    const auto others =
        aborts_said_.admit(reason + ' ' + participants, std::chrono::steady_clock::now());
    if (others) {
        daemon::log_event(daemon::Severity::info, "transaction_aborted",
                          {{"xid", abort.xid.value()},
                           {"reason", reason},
                           {"participants", participants},
                           {"detail", abort.detail},
                           {"others_before", *others}});
    }
}

void Node::alarmed(const core::SagaAlarm& alarm) {
    daemon::log_event(daemon::Severity::error, "saga_alarm",
                      {{"xid", alarm.xid.value()}, {"step", alarm.step}, {"detail", alarm.detail}});
}

void Node::commit_lost(const core::LostCommit& loss) {
    daemon::log_event(daemon::Severity::error, "commit_lost",
                      {{"participant", loss.participant.value()},
                       {"xid", loss.commit.xid.value()},
                       {"branch", std::to_string(loss.commit.branch.value())},
                       {"step", loss.commit.step}});
}

void Node::changed(const core::Change& change) {
    events_.publish(change);
}

bool Node::wants_changes() const {
    return events_.has_subscribers();
}

} // namespace concordat::app
